#include "engine/blocks/garbage_collector.h"

#include <algorithm>

#include "base/mutant.h"
#include "engine/common/records.h"

namespace ptwop::engine {
namespace {

/// Grace period for peers that may still be reading a superseded block. Also the base of the retry
/// backoff.
constexpr uint64_t kRemoveAfterMs = 3'600'000;
/// Blocks beyond this limit are left to Kubo's own garbage collection.
constexpr size_t kWaitingMax = 16'384;
constexpr size_t kBatchMax = 64;
/// Removal attempts per block. The last is about 2.5 days after it was superseded.
constexpr unsigned kAttemptsMax = 6;
/// To remove a block, Kubo scans everything that is pinned and blocks adds and pins meanwhile. That
/// takes seconds in a large repository, so removals are limited to a small share of the time.
constexpr uint64_t kBusyMs = 1'000, kPauseTimes = 100, kPauseMsMin = 10'000;

// Row format: "x" + CID → wall-clock time at which the block was queued (8 bytes).
Bytes replaced_key(const ipld::Cid& cid) { return meta_key(Meta::unlinked_block, cid.bytes()); }

}  // namespace

Result<void> GarbageCollector::open() {
  waiting_.clear();
  due_.clear();
  const uint64_t wall = world_.trusted_ms(), now = world_.now_ms();
  return scan_meta(world_.ports.store, Meta::unlinked_block, [&](BytesView key, BytesView value) {
    const auto cid = ipld::Cid::from_bytes(key.substr(1));
    if (!cid || value.size() != 8 || removing_.contains(*cid)) return true;
    // If the wall clock was set back, the block's age is unknown and its grace period restarts.
    const uint64_t noted = read_be64(value);
    const uint64_t age = wall > noted ? std::min(wall - noted, kRemoveAfterMs) : 0;
    wait_for(*cid, {.due_ms = now + kRemoveAfterMs - age});
    return true;
  });
}

void GarbageCollector::wait_for(const ipld::Cid& cid, Item item) {
  if (const auto it = waiting_.find(cid); it != waiting_.end())
    due_.erase({it->second.due_ms, cid});
  waiting_[cid] = item;
  due_.emplace(item.due_ms, cid);
}

void GarbageCollector::forget(ipld::Cid cid) {
  if (const auto item = waiting_.extract(cid)) due_.erase({item.mapped().due_ms, cid});
  world_.turn.txn.erase(Table::meta, replaced_key(cid));
}

void GarbageCollector::add(const ipld::Cid& cid) {
  if (!cid || removing_.contains(cid)) return;
  if (waiting_.size() >= kWaitingMax && !waiting_.contains(cid)) forget(due_.begin()->second);
  wait_for(cid, {.due_ms = world_.now_ms() + kRemoveAfterMs});
  world_.turn.txn.put(Table::meta, replaced_key(cid), be64(world_.trusted_clock.latest_ms()));
}

void GarbageCollector::keep(const ipld::Cid& cid) {
  if (waiting_.contains(cid) && !PTWOP_MUTANT(removes_what_is_linked)) forget(cid);
}

uint64_t GarbageCollector::due_ms() const {
  if (!world_.kubo.connected || !removing_.empty() || due_.empty()) return UINT64_MAX;
  return std::max(due_.begin()->first, next_ms_);
}

void GarbageCollector::send() {
  const uint64_t now = world_.now_ms();
  if (due_ms() > now) return;
  std::vector<ipld::Cid> cids;
  while (cids.size() < batch_size_ && !due_.empty() && due_.begin()->first <= now) {
    const ipld::Cid cid = due_.begin()->second;
    due_.erase(due_.begin());
    removing_.insert(waiting_.extract(cid));
    cids.push_back(cid);
  }
  sent_ms_ = now;
  world_.ports.blocks.remove(std::move(cids));
}

void GarbageCollector::on_removed(const std::vector<ipld::Cid>& gone) {
  if (removing_.empty()) return;  // Kubo disconnected while the request was in flight.
  const uint64_t now = world_.now_ms(), took = now - sent_ms_;
  next_ms_ = now + std::max(kPauseMsMin, took * kPauseTimes);
  const uint64_t each = std::max<uint64_t>(1, took / removing_.size());
  batch_size_ = std::clamp<size_t>(kBusyMs / each, 1, kBatchMax);
  for (const ipld::Cid& cid : gone)
    if (removing_.erase(cid) > 0) forget(cid);
  // The remaining blocks are still pinned, for example by another daemon that shares this Kubo and
  // has not superseded them yet. Retry with backoff.
  for (auto& [cid, item] : std::exchange(removing_, {})) {
    if (++item.refused >= kAttemptsMax) {
      forget(cid);
      continue;
    }
    item.due_ms = now + (kRemoveAfterMs << item.refused);
    wait_for(cid, item);
  }
}

void GarbageCollector::on_offline() {
  for (auto& [cid, item] : std::exchange(removing_, {})) wait_for(cid, item);
}

}  // namespace ptwop::engine
