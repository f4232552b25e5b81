// A channel in memory that is compacted as the engine does it, but with a perfect excerpt of every
// node.
#pragma once
#include <algorithm>
#include <functional>
#include <ranges>
#include <set>

#include "channel.h"
#include "types/lww.h"

namespace ptwop::test {

using Fate = types::Verdict::Fate;

/// Returns the node time or stamp at the start of a millisecond.
constexpr uint64_t at_ms(uint64_t ms) { return ms << 16; }

/// Asks until the judge has decided.
inline types::Verdict decide(types::Judge& judge, const Placed& one) {
  for (;;) {
    auto verdict = judge.judge(one.at, one.op);
    REQUIRE_MESSAGE(verdict.ok(), (verdict.ok() ? "" : verdict.error().message));
    if (verdict->fate != Fate::undecided) return std::move(*verdict);
  }
}

inline types::Verdict verdict_of(const Channel& channel, const Placed& one,
                                 const types::RetentionWindow& window) {
  return decide(*channel.type.make_judge(channel.state, channel.source, window, {}), one);
}

struct Compacting : Channel {
  using Channel::Channel;

  Placed add(const Placed& one) {
    apply(one);
    applied.emplace(one.at.id, one);
    return one;
  }
  /// Applies a node of one operation, given as JSON. A list has one node per millisecond.
  Placed add(int list, uint64_t ms, std::string_view op, list::ClockMap seen = {}) {
    return add(node(list, ms, at_ms(ms), {cbor(op)}, std::move(seen))[0]);
  }
  /// Applies a tombstone in a list of its own.
  Placed add_tombstone(const Bytes& op, uint64_t time = 1) {
    list::ListId list = list_id(0x70);
    ++tombstones;
    list.raw[1] = static_cast<uint8_t>(tombstones * 37);  // in no particular order
    list.raw[2] = static_cast<uint8_t>(tombstones >> 8);
    source.nodes[{list, time}] = {writer_of(0x70), {}, {op}};
    return add({{{time, list, time, 0}, writer_of(0x70)}, op});
  }
  void erase(const Placed& one) {
    undo(one);
    stored(one).clear();
    applied.erase(one.at.id);
  }

  std::set<list::ListId> lists() const {
    std::set<list::ListId> out;
    for (const types::OpId& id : applied | std::views::keys) out.insert(id.list);
    return out;
  }

  /// Compacts one list, and calls `check` after each step.
  void compact(const list::ListId& list, const types::RetentionWindow& window,
               const std::function<void()>& check) {
    std::vector<std::pair<Placed, types::Verdict>> all;
    for (const auto& [id, one] : applied)
      if (id.list == list) all.push_back({one, {}});
    if (all.empty()) return;
    const list::At end{list, {all.back().first.at.id.number, 0}};
    const auto judge = type.make_judge(state, source, window, end);
    for (auto& [one, verdict] : all | std::views::reverse) {
      verdict = decide(*judge, one);
      ++fates[verdict.fate];
      for (const types::OpId& by : verdict.by) REQUIRE(applied.contains(by));
      if (verdict.fate == Fate::reduced)  // nothing more can be taken from it
        REQUIRE(decide(*judge, {one.at, verdict.op}).fate == Fate::needed);
    }
    std::set<Bytes> written;
    for (const auto& [one, verdict] : all)
      if (verdict.fate == Fate::restated && written.insert(verdict.op).second) {
        add_tombstone(verdict.op, 1 + tombstones * 7 % 5);
        check();
      }
    for (size_t i = 0; i < all.size(); ++i) {
      const auto& [one, verdict] = all[i];
      in_a_run = true;
      if (verdict.fate != Fate::needed) erase(one);
      if (verdict.fate == Fate::reduced) add({one.at, stored(one) = verdict.op});
      in_a_run = false;
      if (i + 1 < all.size() && all[i + 1].first.at.id.time == one.at.id.time) continue;
      finish();
      check();
    }
  }

  std::map<types::OpId, Placed> applied;
  std::map<Fate, size_t> fates;  ///< How often compact() got each verdict.
  size_t tombstones = 0;

 private:
  Bytes& stored(const Placed& one) {
    return source.nodes.at({one.at.id.list, one.at.id.time}).ops.at(one.at.id.index);
  }
};

}  // namespace ptwop::test
