// The leader's queue for a group's write lease, which one daemon holds at a time, in the order of
// the requests. It exists only in memory, and starts empty in each term. The lease is advisory: it
// avoids conflicts (sql/partitions/README.md), and correctness never depends on it.
#pragma once
#include <algorithm>
#include <cassert>
#include <deque>
#include <utility>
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
  void request(const Ticket& ticket, uint64_t until_ms) {
    auto entry = std::ranges::find(entries_, ticket, &Entry::ticket);
    if (entry == entries_.end()) {
      const auto daemon = [](const Entry& one) { return one.ticket.daemon; };
      if (std::ranges::count(entries_, ticket.daemon, daemon) >= kTicketsPerDaemonMax) return;
      entry = entries_.insert(entry, Entry{ticket});
    }
    entry->until_ms = until_ms;
    // The holder learns that others wait, or repeats a release that was lost.
    entry->needs_reply = entries_.front().needs_reply = true;
  }
  void release(const Ticket& ticket) {
    std::erase_if(entries_, [&](const Entry& entry) { return entry.ticket == ticket; });
  }
  /// Makes the daemon's tickets expire by `until_ms`, unless they are renewed.
  void shorten(const list::PublicKey& daemon, uint64_t until_ms) {
    for (Entry& entry : entries_)
      if (entry.ticket.daemon == daemon) entry.until_ms = std::min(entry.until_ms, until_ms);
  }
  /// Drops expired tickets, grants a free lease, and returns the replies that are due.
  std::vector<Reply> advance(uint64_t now_ms, uint64_t last_index) {
    const auto is_expired = [now_ms](const Entry& entry) { return now_ms >= entry.until_ms; };
    if (!empty() && is_expired(entries_.front())) ++generation_;
    std::erase_if(entries_, is_expired);
    if (empty()) return {};
    Entry& holder = entries_.front();
    assert(std::none_of(entries_.begin() + 1, entries_.end(),
                        [](const Entry& one) { return one.is_granted; }));
    if (!std::exchange(holder.is_granted, true)) {
      holder.needs_reply = true;
      index_ = last_index;
    }
    std::vector<Reply> replies;
    for (Entry& entry : entries_)
      if (std::exchange(entry.needs_reply, false))
        replies.push_back({entry.ticket, holder.ticket, index_, generation_, entries_.size() > 1});
    return replies;
  }
  bool empty() const { return entries_.empty(); }

 private:
  /// A daemon uses one ticket at a time, but the releases of earlier ones may have been lost.
  static constexpr ptrdiff_t kTicketsPerDaemonMax = 4;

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
