// Shares the engine's thread among the CRDT channels. A job takes tasks from a channel's inbox and
// then applies the channel, in a transaction of its own. If it exceeds the turn's budget, it pauses
// and stays open. See "Fair turns" in engine/README.md.
#pragma once
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <set>

#include "base/fiber.h"
#include "engine/services/channels.h"
#include "engine/services/inbox.h"

namespace ptwop::engine {

class Scheduler {
 public:
  Scheduler(World& world, Channels& channels) : world_(world), channels_(channels) {}
  ~Scheduler() { abandon(fail(Code::shutting_down, "the daemon is stopping")); }
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;

  /// True if a call must go through the channel's inbox. False for null, for a Raft channel, and
  /// while the channel's own tasks run.
  bool must_queue(const Channel* channel) const;
  // The tasks must look the channel up again, because it may be reloaded or gone by then.
  void add_request(const Channel& channel, std::function<void()> task);
  /// `bytes` is the size of the data that the task holds, if it comes from a peer.
  void add_event(const Channel& channel, std::function<void()> task, size_t bytes = 0);
  void add_tick(const Channel& channel);

  /// False if the channel has so many messages that further ones are to be dropped.
  bool has_room(const Channel& channel) const;
  /// The same for all inboxes together.
  bool has_room() const { return queued_bytes_ < kAllBytesMax; }
  /// Calls `then` once that holds, which may be at once.
  void when_has_room(std::function<void()> then);

  /// Prepares for changing the channel outside a job. Completes its open job and its requests now,
  /// however long that takes, and makes this turn apply it.
  void seize(const Channel& channel);
  /// Runs this turn's jobs. Returns the channels whose jobs have ended, and whose changes are now
  /// in the turn's transaction.
  std::set<uint32_t> run();
  /// Ends all open jobs and drops their changes. Their replies are added to the turn's.
  void abandon(const Error& why);
  /// Runs the remaining tasks of channels that are gone, or are no CRDT channels any more.
  void release_lost();

  bool has_work() const { return !slots_.empty(); }
  /// True if a client waits for a job.
  bool has_clients() const;
  /// Fills `queued` and `job_open` with what the last turn has left undone.
  void add_to(ChannelInfo& info) const;
  void add_to(EngineStats& stats) const;

 private:
  static constexpr size_t kChannelBytesMax = 8 << 20, kAllBytesMax = 32 << 20;
  /// Each open job holds its changes in memory. Those for clients may exceed this number.
  static constexpr size_t kOpenJobsMax = 16;

  struct Job {
    explicit Job(World& world) : turn(world.ports.store, world.budget) {}
    Fiber fiber;
    Budget::Job budget{[this] { fiber.pause(); }};
    Turn turn;  ///< Its changes and replies, while it is not running.
    std::optional<uint64_t> held_trusted_ms;
    bool serves_client = false;
  };
  struct Slot {
    uint32_t number = 0;
    ChannelInbox inbox = {};
    std::unique_ptr<Job> job = {};  ///< Set while one is open.
    bool has_tick = false, is_seized = false;
    uint64_t ran_in_turn = 0;
    size_t left_messages = 0;       ///< By the last turn.
    uint64_t waits_since_turn = 0;  ///< For its next place at the head of the rotation.

    bool has_client() const { return inbox.has_request() || (job && job->serves_client); }
  };
  using Rotation = std::list<Slot>;
  enum class Scope : uint8_t { everything, requests };

  Slot& slot_of(const Channel& channel);
  void rotate();
  void serve_clients();
  /// Continues the slot's open job, or begins one.
  void advance(Slot& slot, Scope scope, const std::optional<Share>& limit);
  void work(Slot& slot, Scope scope);
  void run_task(const ChannelInbox::Task& task);
  void drop_idle(Rotation::iterator slot);

  World& world_;
  Channels& channels_;
  Rotation rotation_;  ///< The channels that have work. The first has waited longest.
  std::map<uint32_t, Rotation::iterator> slots_;
  const Slot* running_ = nullptr;
  std::set<uint32_t> ended_;    ///< In this turn.
  std::unique_ptr<Job> spare_;  ///< Most jobs never pause, and share one stack.
  size_t open_jobs_ = 0, queued_bytes_ = 0;
  std::deque<std::function<void()>> awaiting_room_;
  uint64_t turn_ = 1;
};

}  // namespace ptwop::engine
