#include "engine/channel/fork_recovery.h"

#include <algorithm>

#include "base/log.h"
#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr size_t kRepeatBytesMax = 1 << 20;  // Per turn.
// Strays remembered per list. Any others are fetched again.
constexpr size_t kDoneMax = 4096;
constexpr size_t kStraysMax = 4096;
constexpr uint64_t kSeekMs = 1'000, kSeekMsMax = 60'000;

}  // namespace

void ForkRecovery::note_cut(const list::ListId& id, const ListState& state) {
  const uint64_t cut = state.record.cut;
  if (cut <= state.record.compacted.number ||
      (state.record.name.writer != world_.me.key() && !PTWOP_MUTANT(others_again)))
    return;
  OwnCut& own = own_cuts_.try_emplace(id, OwnCut{cut, cut}).first->second;
  if (!PTWOP_MUTANT(lower_cut_unseen)) own.next = std::min(own.next, cut);
  own.seek_from = std::min(own.seek_from, cut);
  own.known.clear();
}

void ForkRecovery::take(list::Node stray) {
  std::deque<list::Node>& strays = strays_[stray.list.control];
  if (strays.size() < kStraysMax && follows(stray.id))
    // If the queue is full, the node is requested again later.
    strays.push_back(std::move(stray));
}

bool ForkRecovery::may_write(bool control) const {
  const list::PublicKey& me = world_.me.key();
  return control ? membership_->is_admin(me)
                 : membership_->readable() && membership_->may_write(me);
}

bool ForkRecovery::waits() const {
  return !strays_[false].empty() || !strays_[true].empty() ||
         std::any_of(own_cuts_.begin(), own_cuts_.end(), [this](const auto& item) {
           const ListRecord& list = lists_.all().at(item.first).record;
           return item.second.next <= list.held.number && may_write(list.name.control);
         });
}

bool ForkRecovery::repeat(bool control) {
  if (own_cuts_.empty() || PTWOP_MUTANT(never_again)) return false;
  size_t bytes = 0;
  std::vector<access::Repeated> nodes;
  for (auto& [id, cut] : own_cuts_) {
    const ListRecord record = lists_.find(id)->record;
    if (record.name.control != control || !may_write(control)) continue;
    for (; cut.next <= record.held.number && bytes < kRepeatBytesMax; ++cut.next) {
      const auto node = lists_.node(id, cut.next);
      if (!core_.ok_or_break(node)) return false;
      bytes += node->body.size();
      if (!repeat(*node, nodes)) break;
    }
  }
  std::deque<list::Node>& strays = strays_[control];
  for (; !strays.empty() && bytes < kRepeatBytesMax; strays.pop_front()) {
    const list::Node& node = strays.front();
    if (!may_write(control)) continue;
    bytes += node.body.size();
    // A node that cannot be re-appended yet is requested again later: its key may be in a later
    // node.
    if (!repeat(node, nodes)) continue;
    OwnCut& cut = own_cuts_.at(node.id);
    if (cut.done.size() < kDoneMax) cut.done[node.position()] = node.prev ? node.prev.tag() : 0;
    cut.seek_from = std::max(cut.seek_from, node.number + 1);
    cut.seek_after_ms = 0;
  }
  if (nodes.empty() || turn_.broken) return false;
  log::info("engine", "re-appending batches cut off by a fork of this daemon's list",
            {{"channel", core_.view->address}, {"nodes", nodes.size()}, {"control", control}});
  writer_.write_again(nodes);
  return !turn_.broken;
}

// The eraser has checked the nodes that it erased, and compaction ends a fork within its range.
void ForkRecovery::skip_erased() {
  std::erase_if(own_cuts_, [this](const auto& item) {
    const ListRecord& list = lists_.record_or_empty(item.first);
    return list.cut <= list.compacted.number;
  });
  for (std::deque<list::Node>& strays : strays_)
    std::erase_if(strays, [this](const list::Node& node) { return !own_cuts_.contains(node.id); });
}

// Only this daemon's own copies are permanent. A copy made by an admin is lost if that admin is
// revoked.
Result<bool> ForkRecovery::repeated_by_us(const list::At& at) const {
  PTWOP_TRY(const auto writers, again_.writers(at));
  return std::ranges::any_of(writers, [&](const list::At& by) {
    return lists_.record_or_empty(by.list).name.writer == world_.me.key();
  });
}

// Returns false if the node's key is missing, or its timestamp is later than this daemon may write
// now. Nodes that this daemon had settled as an admin are settled again.
bool ForkRecovery::repeat(const list::Node& node, std::vector<access::Repeated>& out) {
  std::vector<access::Repeated> inner;
  const auto ops = applier_.open_ops(node);
  if (!ops) return false;
  if (access::is_again(*ops)) {
    if (auto nodes = applier_.repeated(node, *ops)) inner = std::move(*nodes);
  } else {
    inner.push_back(access::with_block(node));
  }
  const uint64_t stamp = stamps_.next_time(0);
  for (const access::Repeated& one : inner) {
    if (!core_.may_reappend(one.node)) continue;
    const auto known = repeated_by_us(one.node.at());
    if (!core_.ok_or_break(known) || (*known && !PTWOP_MUTANT(again_and_again))) continue;
    if (one.node.time >= stamp && !PTWOP_MUTANT(again_too_early)) return false;
    out.push_back(one);
  }
  return true;
}

Result<Settled> ForkRecovery::settle(const list::ListId& id, uint64_t upto) {
  writer_.close_node();
  const ListState* state = lists_.find(id);
  if (!state || state->record.cut <= state->record.compacted.number || upto < state->record.cut)
    return fail(Code::not_found,
                "this replica has no list with that id that is forked at or before that number");
  const ListRecord record = state->record;
  if (record.name.control || record.name.writer == world_.me.key())
    return fail(
        Code::invalid_params,
        record.name.control
            ? "a control list cannot be settled: repeat the lost grants and revocations by hand"
            : "this daemon's own lists need no settling: batches cut off by a fork are re-appended "
              "automatically");
  std::vector<access::Repeated> branch;
  // Beyond its limit, the nodes of a list may claim an admin's rights that their writer never had.
  const uint64_t last =
      std::min({upto, record.held.number, core_.is_signed() ? record.limit : UINT64_MAX});
  for (uint64_t number = record.cut + (PTWOP_MUTANT(settles_too_little) ? 1 : 0); number <= last;
       ++number) {
    PTWOP_TRY(list::Node node, lists_.node(id, number));
    const auto ops = applier_.open_ops(node);
    if (!ops)
      return fail(Code::no_read_key,
                  "this replica lacks a key needed to read that branch: nothing was settled");
    if (access::is_again(*ops)) {
      auto inner = applier_.repeated(node, *ops);
      for (size_t i = 0; inner && i < inner->size(); ++i) branch.push_back(std::move((*inner)[i]));
    } else {
      branch.push_back(access::with_block(std::move(node)));
    }
  }
  std::erase_if(branch, [&](const auto& one) {
    return one.node.list.writer == world_.me.key() || !signature_ok(one.node);
  });
  if (branch.empty())
    return fail(Code::not_found, "this replica has no batches of that branch after the fork");
  const uint64_t stamp = stamps_.next_time(0);
  for (const access::Repeated& one : branch)
    if (one.node.time >= stamp)
      return fail(
          Code::invalid_params,
          "the branch's timestamps are too far ahead of this machine's clock: try again later");
  const std::vector<list::At> at = writer_.write_again(branch);
  if (turn_.broken) return *turn_.broken;
  return Settled{at.back().token(), record.cut, last};
}

std::optional<list::Position> ForkRecovery::unknown_head(const list::ListId& id,
                                                         const sync::Peer& peer) const {
  const auto theirs = peer.clock.find(id);
  if (theirs == peer.clock.end()) return std::nullopt;
  const list::Position end = theirs->second.at.position;
  if (end.number < lists_.record_or_empty(id).cut || own_cuts_.at(id).known.contains(end))
    return std::nullopt;
  return end;
}

bool ForkRecovery::has_unknown_head(const list::ListId& id) const {
  return !PTWOP_MUTANT(never_seek) &&
         std::ranges::any_of(talk_.replicator().peers(), [&](const auto& peer) {
           return unknown_head(id, peer.second).has_value();
         });
}

uint64_t ForkRecovery::seek_due_ms() const {
  uint64_t due_ms = UINT64_MAX;
  for (const auto& [id, cut] : own_cuts_)
    if (has_unknown_head(id) && may_write(lists_.record_or_empty(id).name.control))
      due_ms = std::min(due_ms, cut.seek_at_ms);
  return due_ms;
}

void ForkRecovery::seek() {
  const uint64_t now = world_.now_ms();
  for (auto& [id, cut] : own_cuts_) {
    if (now < cut.seek_at_ms || !has_unknown_head(id)) continue;
    cut.seek_after_ms = std::clamp(2 * cut.seek_after_ms, kSeekMs, kSeekMsMax);
    cut.seek_at_ms = now + cut.seek_after_ms;
    const ListRecord& record = lists_.find(id)->record;
    for (const auto& [key, peer] : talk_.replicator().peers()) {
      const auto end = unknown_head(id, peer);
      if (!end) continue;
      const auto lacks = lacking(id, record, *end);
      if (lacks && *lacks == 0) cut.known.insert(*end);
      if (!lacks || *lacks == 0) continue;
      if (cut.seek_from > *lacks) cut.seek_from = record.cut;
      talk_.want({key, peer.boot, {{id, cut.seek_from, *lacks}}, false});
    }
  }
}

// Walks back along the branch that ends at `end`, to the fork or to where it joins the local
// branch. Returns the number of the last node that is missing here, or 0 if none is.
Result<uint64_t> ForkRecovery::lacking(const list::ListId& list, const ListRecord& record,
                                       list::Position end) const {
  const auto& done = own_cuts_.at(list).done;
  for (; end.number >= record.cut; --end.number) {
    if (const auto it = done.find(end); it != done.end()) {
      end.tag = it->second;
      continue;
    }
    if (end.number <= record.held.number) {
      PTWOP_TRY(const list::Node ours, lists_.node(list, end.number));
      if (ours.cid.tag() == end.tag) return 0;
    }
    PTWOP_TRY(const bool by_us, repeated_by_us({list, end}));
    PTWOP_TRY(const auto node, again_.node({list, end}));
    if (!node || !by_us) return end.number;
    end.tag = node->prev ? node->prev.tag() : 0;
  }
  return 0;
}

}  // namespace ptwop::engine
