#include "types/ended_conflicts.h"

#include <algorithm>

#include "base/limits.h"
#include "types/keys.h"

namespace ptwop::types {
namespace {

Bytes ended_prefix(std::string_view id) { return Bytes(kEndedConflictPrefix).append(escaped(id)); }

struct EndedRow {
  Bytes key, stored;
  OpId by;
  DocConflicts conflicts;
};

Result<EndedRow> read_ended_row(const StateReader& state, Bytes key) {
  const auto by = op_id_from(BytesView(key).substr(key.size() - std::min(key.size(), kOpIdBytes)));
  if (!by) return corrupt_state("doc");
  PTWOP_TRY(const auto stored, state.get(Space::index, key));
  EndedRow row{std::move(key), stored.value_or(Bytes()), *by, {}};
  PTWOP_TRY(row.conflicts, decode_conflicts(row.stored));
  return row;
}

/// Writes what the cutoffs leave of the row. Returns true if that has changed it.
Result<bool> save_ended_row(State& state, EndedRow row, const ConflictCutoffs& cutoffs) {
  if (row.by.time >> 16 < std::max(cutoffs.ended_ms, cutoffs.purged_ms)) row.conflicts = {};
  cutoffs.apply_to(row.conflicts);
  Bytes value = encode(row.conflicts);
  if (value == row.stored) return false;
  PTWOP_CHECK(write_conflict_row(state, row.key, std::move(value)));
  return true;
}

/// A replay may have found an ended conflict again, so both sets can have it.
void merge_conflicts(DocConflicts& into, DocConflicts more) {
  std::set<std::pair<Rank, Path>> known;
  for (const DocConflict& one : into.lost) known.emplace(one.rank, one.path);
  for (DocConflict& one : more.lost)
    if (!known.contains({one.rank, one.path})) into.lost.push_back(std::move(one));
  if (!into.deleted.empty()) return;
  into.deleted = std::move(more.deleted);
  into.deleted_ms = more.deleted_ms;
}

}  // namespace

void ConflictCutoffs::apply_to(DocConflicts& conflicts) const {
  std::erase_if(conflicts.lost, [this](const DocConflict& one) {
    return one.lost_ms < purged_ms || one.learned_ms < learned_ms;
  });
  if (conflicts.deleted_ms < purged_ms) conflicts.deleted.clear();
}

Result<bool> has_ended_conflicts(const StateReader& state) {
  PTWOP_TRY(const auto keys,
            scan_keys(state, Space::index, keys_with(Bytes(kEndedConflictPrefix)), 1));
  return !keys.empty();
}

Result<void> add_ended_conflicts(State& state, std::string_view id, const OpId& by,
                                 DocConflicts ended, const ConflictCutoffs& cutoffs) {
  PTWOP_TRY(EndedRow row, read_ended_row(state, ended_prefix(id).append(op_id_bytes(by))));
  merge_conflicts(row.conflicts, std::move(ended));
  PTWOP_CHECK(save_ended_row(state, std::move(row), cutoffs));
  return {};
}

Result<void> undo_conflicts(State& state, std::string_view id, const std::set<OpId>& undone,
                            DocConflicts& open) {
  const auto is_undone = [&](const DocConflict& one) { return undone.contains(one.rank.id); };
  std::erase_if(open.lost, is_undone);
  PTWOP_TRY(auto keys, scan_keys(state, Space::index, keys_with(ended_prefix(id))));
  for (Bytes& key : keys) {
    PTWOP_TRY(EndedRow row, read_ended_row(state, std::move(key)));
    std::erase_if(row.conflicts.lost, is_undone);
    if (undone.contains(row.by) && !row.conflicts.lost.empty())
      merge_conflicts(open, std::exchange(row.conflicts, {}));
    PTWOP_CHECK(save_ended_row(state, std::move(row), {}));
  }
  return {};
}

Result<bool> expire_ended_conflicts(State& state, std::optional<Bytes>& cursor,
                                    const ConflictCutoffs& cutoffs) {
  const KeyRange rest{std::exchange(cursor, {}).value_or(Bytes(kEndedConflictPrefix)),
                      after_prefix(kEndedConflictPrefix)};
  PTWOP_TRY(auto keys, scan_keys(state, Space::index, rest, limits::kPageMax + 1));
  bool has_erased = false;
  for (size_t i = 0, bytes = 0; i < keys.size(); ++i) {
    if (i == limits::kPageMax || bytes >= limits::kPageBytesMax) {
      cursor = std::move(keys[i]);
      break;
    }
    PTWOP_TRY(EndedRow row, read_ended_row(state, std::move(keys[i])));
    bytes += row.stored.size();
    PTWOP_TRY(const bool has_changed, save_ended_row(state, std::move(row), cutoffs));
    has_erased |= has_changed;
  }
  return has_erased;
}

}  // namespace ptwop::types
