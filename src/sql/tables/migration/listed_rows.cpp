#include "sql/tables/migration/listed_rows.h"

#include "types/doc_conflicts.h"

namespace ptwop::tables {

Result<void> ListedRows::note_kept(const RowWrites& row, const Target& column,
                                   const Provenance& origin, Standing standing) {
  const auto flows = flows_.into(column);
  const auto has_had = [&origin](const Flow& flow) { return origin.has_all(flow.steps); };
  const bool is_earlier_result = origin.is_migration && std::ranges::all_of(flows, has_had);
  for (const Flow& flow : flows) {
    if (flow.inputs.empty()) continue;  // A constant, such as the time of the run.
    // After a downgrade, only the user knows whether an ordinary write has converted it back.
    if (flow.is_redo && !origin.is_migration && has_had(flow))
      add(row.id, Reason::redone, column.member);
    if (!is_earlier_result && standing != Standing::done) continue;
    PTWOP_TRY(const Findings own, late_.in_row(row, flow));
    if (lists_differing_result({own.lateness, own.has_newer, flow.reads_other_rows}))
      add(row.id, Reason::differs, column.member);
  }
  return {};
}

// The write would end the value's listing. An earlier run's result that has lost is no loss.
Result<void> ListedRows::note_overwritten(const RowWrites& row, const Column& column,
                                          const Provenance& origin) {
  bool is_listed =
      origin.op != row.insertion().id && version_.doubts().is_late(origin, row.id, column.member);
  if (view_.channel()->lost_values > 0) {
    PTWOP_TRY(const types::DocConflicts conflicts, types::doc_conflicts(view_.state(), row.id));
    for (const types::DocConflict& lost : conflicts.lost)
      is_listed |= member_at(lost.path) == column.member &&
                   !version_.cells().origin_of(lost.writer, lost.rank.id).is_migration;
  }
  if (is_listed) add(row.id, Reason::overwritten, column.member);
  return {};
}

Result<void> ListedRows::add_ops(OpBatch& batch) {
  for (const auto& [id, mark] : std::exchange(marks_, {})) {
    PTWOP_TRY(const auto row, types::Document::row(view_.state(), id));
    PTWOP_CHECK(batch.add(
        {batch.patch_op(id, with_doubt({}, mark.first, mark.second), row ? row->upon() : 0)}));
  }
  return {};
}

}  // namespace ptwop::tables
