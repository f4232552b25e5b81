// Manages ephemeral documents (types::EphemeralRules), which exist only while they have an owner. A
// local one is released when its client connection closes. Another daemon's is released when that
// daemon stops responding. After a restart, clients get a few seconds to reconnect.
#pragma once
#include <map>
#include <set>

#include "engine/channel/writer.h"

namespace ptwop::engine {

class Ephemerals : ChannelPart {
 public:
  Ephemerals(ChannelCore& core, const Applier& applier, Writer& writer);

  void tick();
  uint64_t due_ms() const { return check_at_ms_; }
  /// Schedules a check, because ownership may have changed.
  void check_soon();
  /// Records that a node of `list` arrived by any route, which shows that its writer is alive.
  void on_grown(const ListRecord& list);
  /// Checks immediately. Call it when a client connection has closed.
  void check_now() {
    check_at_ms_ = 0;
    tick();
  }
  /// Like check_now(), but does not wait for clients to reconnect after a restart.
  void release_unowned() {
    reclaim_until_ms_ = 0;
    check_now();
  }

 private:
  using Places = std::set<std::string, std::less<>>;
  std::optional<std::vector<std::string>> free(uint64_t now);
  void drop_closed_owners(uint64_t now);
  void hold_again(const std::vector<std::string>& lost);
  void listen(uint64_t now);
  bool is_gone(const list::PublicKey& holder, uint64_t now);
  void write(std::vector<Bytes> ops);

  const Applier& applier_;
  Writer& writer_;
  EphemeralOwners& owners_ = writer_.ephemeral_owners();
  const types::EphemeralRules* rules_ = nullptr;
  bool any_ = false;      ///< Whether the last check found any ephemeral document.
  uint64_t check_at_ms_;  ///< Monotonic time of the next check.
  uint64_t checked_wall_ms_ = 0;
  /// Monotonic time until which clients may reclaim the documents that they owned before the daemon
  /// restarted. Unset until the first check.
  std::optional<uint64_t> reclaim_until_ms_;
  /// The documents that have had an owner in that period. They are released as usual.
  Places reclaimed_;
  /// Monotonic time since which this daemon has been receiving the channel's messages without a
  /// gap. Unset while it is not receiving them.
  std::optional<uint64_t> listening_since_ms_;
  struct Moment {
    uint64_t now_ms = 0, wall_ms = 0;
  };
  /// When each writer's latest node arrived, and the date of its newest one.
  std::map<list::PublicKey, Moment> grown_;
  /// When each owner was declared dead. If it writes afterwards, other peers can still reach it.
  /// Then it is not declared dead again until this daemon has heard from it directly.
  std::map<list::PublicKey, Moment> dead_;
};

}  // namespace ptwop::engine
