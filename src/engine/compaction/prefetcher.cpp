#include "engine/compaction/prefetcher.h"

#include <algorithm>

#include "engine/channel/stamps.h"

namespace ptwop::engine {
namespace {

constexpr size_t kPrefetchBytes = 64 << 10;

/// What every replica reads in the same way, and what only this one's engine may judge: nothing.
Applier::Opened open_plain(const list::Node& node, const types::CrdtType& type,
                           const Epochs& epochs) {
  auto ops = open_operations(node, epochs);
  const auto is_plain = [&](const Bytes& op) { return is_sound(type, op, node.list.incarnation); };
  if (!ops || access::is_again(*ops) || !std::ranges::all_of(*ops, is_plain)) return {};
  const size_t count = ops->size();
  return {node.cid, std::move(*ops), count};
}

}  // namespace

void Prefetcher::Batch::make_ready(std::mutex& reading) {
  const std::lock_guard lock(reading);
  if (!ready) fill(*this);
  ready = true;
}

std::shared_ptr<Prefetcher::Batch> Prefetcher::read(const list::ListId& list, uint64_t first) {
  auto batch = std::make_shared<Batch>();
  batch->list = list;
  batch->first = first;
  if (!epochs_ || epochs_->size() != membership_->epochs().size())
    epochs_ = std::make_shared<const Epochs>(membership_->epochs());
  const bool back = order_ == Order::newest_first;
  const Bytes from = node_key(core_.number, list, back ? 1 : first);
  const Bytes until = node_key(core_.number, list, back ? first + 1 : UINT64_MAX);
  batch->fill = [back, from, until, epochs = epochs_, &store = world_.ports.store,
                 is_public = membership_->manifest().is_public, type = core_.type(),
                 weigh = weigh_](Batch& out) {
    const auto now = store.as_now();
    std::vector<Bytes> blocks;
    size_t bytes = 0;
    (void)now->scan(Table::nodes, from, until, back, [&](BytesView, BytesView block) {
      bytes += blocks.emplace_back(block).size();
      return bytes < kPrefetchBytes;
    });
    uint64_t next = out.first;
    for (const Bytes& block : blocks) {
      auto node = list::decode(block);
      if (!node || node->number != next) break;
      back ? --next : ++next;
      const bool known = type && static_cast<bool>(node->epoch) != is_public;
      auto opened = known ? open_plain(*node, *type, *epochs) : Applier::Opened{};
      out.nodes.push_back({std::move(*node), std::move(opened), {}});
    }
    if (weigh) weigh(now, out.nodes);
  };
  world_.ports.aside([batch, reading = reading_] { batch->make_ready(*reading); });
  return batch;
}

Result<std::span<Prefetcher::Read>> Prefetcher::from(const list::ListId& list, uint64_t number) {
  if (!now_ || now_->list != list || place(*now_, number) >= now_->nodes.size()) {
    if (!next_ || next_->list != list || next_->first != number) next_ = read(list, number);
    if (pace_.is_urgent()) next_->make_ready(*reading_);
    if (!next_->ready) return std::span<Read>();
    now_ = std::exchange(next_, nullptr);
    if (now_->nodes.empty()) {  // it came in this turn, or is damaged
      PTWOP_TRY(list::Node node, lists_.node(list, number));
      now_->nodes.push_back({std::move(node), {}, {}});
    }
    const uint64_t count = now_->nodes.size();
    const bool back = order_ == Order::newest_first;
    if (back ? number > count : number + count <= lists_.find(list)->record.held.number)
      next_ = read(list, back ? number - count : number + count);
  }
  return std::span(now_->nodes).subspan(place(*now_, number));
}

}  // namespace ptwop::engine
