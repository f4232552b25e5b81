#include "engine/consensus/partitions.h"

#include <cassert>
#include <iterator>

#include "access/identity.h"
#include "engine/common/databases.h"
#include "engine/consensus/group_record.h"
#include "types/sql.h"

namespace ptwop::engine {
namespace {

/// A partition in which this daemon does not vote is dropped after kUnusedMs without use. Periodic
/// maintenance runs every kMaintenanceMs.
constexpr uint64_t kUnusedMs = 3'600'000, kMaintenanceMs = 60'000;
/// Timeout for one step of a move. A failed step is retried at the next maintenance.
constexpr uint64_t kMoveStepMs = 1'000;
/// Minimum change in a partition's size that is reported to the main group.
constexpr uint64_t kSizeReportBytes = 1 << 20;

}  // namespace

// --- local replicas ------------------------------------------------------------------------------

Partitions::Held& Partitions::add_held(const std::string& name, uint64_t made, uint32_t number) {
  const auto order = raft_log_id(record_.cid, name, made);
  names_[order] = name;
  Held& held = held_[name];
  held.home = {number, number, order, 'P' + Bytes(order.view()), name};
  held.made = made;
  held.used_ms = world_.now_ms();
  return held;
}

Result<void> Partitions::load() {
  const Bytes prefix = meta_key(Meta::partition, core_.number);
  const auto add = [&](BytesView key, BytesView value) -> Result<void> {
    const std::string name(key.substr(prefix.size()));
    if (name.empty()) return {};
    PTWOP_TRY(const PartitionRecord row, decode_partition(value));
    PTWOP_TRY(const GroupRecord group, read_group(world_.ports.store, row.number));
    Held& held = add_held(name, row.made, row.number);
    held.home.state = held.stored = row.state;
    held.applied = group.applied;
    return {};
  };
  PTWOP_CHECK(try_scan(world_.ports.store, Table::meta, prefix, add));
  for (auto& [name, held] : held_) {  // See Group::begin_anew.
    PTWOP_TRY(const auto resumes,
              world_.ports.store.get(Table::meta, meta_key(Meta::resumes, held.home.number)));
    if (resumes) PTWOP_CHECK(wake(held));
  }
  return {};
}

Partitions::Held& Partitions::hold(const std::string& name, const types::Placement& placement) {
  Held& held = add_held(name, placement.made, world_.take_number());
  held.group = std::make_unique<Group>(core_, held.home);
  held.group->begin_with(placement.voters, main_.may_have_forgotten(placement.made),
                         creating_.erase(name) > 0 && placement.version == placement.made);
  awake_.insert(name);
  schedule_.activate(name);
  save(name, held);
  return held;
}

void Partitions::save(const std::string& name, Held& held) {
  held.stored = held.home.state;
  turn_.txn.put(Table::meta, meta_key(Meta::partition, core_.number, name),
                encode(PartitionRecord{held.home.number, held.home.state, held.made}));
}

void Partitions::advance() {
  if (membership_) {  // a new key may let any partition apply more entries
    const auto has_key = [](const auto& item) { return !item.second.secret.empty(); };
    const std::pair<bool, size_t> keys(membership_->readable(),
                                       std::ranges::count_if(membership_->epochs(), has_key));
    if (std::exchange(keys_, keys) != keys)
      for (const std::string& name : awake_) schedule_.activate(name);
  }
  for (const std::string& name : schedule_.active()) {
    Held& held = held_.at(name);
    schedule_.mark_advanced(name);
    held.group->advance();
    if (held.home.state != held.stored) save(name, held);
  }
}

void Partitions::end_turn() {
  for (const std::string& name : schedule_.active()) {
    Group& group = *held_.at(name).group;
    if (!group.apply_deferred() && group.transfer().idle()) schedule_.rest(name, group.due_ms());
  }
}

void Partitions::drop(const std::string& name, bool keeps_database) {
  const auto held = held_.find(name);
  assert(held != held_.end());
  const uint32_t state = held->second.home.state;
  const auto kept = kept_databases(world_.ports.store, core_.number);
  if (!kept) return core_.break_turn(kept.error());
  if (keeps_database) turn_.txn.put(Table::meta, kept_database_key(core_.number, state), name);
  for (const uint32_t number : numbers_of(held->second)) {
    turn_.txn.erase_prefix(Table::nodes, channel_prefix(number));
    if (kept->contains(number) || (keeps_database && number == state)) continue;
    for (const Table table : {Table::state, Table::index})
      turn_.txn.erase_prefix(table, channel_prefix(number));
  }
  const uint32_t number = held->second.home.number;
  for (const Meta kind :
       {Meta::resumes, Meta::copied, Meta::group, Meta::group_clock, Meta::log_base})
    turn_.txn.erase(Table::meta, meta_key(kind, number));
  for (const Meta kind : {Meta::kept_snapshot, Meta::spare_state})
    turn_.txn.erase_prefix(Table::meta, meta_key(kind, number));
  turn_.txn.erase(Table::meta, meta_key(Meta::partition, core_.number, name));
  turn_.sync_with_commit();
  names_.erase(held->second.home.order);
  awake_.erase(name);
  schedule_.remove(name);
  held_.erase(held);
}

Result<Group*> Partitions::wake(Held& held) {
  const std::string& name = held.home.partition;
  if (!held.group) {
    auto group = std::make_unique<Group>(core_, held.home);
    PTWOP_CHECK(group->load());
    held.group = std::move(group);
    awake_.insert(name);
  }
  return &activate(name);
}

void Partitions::each(const std::function<void(Group&)>& use) {
  for (auto& [name, held] : held_) {
    const auto group = wake(held);
    if (!group) return core_.break_turn(group.error());
    use(**group);
  }
}

Result<Group*> Partitions::find(const std::string& name) {
  if (const auto held = held_.find(name); held != held_.end()) {
    held->second.used_ms = world_.now_ms();
    return wake(held->second);
  }
  PTWOP_TRY(const auto placement, types::placement(main_.state_now(), name));
  return placement ? wake(hold(name, *placement)) : nullptr;
}

std::vector<list::PublicKey> Partitions::nearest() const {
  std::vector<std::pair<uint64_t, list::PublicKey>> near;
  for (const list::PublicKey& id : main_.voters()) {
    const auto ms = core_.reach.lane.round_trip_ms(id, record_.cid);
    if (may_hold_partition(*membership_, id))
      near.emplace_back(id == world_.me.key() ? 0 : 1 + ms.value_or(UINT64_MAX - 1), id);
  }
  std::ranges::sort(near);
  std::vector<list::PublicKey> voters;
  voters.reserve(near.size());
  for (const auto& [ms, id] : near) voters.push_back(id);
  return voters;
}

Result<std::vector<list::PublicKey>> Partitions::voters_of(const std::string& name) const {
  PTWOP_TRY(auto placement, types::placement(main_.state_now(), name));
  return placement ? std::move(placement->voters) : std::vector<list::PublicKey>();
}

Result<Bytes> Partitions::end_op(const std::string& name) const {
  PTWOP_TRY(const auto placement, types::placement(main_.state_now(), name));
  return placement ? types::placement_op(name, {.version = placement->version}) : Bytes();
}

Result<Bytes> Partitions::keep_op(const std::string& name, bool kept) const {
  PTWOP_TRY(auto placement, types::placement(main_.state_now(), name));
  if (!placement || (placement->kept == kept && !placement->move)) return Bytes();
  placement->kept = kept;
  placement->move.reset();
  return types::placement_op(name, *placement);
}

/// Partition leader only. Reports the partition's voters and size to the main group, and carries
/// out a move that the rebalancer requested (rebalancer.h).
Result<void> Partitions::maintain(const std::string& name, Held& held, bool again) {
  Group& group = *held.group;
  if (!group.is_leader() || (held.reported_voters == group.voters() && !again)) return {};
  held.reported_voters = group.voters();
  PTWOP_TRY(const auto placement, types::placement(main_.state_now(), name));
  // Only `sql` channels have partitions.
  PTWOP_TRY(const auto head, types::sql_head(group.state_now(), name));
  if (!placement) return {};
  types::Placement next = *placement;
  next.voters = held.reported_voters;
  if (next.move && !continue_move(group, *next.move)) next.move.reset();
  const uint64_t bytes = uint64_t{head.count} * types::kSqlPageBytes;
  const auto [less, more] = std::minmax(bytes, next.bytes);
  if (more - less > std::max(kSizeReportBytes, more / 8)) next.bytes = bytes;
  if (next.bytes != placement->bytes || next.move != placement->move ||
      !std::ranges::is_permutation(placement->voters, next.voters))
    main_.proposals().submit(types::placement_op(name, next), kMaintenanceMs,
                             [](const Result<ProposalResult>&) {});
  return {};
}

/// Takes the next step of a move: adds the new voter, then removes the old one. Returns false if
/// the move is complete, or was abandoned because the target is unavailable.
bool Partitions::continue_move(Group& group, const types::Placement::Move& move) {
  const bool there = group.votes(move.to);
  if (there && !group.votes(move.from)) return false;
  const bool goes = main_.votes(move.to) && core_.reaches(move.to);
  group.change(there && goes ? move.from : move.to,
               goes && !there ? VoterChange::add : VoterChange::remove, kMoveStepMs,
               [](const Result<std::string>&) {});
  return goes;
}

Result<std::vector<PartitionStatus>> Partitions::status(const std::string& after, size_t limit) {
  std::vector<PartitionStatus> out;
  PTWOP_CHECK(types::each_placement(
      main_.state_now(), after, [&](std::string_view name, const types::Placement& placement) {
        PartitionStatus& one = out.emplace_back(PartitionStatus{std::string(name), {}, {}});
        for (const list::PublicKey& voter : placement.voters) {
          one.voters.push_back(access::did_from(voter));
          one.reached |= core_.reach.lane.reaches(voter, record_.cid);
        }
        return out.size() < limit;
      }));
  for (PartitionStatus& one : out) {
    const auto held = held_.find(one.name);
    if (held == held_.end()) continue;
    PTWOP_TRY(Group* const group, wake(held->second));
    group->wake();
    one.group = group->status();
  }
  return out;
}

Result<void> Partitions::follow(const StateMachine::PlacementChanges& placed) {
  if (placed.any || !placed.names.empty()) unknown_.clear();
  std::set<std::string> names = placed.names;
  if (placed.any) {  // after a snapshot, any placement may have changed
    placed_names_.reset();
    for (const auto& [name, held] : held_) names.insert(name);
    PTWOP_CHECK(types::each_placement(
        main_.state_now(), "", [&](std::string_view name, const types::Placement& placement) {
          if (lists_me(placement)) names.emplace(name);
          return true;
        }));
  }
  for (const std::string& name : names) {
    PTWOP_TRY(const auto placement, types::placement(main_.state_now(), name));
    if (placement && placed_names_)
      placed_names_->emplace(raft_log_id(record_.cid, name, placement->made), name);
    const auto held = held_.find(name);
    if (held != held_.end() && (!placement || placement->made != held->second.made))
      drop(name, placed.fork && held->second.made > *placed.fork);
    if (!placement || (!holds(name) && !lists_me(*placement))) continue;
    Held& current = holds(name) ? held_.at(name) : hold(name, *placement);
    current.reported_voters.clear();  // makes maintain() run again
    placement_changed_.insert(name);
    if (!placement->move) continue;
    PTWOP_TRY(Group* const group, wake(current));
    group->wake();
  }
  return {};
}

void Partitions::unload(Held& held) {
  held.applied = held.group->applied().position;
  awake_.erase(held.home.partition);
  schedule_.remove(held.home.partition);
  held.group.reset();
  held.reported_voters.clear();  // the last report may have been lost
}

Result<void> Partitions::drop_unused() {
  const uint64_t now = world_.now_ms();
  std::vector<std::string> unused;
  for (auto& [name, held] : held_) {
    if (now < held.used_ms + kUnusedMs) continue;
    held.used_ms = now;
    PTWOP_TRY(const auto placement, types::placement(main_.state_now(), name));
    PTWOP_TRY(const Group* group, wake(held));
    if (placement && !lists_me(*placement) && !group->votes(world_.me.key()))
      unused.push_back(name);
  }
  for (const std::string& name : unused) drop(name);
  return {};
}

/// Handles an append for a partition that is not stored here, by creating a local replica. Does
/// nothing if the main group has not applied the partition's placement yet.
void Partitions::on_unknown_group(const list::ListId& order) {
  if (!unknown_.insert(order).second) return;
  const auto found = find_by_log_id(order);
  if (!found) return core_.break_turn(found.error());
  if (*found && !held_.contains((*found)->first)) hold((*found)->first, (*found)->second);
}

Result<std::optional<std::pair<std::string, types::Placement>>> Partitions::find_by_log_id(
    const list::ListId& order) const {
  if (!placed_names_) {
    std::map<list::ListId, std::string> all;
    PTWOP_CHECK(types::each_placement(
        main_.state_now(), "", [&](std::string_view name, const types::Placement& placement) {
          all.emplace(raft_log_id(record_.cid, name, placement.made), name);
          return true;
        }));
    placed_names_ = std::move(all);
  }
  std::optional<std::pair<std::string, types::Placement>> found;
  const auto name = placed_names_->find(order);
  if (name == placed_names_->end()) return found;
  PTWOP_TRY(auto placement, types::placement(main_.state_now(), name->second));
  if (placement && raft_log_id(record_.cid, name->second, placement->made) == order)
    found.emplace(name->second, std::move(*placement));
  return found;
}

// --- messages and ticks --------------------------------------------------------------------------

void Partitions::on_message(const list::PublicKey& from, BytesView message) {
  if (!core_.is_member(from)) return world_.refuse("stranger");
  if (message.size() <= 1 + list::ListId::kSize) return world_.refuse("malformed_message");
  const BytesView rest = message.substr(1 + list::ListId::kSize);
  const auto order = list::ListId::from(message.substr(1, list::ListId::kSize));
  if (!names_.contains(order) && rest[0] == 'r')
    if (const auto decoded = raft::decode(rest.substr(1));
        decoded && decoded->kind == raft::Message::Kind::append)
      on_unknown_group(order);
  const auto name = names_.find(order);
  if (name == names_.end()) return;
  const auto group = wake(held_.at(name->second));
  if (!group) return core_.break_turn(group.error());
  if (Group::is_for(rest) && rest[0] != 'P') (*group)->on_message(from, rest);
}

bool Partitions::on_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  for (const std::string& name : awake_)
    if (held_.at(name).group->transfer().wants(cid)) {
      activate(name).transfer().on_block(cid, block);
      return true;
    }
  return false;
}

bool Partitions::on_stored(const list::ListId& order) {
  const auto name = names_.find(order);
  if (name == names_.end()) return false;
  if (awake_.contains(name->second)) activate(name->second).transfer().on_stored();
  return true;
}

void Partitions::tick() {
  const uint64_t now = world_.now_ms();
  const bool maintenance = now >= maintain_at_ms_;
  schedule_.activate_due(now);
  for (const std::string& name : std::exchange(placement_changed_, {}))
    if (awake_.contains(name)) schedule_.activate(name);
  if (maintenance)
    for (const std::string& name : awake_) schedule_.activate(name);
  for (const std::string& name : schedule_.active()) {
    Held& held = held_.at(name);
    activate(name).tick();
    held.group->replace_lost([this] { return nearest(); });
    core_.break_if_failed(maintain(name, held, maintenance));
    if (held.group->asleep()) unload(held);
  }
  if (!maintenance) return;
  maintain_at_ms_ = now + kMaintenanceMs;
  core_.break_if_failed(drop_unused());
}

uint64_t Partitions::due_ms() const {
  uint64_t due = schedule_.due_ms();
  for (const std::string& name : schedule_.active())
    due = std::min(due, held_.at(name).group->due_ms());
  return due;
}

// --- positions and storage numbers ---------------------------------------------------------------

std::optional<Result<bool>> Partitions::reached(const list::At& at) const {
  const auto name = names_.find(at.list);
  if (name == names_.end()) {  // not stored here: reads go to the daemons that issued the token
    const auto elsewhere = find_by_log_id(at.list);
    if (!elsewhere) return Result<bool>(elsewhere.error());
    return *elsewhere ? std::optional(Result<bool>(true)) : std::nullopt;
  }
  const Held& held = held_.at(name->second);
  return held.group ? held.group->reached(at)
                    : Result<bool>(at.position.number <= held.applied.number);
}

std::vector<list::At> Partitions::clock() const {
  std::vector<list::At> out;
  for (const auto& [name, held] : held_) {
    const list::Position at = held.group ? held.group->applied().position : held.applied;
    if (at.number > 0) out.push_back({held.home.order, at});
  }
  return out;
}

std::set<uint32_t> Partitions::numbers_of(const Held& held) {
  std::set<uint32_t> out{held.home.number, held.home.state};
  if (held.group) out.merge(held.group->spare_numbers());
  return out;
}

std::vector<uint32_t> Partitions::all_numbers() const {
  std::vector<uint32_t> out;
  for (const auto& [name, held] : held_)
    std::ranges::copy(numbers_of(held), std::back_inserter(out));
  return out;
}

std::map<list::ListId, uint32_t> Partitions::numbers() const {
  std::map<list::ListId, uint32_t> out;
  for (const auto& [name, held] : held_) out[held.home.order] = held.home.number;
  return out;
}

uint64_t Partitions::only_here() const {
  uint64_t count = 0;
  for (const std::string& name : awake_) count += held_.at(name).group->only_here();
  return count;
}

}  // namespace ptwop::engine
