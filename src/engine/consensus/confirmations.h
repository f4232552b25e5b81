// Finds out whether another replica has a position of one of the channel's Raft logs, for
// `channel.wait` with `peer`. Raft itself tells a leader what its followers have, and a follower
// that its leader has every committed entry. Any other replica is asked with a notice (notice.h).
#pragma once
#include <map>
#include <vector>

#include "engine/consensus/notice.h"
#include "engine/consensus/partitions.h"

namespace ptwop::engine {

class Confirmations : ChannelPart {
 public:
  Confirmations(ChannelCore& core, Group& main, Partitions& partitions)
      : ChannelPart(core), main_(main), partitions_(partitions) {}

  /// See Channel::peer_has. This replica must have reached `at`.
  bool peer_has(std::string_view peer, const list::At& at) const;
  /// Asks `peer` (a did:key, or "any") to confirm `at` once it has reached it.
  void ask(std::string_view peer, const list::At& at);
  /// Handles a query or a confirmation.
  void on_notice(const list::PublicKey& from, const Notice& notice);
  /// Call once the commit is durable. Confirms the queried positions that are now reached.
  void publish();
  /// Wakes the group that must advance for this replica to reach `at`. A quiesced replica may have
  /// been forgotten by the leader, and would not notice.
  void catch_up(const list::At& at);

 private:
  struct Query {
    list::PublicKey from;
    list::At at;
    uint64_t until_ms = 0;
  };

  bool stores(const list::ListId& log) const {
    return log == main_.applied().list || partitions_.name_of(log);
  }
  /// True if this replica has `at` in its own copy of the log.
  bool has(const list::At& at) const;
  void send(Notice::Kind kind, const list::PublicKey& to, const list::At& at);

  Group& main_;
  Partitions& partitions_;
  std::vector<Query> queries_;  ///< Received, and not reached yet.
  /// The highest index that each peer has confirmed, by log.
  std::map<std::pair<list::ListId, list::PublicKey>, uint64_t> confirmed_;
};

}  // namespace ptwop::engine
