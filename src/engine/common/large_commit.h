// A large transaction of a `tables` channel is committed as nodes alone. The engine applies those
// afterwards, like the nodes of another member (sql/tables/README.md, "Large transactions").
#pragma once
#include "engine/common/derived.h"
#include "engine/common/directory.h"
#include "engine/common/records.h"

namespace ptwop::engine {

/// A transaction is large if its operations have more bytes than this.
inline constexpr size_t kLargeCommitBytes = 1536 << 10;

inline bool is_large(const RowCommit& commit) {
  size_t bytes = 0;
  for (const Bytes& op : commit.ops) bytes += op.size();
  return bytes > kLargeCommitBytes;
}

/// The key of the note that names the last node of a large transaction. The next derivation step
/// erases it, because it names no table.
inline constexpr BytesView kLargeCommitNote = "w#";

/// The value of that note.
struct LastNode {
  list::ListId list;
  uint64_t number = 0;

  Bytes encode() const { return be64(number).append(list.view()); }
  static std::optional<LastNode> decode(const std::optional<Bytes>& note) {
    if (!note || note->size() != sizeof number + list::ListId::kSize) return std::nullopt;
    return LastNode{list::ListId::from(BytesView(*note).substr(sizeof number)), read_be64(*note)};
  }
  /// Whether a valid node up to this one is not applied yet. `record` is that of `list`.
  bool is_pending(const ListRecord& record) const {
    return record.applied.number < std::min(number, record.countable());
  }
};

/// Whether the channel's documents in `store` may show only a part of a local transaction.
inline Result<bool> is_applying_large_commit(const StoreReader& store, uint32_t channel) {
  PTWOP_TRY(const auto note, store.get(Table::index, derived_note_key(channel, kLargeCommitNote)));
  const auto last = LastNode::decode(note);
  if (!last) return false;
  PTWOP_TRY(const auto record, read_list_record(store, channel, last->list));
  return record && last->is_pending(*record);
}

}  // namespace ptwop::engine
