#include "engine/lists/pending_nodes.h"

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr size_t kListBytesMax = 4 << 20;
constexpr size_t kListNodesMax = 2048;
constexpr size_t kBytesMax = 16 << 20;
// Anyone can send nodes of a list that is unknown here, so such lists have tighter limits: few
// lists, a short lifetime, and kUnknownListBytesMax each once the buffer is half full. They are
// buffered at all because a new replica receives nodes before the grants of their writers.
constexpr size_t kUnknownListsMax = 64;
constexpr size_t kUnknownListBytesMax = 128 << 10;
constexpr uint64_t kUnknownKeptMs = 60'000;

}  // namespace

Arrived* PendingNodes::find(const list::ListId& list, uint64_t number) {
  Nodes* const nodes = find(list);
  if (!nodes) return nullptr;
  const auto it = nodes->find(number);
  return it == nodes->end() ? nullptr : &it->second;
}

void PendingNodes::add(Arrived arrived, uint64_t now_ms) {
  List& list = lists_[arrived.node.id];
  if (list.nodes.empty()) list.since_ms = now_ms;
  list.bytes += arrived.block.size();
  bytes_ += arrived.block.size();
  ++count_;
  const uint64_t number = arrived.node.number;
  list.nodes.emplace(number, std::move(arrived));
}

bool PendingNodes::room_for(const Arrived& arrived) {
  const list::ListId& id = arrived.node.id;
  const bool known = is_held_(id);
  if (!known && !lists_.contains(id)) forget_oldest_unknown();
  for (auto it = lists_.find(id); it != lists_.end(); it = lists_.find(id)) {
    const List& list = it->second;
    const size_t bytes = list.bytes + arrived.block.size();
    const bool room = (!known && bytes <= kUnknownListBytesMax) ||
                      (list.nodes.size() < kListNodesMax && bytes <= kListBytesMax &&
                       bytes_ < (known ? kBytesMax : kBytesMax / 2));
    if (room) return true;
    const uint64_t last = list.nodes.rbegin()->first;
    if (last < arrived.node.number) return false;
    drop(id, last);
  }
  return true;
}

void PendingNodes::forget_oldest_unknown() {
  size_t count = 0;
  const list::ListId* oldest = nullptr;
  uint64_t since = UINT64_MAX;
  for (const auto& [id, list] : lists_) {
    if (is_held_(id)) continue;
    ++count;
    if (list.since_ms < since) {
      since = list.since_ms;
      oldest = &id;
    }
  }
  if (count >= kUnknownListsMax && !PTWOP_MUTANT(hoard_unknown)) drop_all(list::ListId(*oldest));
}

std::optional<Arrived> PendingNodes::drop(const list::ListId& list, uint64_t number) {
  const auto it = lists_.find(list);
  if (it == lists_.end()) return {};
  const auto node = it->second.nodes.extract(number);
  if (!node) return {};
  const size_t size = node.mapped().block.size();
  it->second.bytes -= size;
  bytes_ -= size;
  --count_;
  if (it->second.nodes.empty()) lists_.erase(it);
  return std::move(node.mapped());
}

void PendingNodes::drop_all(const list::ListId& list) {
  const auto dropped = lists_.extract(list);
  if (!dropped) return;
  bytes_ -= dropped.mapped().bytes;
  count_ -= dropped.mapped().nodes.size();
}

void PendingNodes::drop_beyond(const list::ListId& list, uint64_t number) {
  for (const Nodes* nodes = find(list); nodes && nodes->rbegin()->first > number;
       nodes = find(list))
    drop(list, nodes->rbegin()->first);
}

std::vector<list::ListId> PendingNodes::refresh(uint64_t now_ms) {
  std::vector<list::ListId> old, rest;
  for (const auto& [id, list] : lists_)
    (!is_held_(id) && now_ms - list.since_ms > kUnknownKeptMs ? old : rest).push_back(id);
  for (const list::ListId& id : old) drop_all(id);
  return rest;
}

}  // namespace ptwop::engine
