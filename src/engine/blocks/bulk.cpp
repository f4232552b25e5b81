#include "engine/blocks/bulk.h"

#include <algorithm>

#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr size_t kAllJobsMax = 64;      ///< Of all channels…
constexpr size_t kJobsMax = 16;         ///< …in one of them…
constexpr size_t kPeerJobsMax = 8;      ///< …of them by the roots of one peer.
constexpr size_t kBlocksMax = 24;       ///< Asked for or here, of all channels: at most 1 MiB each.
constexpr size_t kWindow = 12;          ///< …of one job.
constexpr size_t kSlotsMax = 16 << 10;  ///< A large pack may have 12,800 links.
constexpr unsigned kSlotDepthMax = list::kLevelsMax + 1;
constexpr unsigned kTriesMax = 3;
constexpr uint64_t kFlowMs = 50;
constexpr uint64_t kStalledMs = 12'000;
constexpr uint64_t kGrantMs = 250, kGrantMsMax = 10'000;
constexpr uint64_t kAgainMs = 2'000;
constexpr unsigned kAgainMax = 7;
constexpr size_t kFailedMax = 1024;

}  // namespace

void Bulk::offer(std::vector<Bytes> roots) {
  for (Bytes& root : roots) {
    const ipld::Cid cid = ipld::Cid::of(root);
    offered_[cid] = std::move(root);
  }
}

bool Bulk::fetch(const list::ListId& list, const list::PublicKey& peer, const ipld::Cid& root,
                 uint64_t number) {
  if (const auto job = jobs_.find(list); job != jobs_.end()) {
    const uint64_t moved_ms = std::max(job->second.moved_ms, totals_.progress_ms);
    if (world_.now_ms() - moved_ms < kStalledMs || PTWOP_MUTANT(bulk_for_ever)) return true;
    if (job->second.peer == peer || is_penalised(list, peer)) return false;
    end(job, true);
  }
  // Never more than what is left for others: many channels do not wait for a few.
  const size_t left = kAllJobsMax - std::min(kAllJobsMax, totals_.jobs);
  if (jobs_.size() >= std::min(kJobsMax, left) || is_penalised(list, peer)) return false;
  const auto is_peers = [&](const auto& job) { return job.second.peer == peer; };
  if (static_cast<size_t>(std::ranges::count_if(jobs_, is_peers)) >= kPeerJobsMax) return false;
  Job& job = jobs_[list] = {.peer = peer, .number = number, .moved_ms = world_.now_ms()};
  ++totals_.jobs;
  Slot& slot = job.slots.emplace_back(Slot{Kind::root, 1, number, root});
  if (auto here = offered_.extract(root)) {
    slot.here = true;
    slot.block = std::move(here.mapped());
    ++totals_.blocks;
  }
  ask(list, job);
  return true;
}

void Bulk::ask(const list::ListId& list, Job& job) {
  for (size_t i = 0; i < std::min(job.slots.size(), kWindow); ++i) {
    Slot& slot = job.slots[i];
    if (slot.asked || slot.here) continue;
    if (i > 0 && totals_.blocks >= kBlocksMax) return;
    slot.asked = true;
    ++totals_.blocks;
    if (!asked_.contains(slot.cid)) world_.ports.blocks.get(slot.cid);
    asked_.emplace(slot.cid, list);
  }
}

void Bulk::drop_slot(Slot& slot) {
  if (PTWOP_MUTANT(budget_not_given_back)) return;
  if (slot.asked || (slot.here && slot.kind != Kind::items)) --totals_.blocks;
}

void Bulk::end(Jobs::iterator job, bool failed) {
  for (Slot& slot : job->second.slots) drop_slot(slot);
  std::erase_if(asked_, [&](const auto& item) { return item.second == job->first; });
  if (const std::pair key{job->first, job->second.peer}; !failed) {
    failed_.erase(key);
  } else {
    if (failed_.size() >= kFailedMax && !failed_.contains(key))
      failed_.erase(std::ranges::min_element(failed_, {},
                                             [](const auto& one) { return one.second.until_ms; }));
    Failed& f = failed_[key];
    f.until_ms = world_.now_ms() + (kAgainMs << std::min(f.times++, kAgainMax));
  }
  jobs_.erase(job);
  --totals_.jobs;
}

void Bulk::on_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  const auto [from, to] = asked_.equal_range(cid);
  std::set<list::ListId> lists;
  for (auto it = from; it != to; ++it) lists.insert(it->second);
  asked_.erase(from, to);
  for (const list::ListId& list : lists) {
    const auto job = jobs_.find(list);
    if (job == jobs_.end()) continue;
    bool failed = false;
    for (Slot& slot : job->second.slots) {
      if (slot.cid != cid || !slot.asked) continue;
      slot.asked = false;
      if (block) {
        slot.here = true;
        slot.block = *block;
        job->second.moved_ms = world_.now_ms();
      } else {
        --totals_.blocks;
        failed |= ++slot.tries >= kTriesMax && !PTWOP_MUTANT(bulk_for_ever);
      }
    }
    if (failed)
      end(job, true);
    else if (!block)
      ask(list, job->second);
  }
}

uint64_t Bulk::due_ms() const {
  uint64_t at = UINT64_MAX;
  for (const auto& [list, job] : jobs_)
    if (!job.slots.empty() && job.slots.front().here)
      at = std::min(at, std::max(job.waits_until_ms, world_.now_ms()));
  return at;
}

bool Bulk::flows() const {
  return std::ranges::any_of(jobs_, [&](const auto& item) {
    const Job& job = item.second;
    const Slot& front = job.slots.front();
    return front.kind != Kind::root && (front.here || world_.now_ms() < job.moved_ms + kFlowMs);
  });
}

void Bulk::advance(const access::Membership& membership, bool is_behind) {
  const Share share = world_.budget.share();
  if (world_.budget.is_spent(share)) return;
  for (auto it = jobs_.begin(); it != jobs_.end();) {
    const auto job = it++;
    if (is_behind && lists_.unapplied().contains(job->first)) continue;
    if (!step(job->first, job->second, membership, share))
      end(job, true);
    else if (job->second.slots.empty() || held(job->first) >= job->second.number)
      end(job, held(job->first) < job->second.number);
    else
      ask(job->first, job->second);
  }
}

// Opens the first blocks and takes their nodes in. Each fetch gets one run of nodes even if the
// share is spent, because it would otherwise seem to have stalled.
bool Bulk::step(const list::ListId& list, Job& job, const access::Membership& membership,
                const Share& share) {
  while (!job.slots.empty() && job.slots.front().here && world_.now_ms() >= job.waits_until_ms) {
    const bool items = job.slots.front().kind == Kind::items;
    if (items ? !take_items(list, job, membership) : !open_front(list, job)) return false;
    if (items && world_.budget.is_spent(share)) break;
  }
  return true;
}

// The block that stands first gives way to what it leads to, as far as that is not here yet.
bool Bulk::open_front(const list::ListId& list, Job& job) {
  Slot front = std::move(job.slots.front());
  drop_slot(front);
  job.slots.pop_front();
  if (front.depth > kSlotDepthMax) return false;
  const uint64_t here = held(list);
  std::vector<Slot> inner;
  const auto add = [&](Kind kind, uint64_t first, uint64_t last, const ipld::Cid& cid) {
    inner.push_back(Slot{kind, first, last, cid, front.depth + 1});
    inner.back().here = kind == Kind::items;
  };
  const auto add_runs = [&](const std::vector<list::Run>& runs) {
    for (const list::Run& run : runs)
      if (run.last.number > here) add(Kind::runs, run.first, run.last.number, run.cid);
  };
  const auto add_items = [&](std::vector<Bytes> items, uint64_t first) {
    for (size_t i = 0; i < items.size(); ++i) {
      const uint64_t number = first + i;
      if (number <= here) continue;
      if (const ipld::Cid cid = list::linked(items[i]); cid) {
        add(Kind::node, number, number, cid);
      } else {
        if (inner.empty() || inner.back().kind != Kind::items) add(Kind::items, number, number, {});
        inner.back().last = number;
        inner.back().items.push_back(std::move(items[i]));
      }
    }
  };
  switch (front.kind) {
    case Kind::root: {
      auto root = list::decode_root(front.block);
      if (!root || root->position.number != front.last) return false;
      if ((root->channel != channel_ || root->list != list) && !PTWOP_MUTANT(bulk_of_any_list))
        return false;
      for (size_t level = root->levels.size(); level-- > 0;) add_runs(root->levels[level]);
      const uint64_t first = root->position.number - root->tail.size() + 1;
      add_items(std::move(root->tail), first);
      break;
    }
    case Kind::runs: {
      if (ipld::CborReader(front.block).peek() == ipld::CborKind::map) {
        const auto runs = list::decode_index(front.block);
        if (!runs || runs->front().first != front.first || runs->back().last.number != front.last)
          return false;
        add_runs(*runs);
        break;
      }
      auto items = list::decode_pack(front.block);
      if (!items || items->size() != front.last - front.first + 1) return false;
      add_items(std::move(*items), front.first);
      break;
    }
    case Kind::node:
      add(Kind::items, front.first, front.last, {});
      inner.back().items.push_back(std::move(front.block));
      break;
    case Kind::items:
      return false;
  }
  if (job.slots.size() + inner.size() > kSlotsMax) return false;
  job.slots.insert(job.slots.begin(), std::make_move_iterator(inner.begin()),
                   std::make_move_iterator(inner.end()));
  return true;
}

bool Bulk::take_items(const list::ListId& list, Job& job, const access::Membership& membership) {
  Slot& slot = job.slots.front();
  std::vector<Arrived> run;
  for (size_t i = 0; i < slot.items.size(); ++i) {
    world_.budget.spend_bytes(slot.items[i].size());
    if (!world_.budget.step()) return false;
    auto node = list::decode(slot.items[i]);
    if (!node || node->number != slot.first + i) return false;
    if ((node->channel != channel_ || node->id != list) && !PTWOP_MUTANT(bulk_of_any_list))
      return false;
    if (lists_.awaits_grant(*node, membership)) {
      job.waits_until_ms = world_.now_ms() + kGrantMs;
      return world_.now_ms() - job.moved_ms < kGrantMsMax;
    }
    run.push_back({std::move(*node), std::move(slot.items[i]), PTWOP_MUTANT(bulk_unsigned)});
  }
  const uint64_t last = slot.last;
  job.slots.pop_front();
  job.moved_ms = world_.now_ms();
  world_.stats.nodes_fetched += run.size();
  lists_.offer_run(list, std::move(run), membership);
  return held(list) >= last;
}

}  // namespace ptwop::engine
