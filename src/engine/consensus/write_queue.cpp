#include "engine/consensus/write_queue.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace ptwop::engine {
namespace {

/// A daemon uses one ticket at a time, but the releases of earlier ones may have been lost.
constexpr ptrdiff_t kTicketsPerDaemonMax = 4;

}  // namespace

void WriteQueue::request(const Ticket& ticket, uint64_t until_ms) {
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

void WriteQueue::release(const Ticket& ticket) {
  std::erase_if(entries_, [&](const Entry& entry) { return entry.ticket == ticket; });
}

void WriteQueue::shorten(const list::PublicKey& daemon, uint64_t until_ms) {
  for (Entry& entry : entries_)
    if (entry.ticket.daemon == daemon) entry.until_ms = std::min(entry.until_ms, until_ms);
}

std::vector<WriteQueue::Reply> WriteQueue::advance(uint64_t now_ms, uint64_t last_index) {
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

}  // namespace ptwop::engine
