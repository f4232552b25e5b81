// Manages the partitions of a channel that have their own Raft group and voters. The channel's main
// group records their placement (types/placement.h) and handles all other data. A daemon stores the
// partitions in which it votes and those it has used recently. Only partitions in use are loaded in
// memory, and a turn visits only the active ones among them (partition_schedule.h).
//
// A partition's messages are those of group.h, prefixed with 'P' and the id of its log.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>

#include "engine/common/channel_results.h"
#include "engine/consensus/group.h"
#include "engine/consensus/partition_schedule.h"
#include "types/placement.h"

namespace ptwop::engine {

/// Whether `id` can vote in a partition. A member that cannot read never learns of a placement.
inline bool may_hold_partition(const access::Membership& membership, const list::PublicKey& id) {
  return membership.may_write(id) && access::reads(membership.role(id));
}

class Partitions : ChannelPart {
 public:
  Partitions(ChannelCore& core, Group& main) : ChannelPart(core), main_(main) {}

  Result<void> load();
  /// Calls `use` for every locally stored partition, loading it if necessary.
  void each(const std::function<void(Group&)>& use);
  /// Returns the names of the locally stored partitions.
  std::vector<std::string> names() const {
    std::vector<std::string> out;
    out.reserve(held_.size());
    for (const auto& [name, held] : held_) out.push_back(name);
    return out;
  }
  /// Calls `use` for every loaded partition.
  void each_awake(const std::function<void(Group&)>& use) {
    for (const std::string& name : awake_) use(activate(name));
  }
  /// Calls `use` for every active partition.
  void each_active(const std::function<void(Group&)>& use) {
    for (const std::string& name : schedule_.active()) use(*held_.at(name).group);
  }

  /// Returns the partition's group, creating a local replica if there is none. Returns null if the
  /// main group has no placement for `name`.
  Result<Group*> find(const std::string& name);
  bool holds(const std::string& name) const { return held_.contains(name); }
  /// Returns the name of the locally stored partition with this log id, or null.
  const std::string* name_of(const list::ListId& log) const {
    const auto name = names_.find(log);
    return name == names_.end() ? nullptr : &name->second;
  }
  /// Returns the group with this log id, or null if it is not in memory.
  const Group* loaded(const list::ListId& log) const {
    const std::string* const name = name_of(log);
    return name ? held_.at(*name).group.get() : nullptr;
  }
  Result<std::vector<PartitionStatus>> status(const std::string& after, size_t limit);
  /// Returns the facts of every partition of the channel, by name. Loads none.
  Result<std::vector<GroupFacts>> facts() const;
  /// Returns the main group's voters that may hold a partition: this daemon first, then by
  /// round-trip time.
  std::vector<list::PublicKey> nearest() const;
  /// Returns the default voters for a new partition: the first three of `nearest()`.
  std::vector<list::PublicKey> best_voters() const {
    auto out = nearest();
    if (out.size() > kVoters) out.resize(kVoters);
    return out;
  }
  /// Returns the partition's voters as recorded in the main group; empty if it does not exist.
  Result<std::vector<list::PublicKey>> voters_of(const std::string& name) const;
  /// Returns the main-group operation that creates the partition.
  Bytes begin_op(const std::string& name) {
    creating_.insert(name);
    return types::placement_op(name, {.voters = best_voters()});
  }
  /// Returns the main-group operation that deletes the partition; empty if it does not exist.
  Result<Bytes> end_op(const std::string& name) const;
  /// Returns the operation that pins the partition to its voters (`kept`) or lets the rebalancer
  /// move it, and cancels any move in progress. Empty if nothing would change.
  Result<Bytes> keep_op(const std::string& name, bool kept) const;
  /// Creates, drops or wakes local replicas to match the placements that the main group just
  /// applied.
  Result<void> follow(const StateMachine::PlacementChanges& placed);

  void on_message(const list::PublicKey& from, BytesView message);
  bool on_block(const ipld::Cid& cid, const Result<Bytes>& block);
  bool on_stored(const list::ListId& order);
  /// See Group::on_time. Ignored unless the partition with this log id is loaded.
  void on_time(const list::ListId& log, const list::PublicKey& from, BytesView payload) {
    if (loaded(log)) activate(names_.at(log)).on_time(from, payload);
  }
  void tick();
  void advance();
  /// Call after the partitions have sent their messages. Applies deferred entries, and deactivates
  /// the partitions that have nothing left to do.
  void end_turn();
  uint64_t due_ms() const;

  /// Like Channel::reached. Returns nullopt if `at` does not refer to a partition's log.
  std::optional<Result<bool>> reached(const list::At& at) const;
  std::vector<list::At> clock() const;
  /// Returns every storage number that the partitions use.
  std::vector<uint32_t> all_numbers() const;
  /// Returns the storage number of each partition's log, by log id.
  std::map<list::ListId, uint32_t> numbers() const;
  uint64_t only_here() const;
  /// Adds the lag of the loaded groups, and the entries of idle groups that exist only here.
  void add_sync_facts(ChannelInfo& to) const;

 private:
  static constexpr size_t kVoters = 3;

  struct Held {
    GroupLocation home;
    uint64_t made = 0;                             ///< types::Placement::made
    uint64_t used_ms = 0;                          ///< Monotonic time of the last local use.
    std::vector<list::PublicKey> reported_voters;  ///< Voters last reported to the main group.
    uint32_t stored = 0;                           ///< `home.state` as last written to the store.
    list::Position applied;
    std::unique_ptr<Group> group;  ///< Null while the partition is unloaded.
  };

  /// Registers a local replica whose rows are stored under `number`, without loading it.
  Held& add_held(const std::string& name, uint64_t made, uint32_t number);
  bool lists_me(const types::Placement& placement) const {
    return std::ranges::find(placement.voters, world_.me.key()) != placement.voters.end();
  }
  Held& hold(const std::string& name, const types::Placement& placement);
  static std::set<uint32_t> numbers_of(const Held& held);
  void save(const std::string& name, Held& held);
  Result<Group*> wake(Held& held);
  /// Returns the group of a loaded partition, and includes it in the next turn.
  Group& activate(const std::string& name) {
    schedule_.activate(name);
    return *held_.at(name).group;
  }
  void unload(Held& held);
  void drop(const std::string& name, bool keeps_database = false);
  Result<void> drop_unused();
  void on_unknown_group(const list::ListId& order);
  /// Returns the name and placement of the partition with this log id, or nullopt if there is none.
  Result<std::optional<std::pair<std::string, types::Placement>>> find_by_log_id(
      const list::ListId& order) const;
  Result<void> maintain(const std::string& name, Held& held, bool again);
  bool continue_move(Group& group, const types::Placement::Move& move);

  Group& main_;
  std::map<std::string, Held> held_;
  std::map<list::ListId, std::string> names_;
  std::set<std::string> awake_;  ///< Names of the loaded partitions.
  PartitionSchedule schedule_;
  /// Partitions whose placement has changed, for maintain() at the next tick.
  std::set<std::string> placement_changed_;
  /// Whether the channel was readable at the last turn, and how many keys it had.
  std::pair<bool, size_t> keys_;
  /// The names of all placed partitions by log id, filled on first use. May include ended ones.
  mutable std::optional<std::map<list::ListId, std::string>> placed_names_;
  /// Partitions whose creation this process has proposed. A daemon that starts from an old copy of
  /// its folder sees its own proposals again, and must not lead their first term a second time.
  std::set<std::string> creating_;
  /// Log ids from peers that were already looked up since the last placement change.
  std::set<list::ListId> unknown_;
  uint64_t maintain_at_ms_ = 0;
};

}  // namespace ptwop::engine
