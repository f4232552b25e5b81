#include "engine/blocks/garbage_collector.h"

#include <algorithm>

#include "base/mutant.h"
#include "engine/records.h"

namespace ptwop::engine {
namespace {

/// Who is reading a block has that long. Also the first pause before it is tried again.
constexpr uint64_t kRemoveAfterMs = 3'600'000;
constexpr size_t kWaitingMax = 16'384;  ///< What is beyond is left to Kubo's garbage collection.
constexpr size_t kAtOnceMax = 64;
constexpr unsigned kRefusedMax = 6;  ///< Two and a half days after it was replaced.
/// To remove a block Kubo looks through all that is pinned, and lets nobody add or pin meanwhile:
/// with much in it that takes seconds. So it is asked for a bounded part of the time only.
constexpr uint64_t kBusyMs = 1'000, kPauseTimes = 100, kPauseMs = 10'000;

// "x" block → when it was noted (wall, 8 bytes)
Bytes replaced_key(const ipld::Cid& cid) { return "x" + Bytes(cid.bytes()); }

}  // namespace

Result<void> GarbageCollector::open() {
  waiting_.clear();
  due_.clear();
  const uint64_t wall = world_.wall_ms(), now = world_.now_ms();
  return world_.ports.store.scan(Table::meta, "x", "y", false, [&](BytesView key, BytesView value) {
    const auto cid = ipld::Cid::from_bytes(key.substr(1));
    if (!cid || value.size() != 8 || leaving_.contains(*cid)) return true;
    // Where the clock was set back its age is not known: the time begins anew.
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

void GarbageCollector::forget(const ipld::Cid& cid) {
  if (const auto it = waiting_.find(cid); it != waiting_.end()) {
    due_.erase({it->second.due_ms, cid});
    waiting_.erase(it);
  }
  world_.turn.txn.erase(Table::meta, replaced_key(cid));
}

void GarbageCollector::add(const ipld::Cid& cid) {
  if (!cid || leaving_.contains(cid)) return;
  if (waiting_.size() >= kWaitingMax && !waiting_.contains(cid)) forget(due_.begin()->second);
  wait_for(cid, {.due_ms = world_.now_ms() + kRemoveAfterMs});
  Bytes noted;
  append_be64(noted, world_.wall_ms());
  world_.turn.txn.put(Table::meta, replaced_key(cid), std::move(noted));
}

void GarbageCollector::keep(const ipld::Cid& cid) {
  if (waiting_.contains(cid) && !PTWOP_MUTANT(removes_what_is_linked)) forget(cid);
}

uint64_t GarbageCollector::due_ms() const {
  if (!world_.kubo.connected || !leaving_.empty() || due_.empty()) return UINT64_MAX;
  return std::max(due_.begin()->first, next_ms_);
}

void GarbageCollector::send() {
  const uint64_t now = world_.now_ms();
  if (due_ms() > now) return;
  std::vector<ipld::Cid> cids;
  while (cids.size() < at_once_ && !due_.empty() && due_.begin()->first <= now) {
    const ipld::Cid cid = due_.begin()->second;
    due_.erase(due_.begin());
    leaving_.insert(waiting_.extract(cid));
    cids.push_back(cid);
  }
  sent_ms_ = now;
  world_.ports.blocks.remove(std::move(cids));
}

void GarbageCollector::on_removed(const std::vector<ipld::Cid>& gone) {
  if (leaving_.empty()) return;  // Kubo went away meanwhile
  const uint64_t now = world_.now_ms(), took = now - sent_ms_;
  next_ms_ = now + std::max(kPauseMs, took * kPauseTimes);
  const uint64_t each = std::max<uint64_t>(1, took / leaving_.size());
  at_once_ = std::clamp<size_t>(kBusyMs / each, 1, kAtOnceMax);
  for (const ipld::Cid& cid : gone)
    if (leaving_.erase(cid) > 0) forget(cid);
  // The others somebody holds: another daemon beside this Kubo, which may have replaced them later.
  for (auto& [cid, item] : std::exchange(leaving_, {})) {
    if (++item.refused >= kRefusedMax) {
      forget(cid);
      continue;
    }
    item.due_ms = now + (kRemoveAfterMs << item.refused);
    wait_for(cid, item);
  }
}

void GarbageCollector::on_offline() {
  for (auto& [cid, item] : std::exchange(leaving_, {})) wait_for(cid, item);
}

}  // namespace ptwop::engine
