// The leader's queue for a group's write lease, which one daemon holds at a time, in the order of
// the requests. It exists only in memory, and starts empty in each term. The lease is advisory: it
// avoids conflicts (sql/partitions/README.md), and correctness never depends on it.
#pragma once
#include <deque>
#include <vector>

#include "list/position.h"

namespace ptwop::engine {

class WriteQueue {
 public:
  struct Ticket {
    list::PublicKey daemon;
    uint64_t number = 0;  ///< Chosen by the daemon.
    bool operator==(const Ticket&) const = default;
  };
  struct Reply {
    Ticket to, holder;
    uint64_t index = 0;  ///< The holder must apply the log up to here before it writes.
    uint8_t generation = 0;
    bool others_wait = false;
  };

  explicit WriteQueue(uint8_t generation = 0) : generation_(generation) {}

  /// Queues the ticket, or renews it, until `until_ms`.
  void request(const Ticket& ticket, uint64_t until_ms);
  void release(const Ticket& ticket);
  /// Makes the daemon's tickets expire by `until_ms`, unless they are renewed.
  void shorten(const list::PublicKey& daemon, uint64_t until_ms);
  /// Drops expired tickets, grants a free lease, and returns the replies that are due.
  std::vector<Reply> advance(uint64_t now_ms, uint64_t last_index);
  bool empty() const { return entries_.empty(); }

 private:
  struct Entry {
    Ticket ticket;
    uint64_t until_ms = 0;
    bool is_granted = false, needs_reply = false;
  };

  std::deque<Entry> entries_;  ///< The first is the holder's.
  uint64_t index_ = 0;
  uint8_t generation_;
};

}  // namespace ptwop::engine
