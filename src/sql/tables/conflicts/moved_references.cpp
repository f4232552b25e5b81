#include "sql/tables/conflicts/moved_references.h"

#include "sql/tables/documents/row_writes.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

/// Whether a move has written this value into the document of a row that is now deleted.
bool was_moved(BytesView deleted, const types::DocConflict& lost) {
  bool is_found = false;
  each_member(member_in(deleted, kMarksMember), [&](std::string_view name, BytesView cell) {
    is_found |= name.starts_with(mark_name(Mark::moved)) &&
                member_in(value_of(cell).bytes, member_at(lost.path)) == lost.value;
  });
  return is_found;
}

}  // namespace

// Of several users' values none is restored, because that would end their conflict too.
Result<MoveRepairs> find_move_repairs(const types::StateReader& state, const std::string& id,
                                      const types::DocConflicts& conflicts) {
  MoveRepairs repairs;
  if (conflicts.lost.empty()) return repairs;
  PTWOP_TRY(const auto row, RowWrites::read(state, id));
  // Whoever has edited a row that exists only through equal moves has seen the values of them all.
  const std::set<types::Rank> moves = row ? row->equal_moves() : std::set<types::Rank>();
  const auto is_move = [&](const types::Rank& write) {
    return moves.contains(write) || row->is_move(write);
  };
  std::map<types::Path, std::set<Bytes>> overwritten;
  for (const types::DocConflict& lost : conflicts.lost) {
    if (row ? is_move(lost.rank) : was_moved(conflicts.deleted, lost)) {
      repairs.kept.push_back(lost.marker());
    } else if (row && !member_at(lost.path).empty() && decode_cell(lost.value)) {
      const auto winner = row->patches.find(lost.path);
      // A value from before the row was inserted again has not lost to the move.
      if (winner != row->patches.end() && is_move(winner->second) && lost.rank > row->insertion())
        overwritten[lost.path].insert(lost.value);
    }
  }
  std::vector<types::PatchedPlace> restored;
  for (const auto& [path, values] : overwritten)
    if (values.size() == 1) restored.push_back({path, *values.begin()});
  if (restored.empty()) return repairs;
  repairs.restored = types::apply_paths({}, restored);
  repairs.upon = row->stored.upon();
  return repairs;
}

Result<void> add_move_repairs(const types::StateReader& state, const std::string& id,
                              OpBatch& batch) {
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(state, id));
  PTWOP_TRY(const MoveRepairs repairs, find_move_repairs(state, id, conflicts));
  for (const std::string& marker : repairs.kept)
    PTWOP_CHECK(batch.add({batch.patch_op(id, types::keeping_patch(marker), 0)}));
  if (repairs.restored.empty()) return {};
  return batch.add({batch.patch_op(id, repairs.restored, repairs.upon)});
}

}  // namespace ptwop::tables
