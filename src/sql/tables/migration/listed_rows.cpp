#include "sql/tables/migration/listed_rows.h"

#include "types/doc_conflicts.h"

namespace ptwop::tables {

// The migration may have changed or dropped a reference.
Parents ListedRows::parents_of(const Row& row) {
  Parents parents;
  late_.add_parents(row.table, row.now, parents);
  const Definition* const old = schema_.base().table_of(row.table.prefix);
  if (const auto key = old ? key_of(*old, row.stored.id) : std::nullopt)
    late_.add_parents(*old, row_from(*old, *key, row.stored.object), parents);
  return parents;
}

Result<std::vector<const Column*>> ListedRows::exposed_columns(const Definition& table) {
  std::vector<const Column*> columns;
  for (const Column& column : table.columns)
    for (const Flow& flow : flows_.into(updates_of(table, column))) {
      PTWOP_TRY(const bool is_exposed, late_.has_foreign_source(flow, table.prefix));
      if (!is_exposed) continue;
      columns.push_back(&column);
      break;
    }
  return columns;
}

// A foreign value can also keep the step from changing a late row.
Result<void> ListedRows::note_exposed(const Row& row, const Column& column, bool is_written) {
  for (const Flow& flow : flows_.into(updates_of(row.table, column))) {
    PTWOP_TRY(const Findings own, late_.in_row(row.stored, flow));
    if (!is_written && own.lateness != Lateness::certain) continue;
    PTWOP_TRY(const bool is_foreign,
              late_.has_foreign_source(flow, row.table.prefix, parents_of(row)));
    if (is_foreign) add(row.stored.id, Reason::other_version, column.member);
  }
  return {};
}

void ListedRows::note_differing(const std::string& id, const Column& column, const Findings& near,
                                const Findings& far) {
  const ResultDoubt doubt = judge_differing_result({near.lateness, far.lateness, near.has_newer});
  if (doubt == ResultDoubt::certain) add(id, Reason::differs, column.member);
  if (doubt == ResultDoubt::unless_random) differing_[&column].push_back(id);
}

// Only the seed's own values are compared. A later step or a user may have changed the others.
Result<void> ListedRows::note_repeated_seed(const Definition& table, const std::string& id,
                                            BytesView object, const Cells& row, const Flow& flow) {
  const std::vector<StoredCell> cells = stored_cells(table, object);
  const std::string_view seed = types::first_seed(object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table.columns[i];
    if (column.in_key || !cells[i].shows_weak(column) || cells[i].weak_name != seed) continue;
    if (cells[i].weak == row[i]) {
      repeated_.insert(&column);
      continue;
    }
    PTWOP_TRY(const Findings near, late_.in_sources(table, id, row, flow));
    PTWOP_TRY(const Findings far, late_.in_tables(flow));
    note_differing(id, column, near, far);
  }
  return {};
}

Result<void> ListedRows::note_kept(const Row& row, const Column& column, const Provenance& origin,
                                   Standing standing, bool was_shown) {
  const auto flows = flows_.into(updates_of(row.table, column));
  const auto has_had = [&origin](const Flow& flow) { return origin.has_all(flow.steps); };
  const bool is_earlier_result = origin.is_migration && std::ranges::all_of(flows, has_had);
  if (flows.empty() || (!is_earlier_result && standing != Standing::done)) return {};
  const Parents parents = parents_of(row);
  Findings near, far;
  for (const Flow& flow : flows) {
    if (flow.inputs.empty()) continue;  // A constant, such as the time of the run.
    PTWOP_TRY(const Findings own, late_.in_row(row.stored, flow));
    PTWOP_TRY(const Findings above, late_.in_parents(parents, flow));
    PTWOP_TRY(const Findings any, late_.in_tables(flow));
    near.add(own);
    near.add(above);
    far.add(any);
  }
  note_differing(row.stored.id, column, near, far);
  if (was_shown) repeated_.insert(&column);  // The earlier run has left this value as it was.
  return {};
}

std::vector<ListedRows::Overwrite> ListedRows::overwrites_in(const Definition& old) const {
  std::vector<Overwrite> overwrites;
  for (const Column& column : old.columns)
    for (const Flow& flow : flows_.into(updates_of(old, column))) {
      const auto is_other_input = [&](const Column& other) {
        return &other != &column && flow.inputs.contains({old.prefix, other.member});
      };
      if (flow.is_repeat && std::ranges::any_of(old.columns, is_other_input))
        overwrites.push_back({&column, &flow});
    }
  return overwrites;
}

// An app reads more columns than it needs. If it updates the row again, the late one is unlikely to
// matter.
Result<void> ListedRows::note_overwrites(const Definition& old, const RowWrites& row,
                                         std::span<const Overwrite> overwrites, bool was_updated) {
  if (overwrites.empty() || row.patches.size() < 2) return {};  // It lacks a result or an edit.
  const std::vector<StoredCell> cells = stored_cells(old, row.object);
  for (const auto& [column, flow] : overwrites) {
    if (was_updated && !flow->is_direct) continue;
    PTWOP_TRY(
        const Provenance origin,
        version_.cells().origin_of(row.stored, row.of_cell(*column, cells[old.index_of(*column)])));
    if (!origin.is_migration || !origin.has_all(flow->steps)) continue;
    PTWOP_TRY(const Findings own, late_.in_row(row, *flow));
    if (own.lateness == Lateness::certain) add(row.id, Reason::differs, column->member);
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

Result<void> ListedRows::note_spared(const RowWrites& row) {
  for (const Flow& flow : flows_.into({Target::Action::remove, std::string(prefix_of(row.id))})) {
    PTWOP_TRY(const Findings any, late_.in_tables(flow));
    if (any.lateness == Lateness::certain) add(row.id, Reason::differs);
  }
  return {};
}

void ListedRows::finish() {
  for (const auto& [column, ids] : std::exchange(differing_, {}))
    if (repeated_.contains(column))
      for (const std::string& id : ids) add(id, Reason::differs, column->member);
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
