// Pending `channel.changes` requests, each waiting for a channel to change. A write costs nothing
// for the requests that wait on other prefixes.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "engine/services/channels.h"

namespace ptwop::engine {

class Watchers {
 public:
  explicit Watchers(Channels& channels) : channels_(channels) {}

  /// The maximum number of waiting requests.
  static constexpr size_t kWatchersMax = 4096;

  bool full();
  /// Adds a request. It completes when a key that starts with `prefix` has changed after `since`,
  /// when the state is replaced, when followers are reset, at the monotonic time `until_ms`, or
  /// once `left` returns true. It also completes before compaction can drop nodes that did not
  /// concern it, so that the caller can move its cursor past them.
  void add(const Channel& channel, WatchStart since, std::string prefix, uint64_t until_ms,
           Done<WatchView> done, std::function<bool()> left);
  /// Completes the requests that are ready. Call it once the turn's changes are durable.
  void check(const std::set<uint32_t>& changed, uint64_t now_ms);
  /// Removes the requests whose channel no longer exists. The caller must fail the returned
  /// callbacks.
  std::vector<Done<WatchView>> take_lost();
  uint64_t due_ms() const { return due_ms_; }

 private:
  struct Watcher {
    WatchStart since;
    std::string prefix;
    uint64_t until_ms = 0;
    uint64_t traceless_ms = 0;  ///< From the ChannelView, when the request was added.
    Done<WatchView> done;
    std::function<bool()> left;  ///< Returns true once the client has stopped waiting. May be null.
    bool may_skip = false;       ///< No earlier check has had a change for it.

    bool has_left() const { return left && left(); }
  };

  /// The keys that changed lately. A client that returns to wait has missed some checks. Without
  /// these it would have to read their nodes, and miss more meanwhile.
  class RecentKeys {
   public:
    /// Forgets all changes up to this check.
    void restart(uint64_t check);
    void add(std::set<std::string> keys, uint64_t check);
    bool may_have_changed(const std::string& prefix, uint64_t since_check) const;

   private:
    std::map<std::string, uint64_t> checks_;  ///< The last one in which each key changed.
    uint64_t start_ = 0;
    size_t bytes_ = 0;
  };

  struct OfChannel {
    std::vector<Watcher> added;                                ///< Not checked yet.
    std::multimap<std::string, Watcher, std::less<>> waiting;  ///< By prefix.
    RecentKeys recent;
    uint64_t nodes = 0, traceless_ms = 0;  ///< From the ChannelView, at the last check.
    uint64_t grown_check = 0;              ///< The last check at which `nodes` changed.
    uint64_t due_ms = UINT64_MAX;          ///< No waiting request times out before this.
    uint64_t wake_all_ms = UINT64_MAX;     ///< Compaction may soon drop skipped nodes.
    uint64_t used_ms = 0;                  ///< When it last had a request.

    void take_matching(std::string_view key, std::vector<Watcher>& to);
    /// Takes those that have timed out or left, or else all.
    void take_ended(bool all, uint64_t now_ms, std::vector<Watcher>& to);
  };

  void check_channel(uint32_t number, bool sweeps, uint64_t now_ms);
  static void check_added(OfChannel& own, const Channel& channel, uint64_t now_ms,
                          std::vector<Watcher>& ready);

  Channels& channels_;
  std::map<uint32_t, OfChannel> by_channel_;
  std::set<uint32_t> added_;  ///< Channels with a request that has not been checked yet.
  uint64_t checks_ = 0;
  uint64_t due_ms_ = UINT64_MAX;  ///< No request ends before this time.
  /// From this time on, the next check visits all requests of all channels.
  uint64_t sweep_at_ms_ = 0;
  size_t count_ = 0;
};

}  // namespace ptwop::engine
