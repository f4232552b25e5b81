#include "sql/tables/migration/late_writes.h"

#include "types/keys.h"

namespace ptwop::tables {

void Findings::add(const Findings& more) {
  has_rows |= more.has_rows;
  lateness = std::max(lateness, more.lateness);
  has_newer |= more.has_newer;
  has_foreign |= more.has_foreign;
}

void LateWrites::add_parents(const Definition& table, const Cells& row, Parents& parents) {
  const auto [references, is_new] = references_.try_emplace(&table);
  const Schema& base = schema_.base();
  if (is_new) {
    const bool is_old = base.table_of(table.prefix) == &table;
    references->second = references_of(table, is_old ? base.finder() : schema_.finder());
  }
  for (const Reference& reference : references->second) {
    if (!base.table_of(reference.parent->prefix) || !reference.is_to_key()) continue;
    std::set<std::string>& ids = parents[reference.parent->prefix];
    if (std::string id = reference.parent_id(row); !id.empty()) ids.insert(std::move(id));
  }
}

Findings LateWrites::in_write(const Provenance& origin, const std::string& cell, const Flow& flow) {
  Findings found{.has_rows = true, .has_newer = origin.has_any(flow.steps)};
  for (const Step step : flow.steps)
    found.lateness = std::max(found.lateness, version_.cells().lateness_of(origin, cell, step));
  return found;
}

Result<Findings> LateWrites::in_row(const RowWrites& row, const Flow& flow) {
  CellVersions& versions = version_.cells();
  const types::Rank insertion = row.insertion();
  PTWOP_TRY(const Provenance inserted, versions.origin_of(row.stored, insertion));
  Findings found = in_write(inserted, cell_name(row.id, {}), flow);
  const Definition* const table = schema_.base().table_of(row.id);
  if (!table) return found;
  const std::vector<StoredCell> cells = stored_cells(*table, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table->columns[i];
    const ColumnId input{table->prefix, column.member};
    if (!flow.inputs.contains(input)) continue;
    const types::Rank write = row.of_cell(column, cells[i]);
    PTWOP_TRY(const Provenance origin, versions.origin_of(row, column.member, write));
    Findings its = in_write(origin, cell_name(row.id, column.member), flow);
    const bool is_later_edit = its.has_newer && !origin.is_migration && write != insertion;
    its.has_foreign =
        is_later_edit || (cells[i].shown(column) != kNullCell &&
                          versions.is_foreign_input(origin, row.id, column.member,
                                                    flow.pending(version_.log(), input)));
    found.add(its);
  }
  return found;
}

Result<bool> LateWrites::is_deleted_ahead(const types::DocRow& row) {
  if (row.over <= row.root || types::is_tombstone(row.over)) return false;
  PTWOP_TRY(const Provenance origin, version_.cells().origin_of(row, row.over));
  return origin.is_migration && !version_.cells().is_known(origin);
}

Result<Findings> LateWrites::in_row(const std::string& id, const Flow& flow) {
  PTWOP_TRY(const auto row, RowWrites::read(state_, id));
  if (row) return in_row(*row, flow);
  PTWOP_TRY(const auto deleted, types::Document::row(state_, id));
  PTWOP_TRY(const bool is_foreign, deleted ? is_deleted_ahead(*deleted) : false);
  return Findings{.has_foreign = is_foreign};
}

Result<Findings> LateWrites::in_parents(const Parents& parents, const Flow& flow) {
  Findings found;
  for (const auto& [prefix, ids] : parents) {
    if (!flow.inputs.contains({prefix, ""})) continue;
    for (const std::string& id : ids) {
      PTWOP_TRY(const Findings its, in_row(id, flow));
      found.add(its);
    }
  }
  return found;
}

Result<Findings> LateWrites::in_sources(const Definition& table, const std::string& id,
                                        const Cells& seed, const Flow& flow) {
  Parents sources;
  add_parents(table, seed, sources);
  for (const std::string& prefix : flow.input_tables())
    if (prefix != table.prefix && !sources.contains(prefix))
      sources[prefix] = {with_prefix(prefix, id)};
  return in_parents(sources, flow);
}

Result<Findings> LateWrites::in_table(const std::string& prefix, const Flow& flow) {
  if (const auto known = tables_.find({&flow, prefix}); known != tables_.end())
    return known->second;
  Findings found;
  PTWOP_CHECK(each_row_writes(state_, prefix, {}, [&](const RowWrites& row) -> Result<bool> {
    PTWOP_TRY(const Findings its, in_row(row, flow));
    found.add(its);
    return true;
  }));
  const auto find_deleted = [&](BytesView, BytesView stored) -> Result<bool> {
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
    PTWOP_TRY(const bool is_foreign, row.there() ? false : is_deleted_ahead(row));
    found.has_foreign |= is_foreign;
    return !found.has_foreign;
  };
  PTWOP_CHECK(
      types::try_scan(state_, types::Space::state, types::keys_with(prefix), false, find_deleted));
  return tables_[{&flow, prefix}] = found;
}

Result<Findings> LateWrites::in_tables(const Flow& flow,
                                       const std::function<bool(const std::string&)>& skips) {
  Findings found;
  for (const std::string& prefix : flow.input_tables()) {
    if (!schema_.base().table_of(prefix) || (skips && skips(prefix))) continue;
    PTWOP_TRY(const Findings its, in_table(prefix, flow));
    found.add(its);
  }
  return found;
}

// A first run finds no value of a later version, and is refused if one has missed a conversion.
Result<bool> LateWrites::has_foreign_source(const Flow& flow, const std::string& prefix,
                                            const Parents& parents) {
  if (!flow.is_repeat) return false;
  Parents others = parents;
  others.erase(prefix);
  PTWOP_TRY(Findings found, in_parents(others, flow));
  PTWOP_TRY(const Findings unrelated, in_tables(flow, [&](const std::string& its) {
              return its == prefix || parents.contains(its);
            }));
  return found.has_foreign || unrelated.has_foreign;
}

}  // namespace ptwop::tables
