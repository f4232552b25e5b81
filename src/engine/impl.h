// What an Engine is made of. Internal to this room: startup.cpp has the start, engine.cpp the use
// cases, governing.cpp those of admins, events.cpp what comes in, turn.cpp the turn's end.
#pragma once
#include <cassert>
#include <map>
#include <memory>
#include <set>
#include <unordered_set>
#include <vector>

#include "engine/common/directory.h"
#include "engine/engine.h"
#include "engine/replica/crdt_channel.h"
#include "engine/services/block_manager.h"
#include "engine/services/channels.h"
#include "engine/services/health_monitor.h"
#include "engine/services/maintenance.h"
#include "engine/services/messaging.h"
#include "engine/services/scheduler.h"
#include "engine/services/waiters.h"
#include "engine/services/watchers.h"

namespace ptwop::engine {

class RaftChannel;

Error no_channel(std::string_view name);
Error no_manifest();
/// Returns `found`, unless it is null or quarantined. `name` is what the client asked for.
Result<Channel*> usable(Channel* found, std::string_view name);
/// The same for a channel that must have its manifest.
Result<Channel*> with_manifest(Channel* found, std::string_view name);

struct Engine::Impl {
  Impl(Engine& its_engine, Ports ports, access::Identity identity, size_t topics_max)
      : engine(its_engine),
        world(std::move(ports), std::move(identity)),
        talks(world, channels, topics_max) {}

  Engine& engine;
  World world;
  Directory directory;
  Messaging talks;
  BlockManager in_kubo{world, channels};
  Waiters waiters{world, channels, [this](Channel& channel) { talks.ask(channel); }};
  Watchers followers{channels};
  Maintenance upkeep{world};
  HealthMonitor health{world, channels, talks};
  Channels channels{world};
  std::map<uint32_t, EphemeralOwners> ephemeral_owners;  ///< By channel.
  std::set<uint32_t> touched;  ///< Raft channels with something to apply in this turn.

  // The set of channels.
  bool channels_changed = false;
  std::map<ipld::Cid, ChannelRef> shown;  ///< As committed: what the directory holds.
  std::vector<uint32_t> left;             ///< In this turn; their pins go once that is durable.
  uint64_t manifest_at_ms = 0;
  std::unordered_set<ipld::Cid> manifests_asked;  ///< Whose outcome is still to come.

  // What is to be kept.
  bool boot_due = false;              ///< With the next commit `boot` is: the disk was full.
  Origin origin = Origin::unchanged;  ///< Becomes `unchanged` once `begin_anew` is committed.
  bool reload_due = false;            ///< It could not be read after a failure.
  std::set<uint32_t>
      unsaid;  ///< Channels with changes that peers are told of once they are durable.
  bool is_saying_overdue = false;  ///< One of those was passed over, because it had an open job.
  /// Since when something is committed that is not durable yet (mono).
  std::optional<uint64_t> unsynced_ms;
  uint64_t failures_not_logged = 0;
  uint64_t failure_log_at_ms = 0;  ///< When a failure may be logged again.

  /// Declared last, because it ends the open jobs when it is destroyed.
  Scheduler scheduler{world, channels};

  /// Call before changing a channel. A CRDT channel changes only in its job, so a request that
  /// gets here without `queues` fails the assertion.
  Channel& touch(Channel& channel) {
    assert(!scheduler.must_queue(&channel));
    if (!as_crdt(&channel)) touched.insert(channel.view()->number);
    return channel;
  }
  /// Replaces `touch` in the few requests that cannot wait for a job. See Scheduler::seize.
  Channel& seize(Channel& channel) {
    if (!as_crdt(&channel)) return touch(channel);
    scheduler.seize(channel);
    return channel;
  }
  /// Begins each request that belongs in a job of the channel `which`. Returns true if it has moved
  /// the arguments into the channel's inbox. The job then calls `method` with them again.
  template <class Which, class... Params, class... Args>
  bool queues(void (Engine::*method)(const Which&, Params...), const Which& which, Args&... args) {
    const Channel* const channel = find(which);
    if (!scheduler.must_queue(channel)) return false;
    scheduler.add_request(*channel, [this, method, which,
                                     ... moved = std::decay_t<Params>(std::move(args))]() mutable {
      (engine.*method)(which, std::move(moved)...);
    });
    return true;
  }
  Channel* find(const auto& name_or_cid) const { return channels.find(name_or_cid); }
  Channel* find(const ChannelRef& ref) const { return channels.at(ref->number); }
  /// Calls `handle` now for a Raft channel, and otherwise in a job. See Scheduler::add_event.
  void deliver(Channel& channel, std::function<void(Channel&)> handle, size_t bytes = 0);
  /// Starts a job in each channel in which this daemon is a sensor. See Sensor::advance.
  void notify_sensors();
  /// Like `deliver`, for a peer's message, which is dropped if the channel's inbox is full.
  void deliver_message(Channel& channel, std::string from, std::optional<list::PublicKey> peer,
                       BytesView message, const std::function<void()>& on_accepted);
  template <class T>
  void refuse(Done<T>& done, const Error& error) {
    world.turn.reply(std::move(done), error);
  }

  Result<void> load();
  void begin_anew();
  std::unique_ptr<Channel> make_channel(uint32_t number, ChannelRecord record);
  Channel& add_channel(ChannelRecord record);
  void show_channels(bool fresh = true);
  /// Its manifest has come, and says that it has one order.
  void reload_as_raft(Channel& channel);
  void fetch_manifests();
  void fetch_manifest(Channel& channel);  ///< Unless it is on its way.
  ChannelInfo info_of(const Channel& channel, ShownLists lists) const;
  /// A channel that may be written to, or whose members may be changed, here, now.
  Result<Channel*> writable(const std::string& name, const types::Type& type);
  Result<Channel*> governed(const std::string& name);
  /// Returns the role if an admin may grant it in this channel now, or invite to it.
  Result<access::Role> role_to_offer(const Channel& channel, std::string_view role) const;
  /// One that has one order, here, now; of this type, unless it is null.
  Result<RaftChannel*> raft_channel(const std::string& name, const types::Type* type = nullptr);
  /// The same for one that this daemon may write to.
  Result<RaftChannel*> writable_raft(const std::string& name, const types::Type* type = nullptr);
  /// `use` is called once the order is here. Null: there is no such partition; `begin`: then there
  /// is to be.
  using UseGroup = std::function<void(Result<Group*>)>;
  void with_group(const GroupRef& of, bool begin, uint64_t timeout_ms, const UseGroup& use,
                  bool looked = false);
  /// The same for a group that this daemon may replace with a new one. It is never null.
  void with_group_to_force(const GroupRef& of, const UseGroup& use);
  /// Calls `then` at the end of a turn once `holds`, or after `timeout_ms`. Unlike the callback of
  /// a waiter, it may use the engine.
  void await(const Channel& channel, Waiters::Condition holds, uint64_t timeout_ms,
             std::function<void()> then);
  /// Asks the members about their copies of the groups, and then calls `then`. With
  /// `until_equal`, one copy that is as good as ours ends the wait.
  void compare_copies(RaftChannel& channel, const std::vector<Group*>& groups,
                      std::function<void()> then, bool until_equal = false);
  /// Marks the channel as incomplete until it has caught up. The caller stores the mark.
  void begin_first_sync(const Channel& channel);
  void end_first_sync(ChannelView& channel);
  void finish_sync(const ChannelRef& view, uint64_t timeout_ms, const Done<bool>& done);
  void govern(Channel& channel, const Result<std::vector<Bytes>>& ops, Done<std::string> done);

  Result<void> commit();
  void discard(Error error);
  void conclude(const std::set<uint32_t>& applied, bool sync_now);
  bool more_comes(const std::set<uint32_t>& applied) const;
  void answer(const Error* failed);
};

/// The rows that record this start: its boot number and the trusted clock.
Changes boot_records(World& world);

}  // namespace ptwop::engine
