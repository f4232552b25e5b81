// What an order (group.h) makes of the state, entry by entry: the same on every replica that reads.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "engine/consensus/proposals.h"
#include "raft/entry.h"
#include "types/consensus_type.h"

namespace ptwop::engine {

class StateMachine : GroupPart {
 public:
  StateMachine(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  const types::ConsensusType& type() const;

  /// Up to there; more may be committed where a key is missing.
  const list::Position& position() const { return at_; }
  uint64_t number() const { return at_.number; }
  void set(const list::Position& at) { at_ = at; }
  /// False: its key is not here yet. Who asked for it here is answered; `alone`: nobody else has
  /// it.
  bool apply(const raft::Entry& entry, Proposals& asked, bool alone);

  /// Of a state that came as a whole: what was said in it is not known.
  void begin_at(const list::Position& at) {
    at_ = at;
    placed_.any = true;
    next_end_ms_ = 0;
  }
  /// Makes it what `from` is. False: that failed, and with it the turn.
  bool copy(const types::StateReader& from);

  /// When the next thing ends, by the group's clock; 0: not known.
  uint64_t next_expiry_ms() const { return next_end_ms_; }
  void find_next_expiry();
  void look_again_at(uint64_t group_ms) { next_end_ms_ = group_ms; }

  /// What was said in this turn about partitions that have an order of their own.
  struct PlacementChanges {
    std::map<std::string, bool> names;  ///< Whether we were told before, and forgot it.
    bool any = false;                   ///< And perhaps about others.
  };
  PlacementChanges take_placement_changes() { return std::exchange(placed_, {}); }
  /// Control nodes of others that came in this turn.
  std::vector<Bytes> take_roles() { return std::exchange(roles_, {}); }
  /// Up to this entry a leader told us again what we forgot.
  void mark_replayed_up_to(uint64_t index) { forgot_to_ = index; }

 private:
  bool apply_node(const raft::Entry& entry, const list::Node& node, const std::vector<Bytes>& ops,
                  Proposals& asked, bool alone);
  void note_end(uint64_t at_ms) { next_end_ms_ = std::min(next_end_ms_, at_ms); }

  list::Position at_;
  uint64_t next_end_ms_ = 0;
  uint64_t forgot_to_ = 0;
  std::vector<Bytes> roles_;
  PlacementChanges placed_;
};

}  // namespace ptwop::engine
