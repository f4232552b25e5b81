#include "sql/tables/versions/cell_versions.h"

#include "sql/tables/documents/weak_values.h"

namespace ptwop::tables {

Provenance CellVersions::origin_of(const list::PublicKey& writer, const types::OpId& op) const {
  const VersionLog::Dating dating = log_.date(writer, op);
  return {op, writer, dating.version, dating.is_migration, dating.precedes_entries, dating.run};
}

Result<Provenance> CellVersions::origin_of(const types::DocRow& row, const types::Rank& write) {
  PTWOP_TRY(const list::PublicKey writer, writers_.of(row, write.id));
  return origin_of(writer, write.id);
}

Result<Provenance> CellVersions::origin_of(const RowWrites& row, const std::string& member,
                                           const types::Rank& write) {
  PTWOP_TRY(Provenance origin, origin_of(row.stored, write));
  origin.is_mixed = row.is_mixed(write, member);
  if (!origin.is_mixed && origin.precedes_entries) {
    PTWOP_TRY(origin.is_mixed, may_reuse_converted(row, member, write));
  }
  return origin;
}

Result<std::vector<Provenance>> CellVersions::origins_of(std::string_view id,
                                                         const types::DocRow& row) {
  PTWOP_TRY(const History history, history_of(state_, id));
  std::vector<Provenance> origins;
  for (const auto& [write, word] : history) {
    if (types::is_tombstone(write)) continue;
    PTWOP_TRY(origins.emplace_back(), origin_of(row, write));
  }
  return origins;
}

// That takes an increment or a REPLACE, after a device has converted the column.
Result<bool> CellVersions::may_reuse_converted(const RowWrites& row, const std::string& member,
                                               const types::Rank& write) const {
  bool is_later = false;
  for (const auto& [step, has_changed] : log_.steps_of(prefix_of(row.id), member))
    for (const Run* const run : log_.runs_of(step))
      is_later |= has_changed && run->wall_ms <= write.id.time >> 16;
  if (!is_later) return false;
  if (write != row.stored.root) {
    const auto adds = row.patches.find(types::member_path({}, types::kAddsMember));
    return adds != row.patches.end() && adds->second >= write;
  }
  PTWOP_TRY(const History history, history_of(state_, row.id));
  return std::any_of(history.upper_bound(write), history.end(),
                     [](const auto& earlier) { return earlier.second != types::DocWord::over; });
}

bool CellVersions::includes(const Version& version, const Version& other) const {
  const auto [known, is_new] = includes_.try_emplace({&version, &other});
  if (is_new) known->second = version.includes(other);
  return known->second;
}

bool CellVersions::is_known(const Provenance& origin) const {
  return origin.version && includes(own_, *origin.version);
}

// A seed that names no step counts for all steps of the upgrade that has written it.
Result<bool> CellVersions::is_earlier_seed(const std::string& id) {
  PTWOP_TRY(const auto row, RowWrites::read(state_, id));
  if (!row || types::has_put(row->stored)) return false;
  std::map<std::string_view, std::optional<Step>> seeds;
  each_member(row->object, [&](std::string_view name, BytesView values) {
    if (types::is_seed(name, values)) seeds.emplace(name, step_of_seed(values));
  });
  for (const auto& [name, step] : seeds) {
    if (step) {
      if (!own_.has(*step)) return false;
      continue;
    }
    PTWOP_TRY(const Provenance origin,
              origin_of(row->stored, row->of_weak(name, types::kWeakPrefix)));
    if (!origin.run || !is_known(origin)) return false;
  }
  return !seeds.empty();
}

const std::vector<const Run*>& CellVersions::runs_after(const Version* version, Step step) {
  const auto [known, is_new] = runs_.try_emplace({version, step});
  if (!is_new) return known->second;
  known->second = log_.runs_of(step);
  std::erase_if(known->second,
                [&](const Run* run) { return version && !includes(*run->to, *version); });
  return known->second;
}

bool CellVersions::is_examined(const Provenance& origin, const std::string& cell, Step step,
                               const std::optional<types::OpId>& deletion) {
  return std::ranges::any_of(runs_after(origin.version, step), [&](const Run* run) {
    return run->has_received(origin.op) && !(deletion && run->has_received(*deletion)) &&
           (!origin.version || includes(*run->from, *origin.version)) &&
           !run->upgrade.skipped.contains(cell);
  });
}

bool CellVersions::precedes(const Provenance& origin, Step step) {
  if (origin.has(step)) return false;
  for (const Version* version = origin.version; version; version = log_.downgrade_of(version))
    if (!runs_after(version, step).empty()) return true;
  return false;
}

Lateness CellVersions::lateness_of(const Provenance& origin, const std::string& cell, Step step) {
  if (origin.has(step) || is_examined(origin, cell, step)) return Lateness::none;
  const auto [unreported_ms, is_new] = unreported_ms_.try_emplace(step);
  if (is_new) unreported_ms->second = log_.unreported_ms(step);
  if (!origin.version || origin.op.time >> 16 <= unreported_ms->second) return Lateness::unknown;
  const auto has_received = [&origin](const Run* run) { return run->has_received(origin.op); };
  return std::ranges::any_of(runs_after(origin.version, step), has_received) ? Lateness::received
                                                                             : Lateness::certain;
}

// A writer without a version cannot have run a step that changes values.
bool CellVersions::has_missed(const Provenance& origin, const std::string& id,
                              const std::string& member) {
  return std::ranges::any_of(log_.steps_of(prefix_of(id), member), [&](const auto& conversion) {
    const auto& [step, has_changed] = conversion;
    if (!own_.has(step)) return false;
    if (origin.is_mixed) return true;
    const bool lacks_step = origin.version ? precedes(origin, step) : has_changed;
    return lacks_step && !is_examined(origin, cell_name(id, member), step);
  });
}

Result<std::vector<CellVersions::Unconverted>> CellVersions::unconverted(const Definition& table,
                                                                         const RowWrites& row) {
  std::vector<Unconverted> out;
  const TableConversions& conversions = log_.conversions(table.prefix);
  if (conversions.empty()) return out;
  const std::vector<StoredCell> cells = stored_cells(table, row.object);
  for (size_t i = 0; i < cells.size(); ++i) {
    const Column& column = table.columns[i];
    const BytesView value = cells[i].shown(column);
    if (column.in_key || value == kNullCell || !conversions.contains(column.member)) continue;
    PTWOP_TRY(const Provenance origin, origin_of(row, column, cells[i]));
    if (has_missed(origin, row.id, column.member)) out.push_back({i, origin, Bytes(value)});
  }
  return out;
}

Result<std::set<std::string>> CellVersions::foreign_members(const Definition& table,
                                                            const RowWrites& row) {
  std::set<std::string> members;
  const std::vector<StoredCell> cells = stored_cells(table, row.object);
  for (const auto& [member, steps] : log_.conversions(table.prefix)) {
    const Column* const column = table.column_stored_as(member);
    // For a column that this version lacks, any write of the row may be the one.
    std::set<types::Rank> ranks{row.stored.shown};
    if (!column)
      ranks.merge(row.edits());
    else
      ranks = {row.of_cell(*column, cells[table.index_of(*column)])};
    for (const types::Rank& rank : ranks) {
      PTWOP_TRY(const Provenance origin, origin_of(row, member, rank));
      if (is_foreign(origin, row.id, member, own_)) members.insert(member);
    }
  }
  return members;
}

}  // namespace ptwop::tables
