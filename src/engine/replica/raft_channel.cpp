#include "engine/replica/raft_channel.h"

#include <algorithm>
#include <iterator>

#include "engine/common/databases.h"
#include "engine/common/records.h"
#include "engine/consensus/group_record.h"
#include "types/version_jump.h"

namespace ptwop::engine {
namespace {

constexpr uint64_t kEmptyEntriesMax = 1'000;  ///< RaftHistory::tag looks back this far.

/// Read-only view that merges the main group's state with that of each locally stored partition.
class State final : public types::StateReader {
 public:
  State(const StoreReader& store, uint32_t channel)
      : store_(store), main_(store, state_of(store, channel)) {
    if (const auto held = partitions_held(store, channel))
      for (const std::string& name : *held)
        if (const auto number = partition_number(store, channel, name); number && *number)
          numbers_[name] = **number;
  }
  Result<std::optional<Bytes>> get(types::Space space, BytesView key) const override {
    const auto its = numbers_.find(key);
    return its == numbers_.end() ? main_.get(space, key)
                                 : StateView(store_, its->second).get(space, key);
  }
  Result<void> scan(types::Space space, BytesView from, BytesView until, bool reverse,
                    const types::Visit& visit) const override {
    if (numbers_.empty()) return main_.scan(space, from, until, reverse, visit);
    std::map<Bytes, Bytes, std::less<>> rows;  // one small row per database
    const auto add = [&](BytesView key, BytesView value) {
      rows.emplace(key, value);
      return true;
    };
    PTWOP_CHECK(main_.scan(space, from, until, reverse, add));
    for (const auto& [name, number] : numbers_)
      PTWOP_CHECK(StateView(store_, number).scan(space, from, until, reverse, add));
    while (!rows.empty()) {
      const auto row = rows.extract(reverse ? std::prev(rows.end()) : rows.begin());
      if (!visit(row.key(), row.mapped())) break;
    }
    return {};
  }

 private:
  static uint32_t state_of(const StoreReader& store, uint32_t channel) {
    const auto moved = partition_number(store, channel, "");
    return moved && *moved ? **moved : channel;
  }

  const StoreReader& store_;
  const StateView main_;
  std::map<Bytes, uint32_t, std::less<>> numbers_;
};

/// A History that presents Raft log entries as if they were the nodes of a list.
class RaftHistory final : public History {
 public:
  /// `numbers` maps each log id to the storage number of its entries.
  RaftHistory(std::shared_ptr<const StoreReader> store, const ChannelView& channel, Epochs epochs,
              const list::PublicKey& me, std::map<list::ListId, uint32_t> numbers)
      : History(std::move(store), channel, std::move(epochs), me), numbers_(std::move(numbers)) {}

  Result<std::optional<Written>> node(const list::ListId& list, uint64_t number) const override {
    const auto its = numbers_.find(list);
    if (its == numbers_.end()) return History::node(list, number);
    PTWOP_TRY(const auto stored, store_->get(Table::nodes, node_key(its->second, list, number)));
    if (!stored) return std::optional<Written>();
    PTWOP_TRY(const raft::Entry entry, raft::entry_from(*stored, number));
    Written out{{}, 0, {}, stored->size()};
    if (const auto node = list::decode(entry.data)) {
      out.writer = node->list.writer;
      out.time_ms = node->time_ms();
      PTWOP_CHECK(add_touched(*node, out));
    }
    return std::optional(std::move(out));
  }

  Result<std::optional<uint64_t>> tag(const list::ListId& list, uint64_t number) const override {
    const auto its = numbers_.find(list);
    if (its == numbers_.end()) return History::tag(list, number);
    // Empty entries are alike in every history, so they take the tag of the last write.
    for (uint64_t index = number; number - index < kEmptyEntriesMax; --index) {
      if (index == 0) return std::optional<uint64_t>(0);
      PTWOP_TRY(const auto stored, store_->get(Table::nodes, node_key(its->second, list, index)));
      if (!stored) break;
      PTWOP_TRY(const raft::Entry entry, raft::entry_from(*stored, index));
      if (!entry.data.empty()) return std::optional(ipld::Cid::of(entry.data).tag());
    }
    return std::optional<uint64_t>();
  }

  std::unique_ptr<types::StateReader> state(uint64_t) const override {
    return std::make_unique<State>(*store_, channel_);
  }

  Result<uint64_t> forgotten(const list::ListId& list) const override {
    std::optional<uint64_t> first;
    const auto its = numbers_.find(list);
    if (its == numbers_.end()) return 0;
    PTWOP_CHECK(store_->scan(Table::nodes, node_key(its->second, list, 1),
                             node_key(its->second, list, UINT64_MAX), false,
                             [&](BytesView key, BytesView) {
                               first = read_be64(key.substr(key.size() - 8));
                               return false;
                             }));
    if (first) return *first - 1;
    // The log is empty after a snapshot or a restore, and then covers nothing that was applied.
    PTWOP_TRY(const GroupRecord group, read_group(*store_, its->second));
    return group.applied.number;
  }

 private:
  const std::map<list::ListId, uint32_t> numbers_;
};

}  // namespace

void RaftChannel::begin(access::Manifest manifest) {
  MemberChannel::begin(std::move(manifest));
  group_.begin();
}

Result<void> RaftChannel::load() {
  PTWOP_CHECK(MemberChannel::load());
  PTWOP_TRY(const auto state, partition_number(core_.world.ports.store, core_.number, ""));
  core_.view->state = stored_ = home_.state = state.value_or(core_.number);
  PTWOP_CHECK(group_.load());
  return partitions_.load();
}

std::vector<Group*> RaftChannel::groups_to_resume() {
  if (!group_.awaits_resume()) return {};
  std::vector<Group*> groups{&group_};
  partitions_.each([&](Group& its) {
    // A replica that has applied nothing is a placeholder, not a copy of the partition.
    if (its.awaits_resume() && its.applied().position.number > 0) groups.push_back(&its);
  });
  return groups;
}

Result<void> RaftChannel::resume_from_backup() {
  for (Group* group : groups_to_resume()) PTWOP_CHECK(group->force_new_group());
  return {};
}

Result<void> RaftChannel::dismiss_discarded() {
  Turn& turn = core_.world.turn;
  PTWOP_TRY(const auto kept, kept_databases(core_.world.ports.store, core_.number));
  for (const auto& [state, partition] : kept)
    for (const Table table : {Table::state, Table::index})
      turn.txn.erase_prefix(table, channel_prefix(state));
  turn.txn.erase_prefix(Table::meta, meta_key(Meta::kept_database, core_.number));
  for (const uint32_t number : numbers())
    turn.txn.erase_prefix(Table::meta, meta_key(Meta::discarded_write, number));
  turn.sync_with_commit();
  return {};
}

void RaftChannel::on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes) {
  if (peer && Forwarder::is_for(bytes)) {
    if (!core_.quarantine) forwarder_.on_message(*peer, bytes);
    return;
  }
  if (!peer || !Group::is_for(bytes)) return MemberChannel::on_message(from, peer, bytes);
  if (!core_.quarantine) on_direct(*peer, bytes);
}

void RaftChannel::on_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  if (!core_.quarantine && group_.transfer().wants(cid))
    return group_.transfer().on_block(cid, block);
  if (!core_.quarantine && partitions_.on_block(cid, block)) return;
  MemberChannel::on_block(cid, block);
}

void RaftChannel::on_stored(const std::vector<sync::LargeNode>& large) {
  if (!large.empty() && large.front().list == group_.applied().list)
    return group_.transfer().on_stored();
  if (!large.empty() && partitions_.on_stored(large.front().list)) return;
  MemberChannel::on_stored(large);
}

void RaftChannel::tick() {
  MemberChannel::tick();
  if (core_.quarantine) return;
  group_.tick();
  partitions_.tick();
  forwarder_.tick();
  rebalancer_.tick();
}

void RaftChannel::apply() {
  MemberChannel::apply();
  if (core_.quarantine) return;
  group_.advance();
  if (home_.state != stored_) {
    stored_ = home_.state;
    core_.world.turn.txn.put(Table::meta, meta_key(Meta::partition, core_.number),
                             encode(PartitionRecord{core_.number, stored_, 0}));
  }
  if (auto roles = group_.state_machine().take_roles(); !roles.empty()) {
    import_blocks(std::move(roles));
    MemberChannel::apply();
    group_.maintain_voters();
  }
  core_.break_if_failed(partitions_.follow(group_.state_machine().take_placement_changes()));
  partitions_.advance();
  // Every acknowledged write is on a quorum, so another leader has it.
  if (recovery().has_loss() && !group_.is_salvaged() && !group_.is_sole_voter() && group_.leader())
    recovery().confirm();
}

void RaftChannel::show() {
  MemberChannel::show();
  core_.view->state = home_.state;  // before Group::show erases a replaced state
  if (const uint64_t applied = group_.applied().position.number; applied != shown_) {
    const auto written = types::count_writes(StateView(core_.world.ports.store, home_.state));
    if (written) written_ = *written;
    shown_ = applied;
  }
  core_.view->nodes += written_;
  group_.show();
  partitions_.each_active([](Group& its) { its.show(); });
}

void RaftChannel::publish() {
  group_.publish();  // first, because other replicas are waiting for these messages
  partitions_.each_active([](Group& its) { its.publish(); });
  forwarder_.publish();
  confirmations_.publish();
  MemberChannel::publish();
}

bool RaftChannel::apply_deferred() {
  partitions_.end_turn();
  return group_.apply_deferred();  // its entries may change placements
}

void RaftChannel::on_direct(const list::PublicKey& from, BytesView bytes) {
  if (!Group::is_for(bytes)) return MemberChannel::on_direct(from, bytes);
  if (const auto notice = Notice::from(bytes)) return on_notice(from, *notice);
  bytes[0] == 'P' ? partitions_.on_message(from, bytes) : group_.on_message(from, bytes);
}

void RaftChannel::on_notice(const list::PublicKey& from, const Notice& notice) {
  if (notice.kind == Notice::Kind::probe) return probe_.on_probe(from, notice.payload);
  if (notice.kind == Notice::Kind::report) return probe_.on_report(from, notice.payload);
  if (Notice::is_about_lease(notice.kind) || Notice::is_about_copies(notice.kind))
    return on_group_notice(from, notice);
  if (notice.kind != Notice::Kind::time) return confirmations_.on_notice(from, notice);
  if (notice.log == home_.order) return group_.on_time(from, notice.payload);
  partitions_.on_time(notice.log, from, notice.payload);
}

/// Handles a notice that needs its group loaded.
void RaftChannel::on_group_notice(const list::PublicKey& from, const Notice& notice) {
  if (!core_.is_member(from)) return core_.world.refuse("stranger");
  Group* group = notice.log == home_.order ? &group_ : nullptr;
  if (const std::string* const name = partitions_.name_of(notice.log)) {
    const auto found = partitions_.find(*name);
    if (!found) return;
    group = *found;
  }
  if (!group) {
    if (notice.kind == Notice::Kind::copy_query) Copies::report(core_, from, notice.log, {});
  } else if (Notice::is_about_lease(notice.kind)) {
    group->leases().on_notice(from, notice);
  } else {
    group->on_copy_notice(from, notice);
  }
}

std::vector<uint32_t> RaftChannel::numbers() const {
  std::vector<uint32_t> out = partitions_.all_numbers();
  out.push_back(core_.number);
  if (home_.state != core_.number) out.push_back(home_.state);
  std::ranges::copy(group_.spare_numbers(), std::back_inserter(out));
  if (const auto kept = kept_databases(core_.world.ports.store, core_.number))
    for (const auto& [state, partition] : *kept) out.push_back(state);
  return out;
}

Result<bool> RaftChannel::reached(const list::At& at) const {
  if (at.list == group_.applied().list) return group_.reached(at);
  const auto partition = partitions_.reached(at);
  return partition ? *partition : MemberChannel::reached(at);
}

void RaftChannel::add_sync_facts(ChannelInfo& to) const {
  MemberChannel::add_sync_facts(to);
  if (!core_.membership || core_.quarantine || !core_.carries()) return;
  to.unapplied += group_.unapplied();
  // For a reader, only the leader can tell what is committed.
  if (core_.membership->readable()) to.checked = group_.is_sure_of_commit();
  partitions_.add_sync_facts(to);
  to.alone &= to.checked;
}

bool RaftChannel::peer_has(std::string_view peer, const list::At& at) const {
  return core_.lists.all().contains(at.list) ? MemberChannel::peer_has(peer, at)
                                             : confirmations_.peer_has(peer, at);
}

void RaftChannel::pursue(std::string_view peer, const list::At& at) {
  if (core_.quarantine || core_.lists.all().contains(at.list)) return;
  const auto here = reached(at);
  if (here && !*here) confirmations_.catch_up(at);
  if (here && *here && !peer.empty() && !peer_has(peer, at)) confirmations_.ask(peer, at);
}

std::vector<list::At> RaftChannel::clock() const {
  auto out = MemberChannel::clock();
  if (group_.applied().position.number > 0) out.push_back(group_.applied());
  std::ranges::copy(partitions_.clock(), std::back_inserter(out));
  return out;
}

bool RaftChannel::differs(const list::ClockMap& since) const {
  std::vector<list::At> orders = partitions_.clock();
  orders.push_back(group_.applied());
  const auto later = [&](const list::At& now) {
    const auto then = since.find(now.list);
    return (then == since.end() ? 0 : then->second.number) < now.position.number;
  };
  return std::ranges::any_of(orders, later) || MemberChannel::differs(since);
}

std::unique_ptr<History> RaftChannel::make_history() const {
  std::map<list::ListId, uint32_t> numbers = partitions_.numbers();
  numbers[group_.applied().list] = core_.number;
  return std::make_unique<RaftHistory>(core_.world.ports.store.as_now(), *core_.view,
                                       core_.membership->epochs(), core_.world.me.key(),
                                       std::move(numbers));
}

}  // namespace ptwop::engine
