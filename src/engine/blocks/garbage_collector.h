// Blocks in Kubo that nothing of ours links any more: roots, packs and pins that newer ones took
// the place of, and what was on its way when the process ended. Kubo keeps each for ever unless it
// is told to collect its garbage, so they are removed: an hour later, since whoever joins may be
// reading them, and not what somebody else holds. Each is noted in the store before it may be in
// Kubo, so that none is left behind.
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

  // Before the commit of a turn:
  /// Kubo has this block or is about to, and nothing that stays links it (any more).
  void add(const ipld::Cid& cid);
  /// It is linked (again).
  void keep(const ipld::Cid& cid);

  /// Kubo is removing it, so it must not be put at this moment.
  bool leaving(const ipld::Cid& cid) const { return leaving_.contains(cid); }
  /// After the commit: has Kubo remove what is due, a few at a time.
  void send();
  /// When `send` has something to do (mono).
  uint64_t due_ms() const;
  /// Those that Kubo has no more, of the ones that it was to remove.
  void on_removed(const std::vector<ipld::Cid>& gone);
  void on_offline();
  size_t count() const { return waiting_.size() + leaving_.size(); }

 private:
  struct Item {
    uint64_t due_ms = 0;  ///< mono
    unsigned refused = 0;
  };
  void wait_for(const ipld::Cid& cid, Item item);
  void forget(const ipld::Cid& cid);

  World& world_;
  std::map<ipld::Cid, Item> waiting_;
  std::set<std::pair<uint64_t, ipld::Cid>> due_;
  std::map<ipld::Cid, Item> leaving_;
  uint64_t sent_ms_ = 0;
  uint64_t next_ms_ = 0;  ///< Not before (mono).
  size_t at_once_ = 1;    ///< Blocks in a call: as many as Kubo removed in a second last time.
};

}  // namespace ptwop::engine
