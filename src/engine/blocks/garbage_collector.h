// Removes blocks from Kubo that this daemon no longer references: superseded roots, packs and pin
// blocks, and blocks that were in flight when the process ended. Kubo would otherwise keep them
// until its own garbage collection is run. Removal is delayed by an hour, because a joining replica
// may still be reading them, and skips blocks that others have pinned. Each block is recorded in
// the store before it can reach Kubo, so a crash leaks none.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "engine/turn/world.h"

namespace ptwop::engine {

class GarbageCollector {
 public:
  explicit GarbageCollector(World& world) : world_(world) {}
  Result<void> open();

  // Call `add` and `keep` before the turn's commit.
  /// Schedules the removal of an unreferenced block that is in Kubo or is about to be stored there.
  void add(const ipld::Cid& cid);
  /// Cancels the scheduled removal of a block that is now referenced.
  void keep(const ipld::Cid& cid);

  /// True while Kubo is removing this block. It must not be stored again until that has finished.
  bool leaving(const ipld::Cid& cid) const { return removing_.contains(cid); }
  /// Call after the commit. Asks Kubo to remove one batch of the blocks that are due.
  void send();
  /// Monotonic time at which `send` next has work.
  uint64_t due_ms() const;
  /// Handles Kubo's response. `gone` lists the requested blocks that Kubo no longer holds.
  void on_removed(const std::vector<ipld::Cid>& gone);
  void on_offline();
  size_t count() const { return waiting_.size() + removing_.size(); }

 private:
  struct Item {
    uint64_t due_ms = 0;  ///< Monotonic time.
    unsigned refused = 0;
  };
  void wait_for(const ipld::Cid& cid, Item item);
  /// Takes a copy, because the argument may be the element that it erases.
  void forget(ipld::Cid cid);

  World& world_;
  std::map<ipld::Cid, Item> waiting_;
  std::set<std::pair<uint64_t, ipld::Cid>> due_;
  std::map<ipld::Cid, Item> removing_;
  uint64_t sent_ms_ = 0;
  uint64_t next_ms_ = 0;  ///< Earliest monotonic time for the next request.
  /// Blocks per request: as many as Kubo removed per second in the last one.
  size_t batch_size_ = 1;
};

}  // namespace ptwop::engine
