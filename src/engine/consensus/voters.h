// Who decides in a channel of one order (group.h): what admins asked for and is not done yet, and
// what this daemon knows of each who votes.
#pragma once
#include <functional>
#include <map>
#include <vector>

#include "engine/consensus/proposals.h"
#include "raft/core.h"

namespace ptwop::engine {

class Voters : GroupPart {
 public:
  Voters(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// Whoever waits is answered.
  ~Voters();
  bool idle() const { return changes_.empty(); }

  /// `id` is to vote, or no longer.
  void change(raft::Core& order, const list::PublicKey& id, bool add, uint64_t timeout_ms,
              Done<std::string> done);
  /// To the leader.
  void send_to_leader(raft::Core& order, uint64_t group_ms, Outgoing& out);
  /// From somebody who is an admin, or not.
  void on_message(raft::Core& order, uint64_t group_ms, const list::PublicKey& from,
                  BytesView message);
  /// `why` nothing can be written now, if so.
  void answer(const raft::Core& order, const list::At& applied,
              const std::function<std::string()>& why);
  /// A leader's: who has no role any more votes no more, and who cannot read leads only until one
  /// who can has caught up.
  void maintain(raft::Core& order, uint64_t group_ms);

  /// A leader's: who has not been heard for a day gives its place to one of these.
  void replace_lost(raft::Core& order, uint64_t group_ms,
                    const std::function<std::vector<list::PublicKey>()>& by);

  void heard(const list::PublicKey& id) { core_.heard[id] = world_.wall_ms(); }
  std::vector<GroupStatus::Voter> status(const raft::Core& order) const;

 private:
  struct Change {
    list::PublicKey id;
    bool add = false;
    uint64_t told_ms = 0, until_ms = 0;
    Done<std::string> done;
  };

  void take(raft::Core& order, uint64_t group_ms, const list::PublicKey& from,
            const list::PublicKey& id, bool add);
  static void put_out(raft::Core& order, uint64_t group_ms, const list::PublicKey& id);

  std::vector<Change> changes_;
};

}  // namespace ptwop::engine
