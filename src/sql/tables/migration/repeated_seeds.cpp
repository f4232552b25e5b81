#include "sql/tables/migration/repeated_seeds.h"

namespace ptwop::tables {

RepeatedSeeds::RepeatedSeeds(const View& view, const OwnSchemaChange& schema,
                             VersionChange& version)
    : state_(view.state()), schema_(schema), version_(version) {
  for (const SchemaObject& object : schema.base().objects)
    if (object.type == "view" || object.type == "trigger") note_definition(object.sql);
}

void RepeatedSeeds::note_sources(std::string_view sql, bool is_read) {
  for (sql::Token before; const sql::Token token = sql::take_token(sql); before = token) {
    if (before.is({"into", "references"})) continue;
    const Definition* const table = schema_.named(lower(name_of(token)));
    if (table && schema_.base().table_of(table->prefix)) sources_[table->prefix] |= is_read;
  }
}

void RepeatedSeeds::note_statement(std::string_view sql, const sql::Effects& effects) {
  note_sources(sql, true);
  if (!effects.inserts) return;
  for (const std::string& name : effects.written) inserted_.insert(lower(name));
}

// Another device may have recorded steps that this one passes without recording them.
void RepeatedSeeds::end_step() {
  Steps steps;
  for (const std::string& name : std::exchange(inserted_, {})) {
    const Definition* const table = schema_.named(name);
    if (!table) continue;
    if (steps.empty()) {
      const Version from = version_.from(), to = version_.to();
      steps = version_.log().all_steps();
      steps.insert(to.recorded().begin(), to.recorded().end());
      std::erase_if(steps, [&](Step step) { return from.has(step) || !to.has(step); });
    }
    targets_[table->prefix] = {steps, sources_};
  }
}

// The inserts after the last step belong to none.
std::set<std::string> RepeatedSeeds::finish() {
  for (const std::string& name : inserted_)
    if (const Definition* const table = schema_.named(name)) targets_.erase(table->prefix);
  std::set<std::string> prefixes;
  for (const auto& [prefix, target] : targets_)
    for (const auto& [source, is_read] : target.sources) prefixes.insert(source);
  std::erase_if(targets_, [this](const auto& target) {
    const Steps& steps = target.second.steps;
    return steps.empty() || !version_.log().has_run_all(steps);
  });
  return prefixes;
}

Result<bool> RepeatedSeeds::has_had(const RowWrites& row, const Steps& steps) {
  CellVersions& cells = version_.cells();
  const std::string name = cell_name(row.id, {});
  for (const types::Rank& write : row.edits()) {
    PTWOP_TRY(const Provenance origin, cells.origin_of(row.stored, write));
    for (const Step step : steps)
      if (!origin.has(step) && !cells.is_examined(origin, name, step)) return false;
  }
  return true;
}

Result<void> RepeatedSeeds::find_open_sources(Target& target) {
  target.open.emplace();
  for (const auto& source : target.sources) {
    const auto visit = [&](const RowWrites& row) -> Result<bool> {
      PTWOP_TRY(const bool is_done, has_had(row, target.steps));
      target.has_read_old_row |= is_done && source.second;
      if (!is_done) target.open->insert(source.first);
      return !target.has_read_old_row || !target.open->contains(source.first);
    };
    PTWOP_CHECK(each_row_writes(state_, source.first, {}, visit));
  }
  return {};
}

Result<bool> RepeatedSeeds::is_repeated(const Definition& table, const Cells& seed) {
  const auto found = targets_.find(table.prefix);
  if (found == targets_.end()) return false;
  Target& target = found->second;
  if (!target.open) PTWOP_CHECK(find_open_sources(target));
  if (!target.has_read_old_row) return false;
  std::set<std::string> unexplained = *target.open;
  for (const Reference& reference : references_of(table, schema_.finder())) {
    const std::string id = reference.parent_id(seed);
    if (id.empty() || !target.open->contains(reference.parent->prefix)) continue;
    PTWOP_TRY(const auto parent, RowWrites::read(state_, id));
    PTWOP_TRY(const bool is_done, parent ? has_had(*parent, target.steps) : false);
    if (!is_done) return false;
    unexplained.erase(reference.parent->prefix);
  }
  return unexplained.empty();
}

}  // namespace ptwop::tables
