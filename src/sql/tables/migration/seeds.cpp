#include "sql/tables/migration/seeds.h"

#include <cassert>

#include "sql/tables/writes/key_generator.h"

namespace ptwop::tables {
namespace {

/// An earlier run has read the rows, but perhaps not for this flow.
Lateness lateness_for(const Flow& flow, const Findings& found) {
  const bool may_be_unread = flow.is_amended && found.has_rows && !found.has_newer;
  return may_be_unread ? std::max(found.lateness, Lateness::unknown) : found.lateness;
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
  const auto [known, is_new] = references_.try_emplace(&table);
  if (is_new) known->second = references_of(table, schema_.finder());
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

Result<void> Seeds::find_sources(Candidate& candidate) {
  using Parent = SeedFacts::Parent;
  const Flow& flow = *candidate.flow;
  SeedFacts& facts = candidate.facts;
  std::map<Parent, std::set<std::string>> by_kind;
  std::set<std::string> explained;  // The input tables of which only the parents matter.
  for (const std::string& id : parents_of(*candidate.table, candidate.row)) {
    const std::string prefix(prefix_of(id));
    PTWOP_TRY(const auto parent, RowWrites::read(state_, id));
    if (!parent || !flow.inputs.contains({prefix, ""})) continue;
    PTWOP_TRY(const Provenance origin,
              version_.cells().origin_of(parent->stored, parent->insertion()));
    PTWOP_TRY(const Findings found, late_.in_row(*parent, flow));
    const Lateness lateness = lateness_for(flow, found);
    Parent kind = lateness == Lateness::none ? Parent::read : Parent::late;
    if (origin.has_all(flow.steps)) kind = Parent::newer;
    if (kind == Parent::late) facts.lateness = std::max(facts.lateness, lateness);
    by_kind[kind].insert(id);
    explained.insert(prefix);
  }
  if (by_kind.empty()) by_kind[Parent::none] = {""};
  // The first kind in the order of the enumeration decides.
  std::tie(facts.parent, candidate.owners) = *by_kind.begin();
  facts.has_inputs = facts.parent != Parent::none;
  if (facts.parent == Parent::late) return {};
  PTWOP_TRY(const Findings others, late_.in_tables(flow, explained));
  facts.has_inputs |= others.has_rows;
  facts.lateness = lateness_for(flow, others);
  return {};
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
  const auto [known, is_new] = earlier_.try_emplace(&flow);
  Earlier& earlier = known->second;
  // The step has seen those seeds, so it has inserted only others.
  if (!is_new || (flow.skips_existing && schema_.base().table_of(table.prefix))) return &earlier;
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
    earlier.repeats_some |= is_repeated;
    if (!is_seed || is_repeated) return true;
    ++earlier.unrepeated[""];
    for (const std::string& id : parents_of(table, row_from(table, *key, row.object)))
      ++earlier.unrepeated[id];
    return true;
  };
  PTWOP_CHECK(each_row_writes(state_, table.prefix, {}, visit));
  // A user may have deleted or replaced a seed, and an imported file has its default rows already.
  const std::optional<uint64_t> reported = reported_seeds(table, flow);
  earlier.has_others = reported ? *reported > seeds : other_rows > 0;
  return &earlier;
}

Result<void> Seeds::compare_with_earlier(Candidate& candidate) {
  SeedFacts& facts = candidate.facts;
  PTWOP_TRY(Earlier* const earlier, earlier_seeds(*candidate.table, *candidate.flow));
  facts.repeats_some = earlier->repeats_some;
  facts.has_unrepeated = !facts.has_inputs && earlier->has_others;
  for (const std::string& owner : candidate.owners) {
    const size_t unrepeated = earlier->unrepeated[owner];
    facts.has_unrepeated |= unrepeated > 0;
    facts.counts_differ |= unrepeated != earlier->candidates[owner];
  }
  return {};
}

Result<std::set<const Definition*>> Seeds::decide() {
  for (auto& [id, candidate] : candidates_) {
    PTWOP_CHECK(find_sources(candidate));
    PTWOP_TRY(Earlier* const earlier, earlier_seeds(*candidate.table, *candidate.flow));
    for (const std::string& owner : candidate.owners) ++earlier->candidates[owner];
  }
  for (auto& [id, candidate] : candidates_) PTWOP_CHECK(compare_with_earlier(candidate));

  // An accepted seed may refer to other candidates.
  std::set<const Definition*> tables;
  for (bool has_grown = true; std::exchange(has_grown, false);)
    for (auto& [id, candidate] : candidates_) {
      if (is_accepted(id)) continue;
      candidate.facts.is_referred_to = is_referred_to(id, candidate);
      if (!inserts_seed(candidate.facts)) continue;
      if (candidate.facts.is_referred_to && candidate.facts.has_unrepeated)
        listed_.add(id, Reason::extra_seed);
      accepted_.insert(id);
      tables.insert(candidate.table);
      note_written(*candidate.table, candidate.row);
      has_grown = true;
    }
  candidates_.clear();
  return tables;
}

}  // namespace ptwop::tables
