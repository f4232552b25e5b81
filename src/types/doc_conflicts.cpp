#include "types/doc_conflicts.h"

#include <ranges>

#include "base/limits.h"
#include "ipld/cid.h"
#include "ipld/dag_cbor.h"
#include "types/doc.h"

namespace ptwop::types {
namespace {

constexpr BytesView kNullItem = "\xf6", kNoMembers = "\xa0";

Bytes setting_op(std::string_view id, BytesView path, BytesView value) {
  if (path.empty()) return value.empty() ? doc_del_op(id) : doc_put_op(id, value, {});
  return doc_patch_op(id,
                      apply_paths({}, {{Bytes(path), Bytes(value.empty() ? kNullItem : value)}}));
}

}  // namespace

std::string DocConflict::marker() const {
  constexpr size_t kHashDigits = 16;
  const Bytes hash = ipld::sha256(be64(rank.stamp).append(writer.view()).append(path));
  return std::string(kKeepPrefix) + hex(hash).substr(0, kHashDigits);
}

Bytes keeping_patch(std::string_view marker) {
  return ipld::CborWriter().map(1).key(marker).null().take();
}

Bytes encode(const DocConflicts& conflicts) {
  if (conflicts.lost.empty()) return {};
  ipld::CborWriter out;
  out.array(3).bytes(conflicts.deleted).unsigned_integer(conflicts.deleted_ms);
  out.array(conflicts.lost.size());
  for (const DocConflict& one : conflicts.lost) {
    out.array(8).bytes(one.path).bytes(one.value).bytes(one.writer.view());
    out.bytes(rank_bytes(one.rank)).unsigned_integer(one.lost_ms).unsigned_integer(one.learned_ms);
    out.boolean(one.may_add).boolean(one.is_twin);
  }
  return out.take();
}

Result<DocConflicts> decode_conflicts(BytesView stored) {
  if (stored.empty()) return DocConflicts{};
  ipld::CborReader in(stored);
  in.array(3);
  DocConflicts out{.deleted = Bytes(in.bytes()), .deleted_ms = in.unsigned_integer()};
  for (size_t left = in.array(); left > 0; --left) {
    in.array(8);
    const BytesView path = in.bytes(), value = in.bytes();
    const BytesView writer = in.bytes(list::PublicKey::kSize);
    const auto rank = rank_from(in.bytes());
    if (!in.ok() || !rank) return corrupt_state("doc");
    out.lost.push_back({Bytes(path), Bytes(value), list::PublicKey::from(writer), *rank,
                        in.unsigned_integer(), in.unsigned_integer(), in.boolean(), in.boolean()});
  }
  if (!in.ok()) return corrupt_state("doc");
  return out;
}

Result<void> write_conflict_row(State& state, BytesView key, Bytes value) {
  return value.empty() ? state.erase(Space::index, key)
                       : state.put(Space::index, key, std::move(value));
}

Result<uint64_t> count_conflicts(const StateReader& state) {
  PTWOP_TRY(const auto stored, state.get(Space::index, kConflictPrefix));
  if (stored && stored->size() != sizeof(uint64_t)) return corrupt_state("doc");
  return stored ? read_be64(*stored) : 0;
}

Result<DocConflicts> doc_conflicts(const StateReader& state, std::string_view id) {
  PTWOP_TRY(const auto stored, state.get(Space::index, conflicts_key(id)));
  return decode_conflicts(stored ? BytesView(*stored) : BytesView());
}

Result<ConflictPage> conflicted_docs(const StateReader& state, std::string_view prefix,
                                     const std::optional<std::string>& after, size_t limit) {
  const KeyRange range =
      page_range(conflicts_key(prefix), conflicts_key(after.value_or("")), false);
  ConflictPage page;
  size_t bytes = 0;
  const auto add = [&](BytesView key, BytesView row) -> Result<bool> {
    PTWOP_TRY(DocConflicts conflicts, decode_conflicts(row));
    page.emplace_back(key.substr(kConflictPrefix.size()), std::move(conflicts));
    return page.size() < limit && (bytes += row.size()) < limits::kPageBytesMax;
  };
  PTWOP_CHECK(try_scan(state, Space::index, range, false, add));
  return page;
}

Result<bool> has_expired(const StateReader& state, std::string_view id, uint64_t now_ms) {
  PTWOP_TRY(const auto row, Document::row(state, id));
  return row && row->there() && !row->live(now_ms);
}

Result<std::vector<Bytes>> resolving_ops(const StateReader& state, std::string_view id,
                                         const DocConflicts& chosen, bool restore) {
  PTWOP_TRY(const auto row, Document::row(state, id));
  const bool exists = row && row->there();
  if (!exists && !restore) return std::vector{doc_del_op(id)};
  std::vector<Bytes> ops;
  if (!exists)
    ops.push_back(doc_put_op(id, chosen.deleted.empty() ? kNoMembers : chosen.deleted, {}));
  for (const DocConflict& one : chosen.lost | std::views::reverse)
    ops.push_back(restore ? setting_op(id, one.path, one.value)
                          : doc_patch_op(id, keeping_patch(one.marker())));
  return ops;
}

}  // namespace ptwop::types
