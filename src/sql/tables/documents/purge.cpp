#include "sql/tables/documents/purge.h"

#include "sql/tables/documents/weak_values.h"
#include "types/document.h"
#include "types/keys.h"

namespace ptwop::tables {

Result<std::optional<Bytes>> replace_lost_weak_values(const types::StateReader& state,
                                                      const Bytes& from, OpBatch& batch) {
  constexpr size_t kBatchBytes = 2 << 20;
  std::optional<Bytes> next;
  const auto replace = [&](BytesView id, BytesView stored) -> Result<bool> {
    if (batch.bytes() >= kBatchBytes) {
      next = id;
      return false;
    }
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
    PTWOP_TRY(const auto object, types::row_object(state, id, row, true));
    const Bytes patch = object ? erasing_patch(*object) : Bytes();
    if (!patch.empty()) PTWOP_CHECK(batch.add({batch.patch_op(id, patch, row.upon())}));
    return true;
  };
  PTWOP_CHECK(types::try_scan(state, types::Space::state, {from, {}}, false, replace));
  return next;
}

}  // namespace ptwop::tables
