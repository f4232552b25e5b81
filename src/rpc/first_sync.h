// Makes requests wait for a channel's first sync, so that data that has not arrived is never
// reported as absent. The schema's `x-first-sync` says which methods may wait. See README.md.
#pragma once
#include <list>
#include <map>

#include "rpc/request.h"

namespace ptwop::rpc {

/// Whether the channel's first sync, or an import that takes its place, has not ended. Call it
/// before the data is read. Thread-safe.
bool lacks_first_sync(const Backend& backend, const engine::ChannelView& channel);

/// A method fails with this error to wait. It then runs again from its start, so it must not have
/// had any effect. The client gets the error only if the wait times out.
Error first_sync_pending(const engine::ChannelView& channel);

/// The requests that wait. Lives on the loop's thread. Each still counts as in progress for its
/// connection, so the limits on those bound the queue.
class FirstSyncQueue : public std::enable_shared_from_this<FirstSyncQueue> {
 public:
  FirstSyncQueue(Backend& backend, const Stats& stats, std::shared_ptr<Mailbox> mailbox)
      : backend_(backend), stats_(stats), mailbox_(std::move(mailbox)) {}

  /// Takes a write that has not run, if an earlier one of its caller to that channel still waits.
  bool keep_in_order(Request& request) { return !lanes_.empty() && follow(request); }
  /// Takes a request whose method has returned `error`, if that error means to wait.
  bool hold(Request& request, const Error& error);
  /// Returns the function that does the same if the request fails later, on any thread.
  Later::Interceptor interceptor(const Request& request);

 private:
  struct Entry {
    std::shared_ptr<const SavedCall> call;
    Later later;
    engine::ChannelRef awaited;  ///< Null if it only waits for its turn.
    bool started = false;        ///< A read that runs again, and has no response yet.
  };
  /// One caller's reads, or its writes, for one channel.
  struct LaneKey {
    const void* caller;
    uint32_t channel;
    bool writes;
    auto operator<=>(const LaneKey&) const = default;
  };
  using Lane = std::list<Entry>;

  std::shared_ptr<const SavedCall> save(const Request& request) const;
  bool follow(Request& request);
  void add(Request& request, engine::ChannelRef awaited);
  void add(Entry entry);
  void hurry(const engine::ChannelRef& channel);
  void schedule_tick();
  void tick();
  void advance(const LaneKey& key, Lane& lane);
  void run_again(Entry& entry);
  engine::ChannelRef channel_at(const std::string& address) const;

  Backend& backend_;
  const Stats& stats_;
  const std::shared_ptr<Mailbox> mailbox_;
  std::map<LaneKey, Lane> lanes_;
  std::map<uint32_t, uint64_t> hurried_until_ms_;  ///< By channel.
  bool tick_scheduled_ = false;
};

}  // namespace ptwop::rpc
