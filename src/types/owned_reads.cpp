// The reads of an `owned` channel that owned.h declares.
#include "types/owned_row.h"

namespace ptwop::types {
namespace {

Result<KvEntry> owned_entry_from(Bytes stored) {  // NOLINT(performance-unnecessary-value-param)
  PTWOP_TRY(const OwnedRow row, OwnedRow::from(stored));
  const bool deleted = row.gone_ms() == 0;
  return KvEntry{.id = row.rank.id,
                 .writer = row.writer,
                 .deleted = deleted,
                 .expires_ms = row.op.time_ms,
                 .value = Bytes(deleted ? BytesView() : row.op.value),
                 .signed_ms = row.rank.time_ms,
                 .record_mark = read_be64(row.rank.hash.view())};
}

/// Signed times order all writes to a key, so the winner has no siblings.
Result<std::vector<KvEntry>> owned_siblings(const StateReader& state, const NodeSource&,
                                            std::string_view key) {
  PTWOP_TRY(auto entry, kv_get(state, key, owned_format()));
  return entry ? std::vector{std::move(*entry)} : std::vector<KvEntry>();
}

// A replay ranks directly below its original, and a tombstone below both. Neither is listed.
Result<std::optional<KvHistory>> owned_history(const StateReader& state, const NodeSource& source,
                                               std::string_view key,
                                               const std::optional<std::string>& after,
                                               size_t limit) {
  std::vector<OwnedRank> found;
  std::optional<OwnedRank> last = after ? OwnedRank::from(*after) : std::nullopt;
  PTWOP_CHECK(each_rank(state, key, after, true, [&](const OwnedRank& rank) {
    if (!rank.is_tombstone && !(last && last->is_same_write(rank))) found.push_back(rank);
    last = rank;
    return found.size() <= limit;
  }));
  if (found.empty() && !after) return std::optional<KvHistory>();
  KvHistory history;
  size_t bytes = 0;
  for (size_t i = 0; i < found.size(); ++i) {
    PTWOP_TRY(Bytes stored, load_row(source, found[i].id, false));
    PTWOP_TRY(KvEntry entry, owned_entry_from(std::move(stored)));
    bytes += entry.value.size();
    if (page_full(i, limit, bytes)) {
      history.next = found[i - 1].bytes();
      break;
    }
    history.entries.push_back(std::move(entry));
  }
  return std::optional(std::move(history));
}

}  // namespace

const KvFormat& owned_format() {
  static const KvFormat format{owned_type(), owned_entry_from, owned_siblings, owned_history};
  return format;
}

Result<uint64_t> owned_time_ms(const StateReader& state, BytesView row) {
  PTWOP_TRY(const auto stored, state.get(Space::state, row));
  if (!stored) return 0;
  PTWOP_TRY(const OwnedRow decoded, OwnedRow::from(*stored));
  return decoded.rank.time_ms;
}

Result<bool> is_blocked(const StateReader& state, const list::PublicKey& author) {
  PTWOP_TRY(const auto stored, state.get(Space::state, block_row(author)));
  if (!stored) return false;
  PTWOP_TRY(const OwnedRow row, OwnedRow::from(*stored));
  return row.blocks();
}

Result<void> check_not_blocked(const StateReader& state, const list::PublicKey& author) {
  PTWOP_TRY(const bool blocked, is_blocked(state, author));
  if (!blocked) return {};
  return fail(Code::blocked,
              "An admin of the channel has blocked this author. Nothing was written.");
}

Result<Standing> standing_of(const StateReader& state, BytesView record, uint64_t now_ms,
                             std::optional<uint64_t> seen_ms) {
  using enum Standing::Kind;
  PTWOP_TRY(const Operation op, owned_type().read(record));
  PTWOP_TRY(const auto stored, state.get(Space::state, op.key));
  if (!stored) return Standing{wins, op.signed_ms};
  PTWOP_TRY(const OwnedRow row, OwnedRow::from(*stored));
  const OwnedRank rank = OwnedRank::of({}, op, record);
  if (rank.is_same_write(row.rank))
    return Standing{row.rank.is_tombstone ? superseded : duplicate, op.signed_ms};
  const Bytes shown(row.gone_ms() > now_ms ? row.encoded : "");
  if (rank.bytes() < row.rank.bytes()) return Standing{superseded, row.rank.time_ms, shown};
  if (!shown.empty() && seen_ms && *seen_ms != row.rank.time_ms)
    return Standing{unseen, row.rank.time_ms, shown};
  return Standing{wins, op.signed_ms, shown};
}

Result<std::vector<BlockedAuthor>> blocked_authors(const StateReader& state,
                                                   const std::optional<std::string>& after,
                                                   size_t most) {
  const KeyRange range = page_range(
      kBlockRows, after ? std::optional(Bytes(kBlockRows) + *after) : std::nullopt, false);
  std::vector<BlockedAuthor> found;
  const auto add = [&](BytesView, BytesView stored) -> Result<bool> {
    PTWOP_TRY(const OwnedRow row, OwnedRow::from(stored));
    if (row.blocks()) found.push_back({row.op.holder, row.writer, row.rank.time_ms});
    return found.size() < most;
  };
  PTWOP_CHECK(try_scan(state, Space::state, range, false, add));
  return found;
}

}  // namespace ptwop::types
