#include "sql/tables/migration/seeds.h"

#include <cassert>

#include "sql/tables/writes/key_generator.h"

namespace ptwop::tables {
namespace {

/// An earlier run has read the rows, but perhaps not for this flow.
bool is_late_for(const Flow& flow, const Findings& found) {
  return found.lateness != Lateness::none ||
         (flow.is_amended && found.has_rows && !found.has_newer);
}

}  // namespace

const Flow* Seeds::flow_of(const Definition& table, const std::string& id) const {
  const auto flows = flows_into(table);
  const auto step = record_.step_of_insertion(id);
  const auto flow = step ? std::ranges::find(flows, *step, &Flow::index) : flows.begin();
  return flow == flows.end() ? nullptr : &*flow;
}

void Seeds::add_candidate(const Definition& table, const std::string& id, Cells row,
                          const Flow& flow) {
  assert(flow.is_repeat);
  candidates_.try_emplace(id, Candidate{&table, &flow, std::move(row)});
}

void Seeds::note_repeated(const Definition& table, const std::string& id) {
  if (std::ranges::any_of(flows_into(table), &Flow::is_repeat)) repeated_.insert(id);
}

const std::vector<Reference>& Seeds::references(const Definition& table) {
  const auto [known, is_first] = references_.try_emplace(&table);
  if (is_first) known->second = references_of(table, schema_.finder());
  return known->second;
}

std::set<std::string> Seeds::parents_of(const Definition& table, const Cells& row) {
  std::set<std::string> ids;
  for (const Reference& reference : references(table))
    if (schema_.base().table_of(reference.parent->prefix) && reference.is_to_key())
      ids.insert(reference.parent_id(row));
  ids.erase("");
  return ids;
}

// No other value is likely to equal a generated key.
void Seeds::note_written(const Definition& table, const Cells& row) {
  if (!flows_.has_repeats() || row.empty()) return;
  for (const Reference& reference : references(table))
    referred_ids_.insert(reference.parent_id(row));
  for (size_t i = 0; i < row.size(); ++i) {
    const Value value = value_of(row[i]);
    if (value.is_integer() && value.integer >= kKeyJumpMin && !table.columns[i].in_key)
      referred_keys_.insert(value.integer);
  }
}

bool Seeds::is_referred_to(const std::string& id, const Candidate& candidate) const {
  const Definition& table = *candidate.table;
  return referred_ids_.contains(id) ||
         (table.is_keyed_by_rowid &&
          referred_keys_.contains(value_of(candidate.row[table.key[0]]).integer));
}

// An earlier seed that this run has not repeated may be the same row with other random values.
Result<bool> Seeds::is_new(const Candidate& candidate, const Earlier& earlier) {
  const Flow& flow = *candidate.flow;
  std::set<std::string> explained;  // The input tables of which only the parents matter.
  bool is_excluded = false;
  for (const std::string& id : parents_of(*candidate.table, candidate.row)) {
    PTWOP_TRY(const auto parent, RowWrites::read(state_, id));
    if (!parent || !flow.inputs.contains({std::string(prefix_of(id)), ""})) continue;
    PTWOP_TRY(const Provenance origin,
              version_.cells().origin_of(parent->stored, parent->insertion()));
    PTWOP_TRY(const Findings found, late_.in_row(*parent, flow));
    const bool is_open = !origin.has_all(flow.steps) && !earlier.unrepeated.contains(id);
    if (is_open && is_late_for(flow, found)) return true;
    is_excluded |= !is_open;
    explained.emplace(prefix_of(id));
  }
  if (explained.empty() ? !earlier.unrepeated.empty() : is_excluded) return false;
  PTWOP_TRY(const Findings others, late_.in_tables(flow, explained));
  return explained.empty() && !others.has_rows ? !earlier.has_others : is_late_for(flow, others);
}

std::optional<uint64_t> Seeds::reported_seeds(const Definition& table, const Flow& flow) const {
  std::optional<uint64_t> most;
  for (const Run* const run : version_.log().runs_of(*flow.steps.rbegin())) {
    if (!run->upgrade.report) continue;
    uint64_t count = 0;
    for (const auto& [step, seeds] : run->seeds_in(table.prefix))
      if (!version_.cells().own().has(step)) count += seeds;
    most = std::max(most.value_or(0), count);
  }
  return most;
}

Result<Seeds::Earlier*> Seeds::earlier_seeds(const Definition& table, const Flow& flow) {
  const auto [known, is_first] = earlier_.try_emplace(&flow);
  Earlier& earlier = known->second;
  // The step has seen those seeds, so it has inserted only others.
  if (!is_first || (flow.skips_existing && schema_.base().table_of(table.prefix))) return &earlier;
  uint64_t seeds = 0, other_rows = 0;
  const auto visit = [&](const RowWrites& row) -> Result<bool> {
    const auto key = key_of(table, row.id);
    PTWOP_TRY(const Provenance origin, version_.cells().origin_of(row.stored, row.insertion()));
    if (!key || (origin.version && !origin.has_all(flow.steps))) return true;
    const bool is_seed =
        !types::has_put(row.stored) && (origin.is_migration || origin.precedes_entries);
    const bool is_repeated = repeated_.contains(row.id);
    seeds += is_seed;
    other_rows += !is_seed && !is_repeated && origin.version;
    if (!is_seed || is_repeated) return true;
    earlier.unrepeated.merge(parents_of(table, row_from(table, *key, row.object)));
    earlier.unrepeated.emplace();
    return true;
  };
  PTWOP_CHECK(each_row_writes(state_, table.prefix, {}, visit));
  // A user may have deleted or replaced a seed, and an imported file has its default rows already.
  const std::optional<uint64_t> reported = reported_seeds(table, flow);
  earlier.has_others = reported ? *reported > seeds : other_rows > 0;
  return &earlier;
}

// An accepted seed may refer to other candidates.
Result<std::set<const Definition*>> Seeds::decide() {
  std::set<const Definition*> tables;
  for (bool has_grown = true; std::exchange(has_grown, false);)
    for (const auto& [id, candidate] : candidates_) {
      if (is_accepted(id)) continue;
      PTWOP_TRY(const Earlier* const earlier, earlier_seeds(*candidate.table, *candidate.flow));
      PTWOP_TRY(const bool is_due, is_new(candidate, *earlier));
      if (!is_due && !is_referred_to(id, candidate)) continue;
      if (!is_due && !earlier->unrepeated.empty())
        marks_.try_emplace(id, with_doubt({}, Reason::extra_seed));
      accepted_.insert(id);
      tables.insert(candidate.table);
      note_written(*candidate.table, candidate.row);
      has_grown = true;
    }
  candidates_.clear();
  return tables;
}

}  // namespace ptwop::tables
