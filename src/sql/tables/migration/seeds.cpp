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
  const auto step = step_of_.find(id);
  const auto flow =
      step == step_of_.end() ? flows.begin() : std::ranges::find(flows, step->second, &Flow::index);
  return flow == flows.end() ? nullptr : &*flow;
}

void Seeds::add_candidate(const Definition& table, const std::string& id, Cells row,
                          const Flow& flow) {
  assert(flow.is_repeat);
  candidates_.try_emplace(id, Candidate{&table, &flow, std::move(row)});
}

Result<void> Seeds::note_repeated(const Definition& table, const std::string& id, BytesView object,
                                  const Cells& row) {
  if (std::ranges::none_of(flows_into(table), &Flow::is_repeat)) return {};
  repeated_.insert(id);
  const Flow* const flow = flow_of(table, id);
  if (!flow || !flow->is_repeat) return {};
  return listed_.note_repeated_seed(table, id, object, row, *flow);
}

// No other value is likely to equal a generated key.
void Seeds::note_written(const Definition& table, const Cells& row) {
  if (!flows_.has_repeats() || row.empty()) return;
  const auto [references, is_new] = references_.try_emplace(&table);
  if (is_new) references->second = references_of(table, schema_.finder());
  for (const Reference& reference : references->second)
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
  Parents parents;
  late_.add_parents(*candidate.table, candidate.row, parents);
  std::map<Parent, std::set<std::string>> by_kind;
  std::set<std::string> explained;  // The input tables of which only the parents matter.
  for (const auto& [prefix, ids] : parents)
    for (const std::string& id : ids) {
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
  PTWOP_TRY(const Findings others, late_.in_tables(flow, [&](const std::string& prefix) {
    return explained.contains(prefix);
  }));
  facts.has_inputs |= others.has_rows;
  facts.lateness = lateness_for(flow, others);
  facts.has_newer_inputs = others.has_newer;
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
    Parents parents{{"", {""}}};
    late_.add_parents(table, row_from(table, *key, row.object), parents);
    for (const auto& [prefix, ids] : parents)
      for (const std::string& id : ids) earlier.unrepeated[id].push_back(row.id);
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
    const size_t unrepeated = earlier->unrepeated[owner].size();
    facts.has_unrepeated |= unrepeated > 0;
    facts.counts_differ |= unrepeated != earlier->candidates[owner];
  }
  return {};
}

// Lists the new row, and the earlier ones that may be outdated. If there is neither, it lists the
// parents, which may lack a row.
Result<void> Seeds::list(const std::string& id, const Candidate& candidate, SeedVerdict verdict) {
  if (verdict.inserts) listed_.add(id, Reason::extra_seed);
  if (candidate.facts.is_referred_to) return {};
  PTWOP_TRY(Earlier* const earlier, earlier_seeds(*candidate.table, *candidate.flow));
  for (const std::string& owner : candidate.owners) {
    for (const std::string& other : std::exchange(earlier->unrepeated[owner], {}))
      listed_.add(other, Reason::extra_seed);
    if (!verdict.inserts && !candidate.facts.has_unrepeated && schema_.table_of(owner))
      listed_.add(owner, Reason::extra_seed);
  }
  return {};
}

Result<void> Seeds::list_outdated(const Definition& table, const Flow& flow) {
  if (!flow.is_repeat || flow.inputs.empty()) return {};
  PTWOP_TRY(Earlier* const earlier, earlier_seeds(table, flow));
  for (const std::string& id : earlier->unrepeated[""]) {
    PTWOP_TRY(const auto seed, document_at(state_, id, true));
    PTWOP_TRY(const Findings sources,
              late_.in_sources(table, id, row_from(table, *key_of(table, id), *seed), flow));
    if (sources.lateness == Lateness::certain) listed_.add(id, Reason::extra_seed);
  }
  return {};
}

Result<std::set<const Definition*>> Seeds::decide() {
  for (const auto& [name, table] : schema_.tables())
    for (const Flow& flow : flows_into(table)) PTWOP_CHECK(list_outdated(table, flow));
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
      if (!judge_seed(candidate.facts).inserts) continue;
      accepted_.insert(id);
      tables.insert(candidate.table);
      note_written(*candidate.table, candidate.row);
      has_grown = true;
    }

  for (const auto& [id, candidate] : std::exchange(candidates_, {})) {
    const SeedVerdict verdict = judge_seed(candidate.facts);
    assert(verdict.inserts == is_accepted(id));
    if (verdict.lists) PTWOP_CHECK(list(id, candidate, verdict));
    if (!verdict.inserts) continue;
    Parents parents;
    late_.add_parents(*candidate.table, candidate.row, parents);
    PTWOP_TRY(const bool is_foreign,
              late_.has_foreign_source(*candidate.flow, candidate.table->prefix, parents));
    if (is_foreign) listed_.add(id, Reason::other_version);
  }
  return tables;
}

}  // namespace ptwop::tables
