// The laws of compaction, on random histories that writers could really produce.
#include <random>

#include "compacting.h"
#include "support/seeds.h"
#include "types/doc.h"
#include "types/kv.h"
#include "types/past.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr int kAuthors = 3;
constexpr uint64_t kHistoryMs = 40, kLaterMs = 200;
constexpr std::array<std::string_view, 2> kRows = {"a", "b"};

bool is_kv(const Channel& channel) { return &channel.type == &types::kv_type(); }

/// Writes random operations. Each value is a unique text that starts with "value".
class RandomHistory {
 public:
  explicit RandomHistory(uint64_t seed) : random_(seed), holds_(seed % 3), rows_(1 + seed % 2) {}

  uint64_t below(uint64_t limit) { return random_() % limit; }

  Bytes operation(const Channel& channel, uint64_t ms) {
    const std::string_view key = kRows[below(rows_)];
    const auto expires = below(4) ? std::nullopt : std::optional(ms + 1 + below(12));
    if (is_kv(channel))
      return below(4) ? types::kv_put_op(key, cbor(value()), expires) : types::kv_del_op(key);
    if (below(3) < holds_) {
      if (below(2)) return types::doc_put_op(key, cbor(object(2)), expires, true);
      return channel.type.ephemeral_rules()->free_op(key, writer_of(author()));
    }
    if (below(7) == 0) return types::doc_del_op(key);
    if (below(4) == 0) return types::doc_put_op(key, cbor(object(2)), expires);
    return types::doc_patch_op(key, cbor(object(2)));
  }

  /// Writers have clocks that differ, start new lists, and sometimes miss recent nodes.
  void fill(Compacting& channel) {
    struct Author {
      int list = 0;
      uint64_t time = 0, number = 0;
      std::optional<Channel> view;
      list::ClockMap seen;
    };
    std::map<int, Author> authors;
    list::ClockMap all;
    int lists = kAuthors;
    const uint64_t writes = 3 + below(22);
    for (uint64_t i = 0; i < writes; ++i) {
      const int who = author();
      Author& its = authors[who];
      if (!its.view || below(3)) {
        its.view.emplace(channel);
        its.seen = all;
      }
      if (!its.list || below(4) == 0) {
        its.list = ++lists;
        its.number = 0;
      }
      its.time = std::max(its.time + 1, at_ms(1 + i * kHistoryMs / writes + below(4)));
      ++its.number;
      std::vector<Bytes> ops = {operation(channel, its.time >> 16)};
      while (below(5) == 0) ops.push_back(operation(channel, its.time >> 16));
      list::ClockMap seen = its.seen;
      seen.erase(list_id(its.list));
      for (const Placed& one :
           write(*its.view, {{its.time, list_id(its.list), its.number, 0}, writer_of(who)}, ops)) {
        auto& node = channel.source.nodes[{one.at.id.list, its.time}];
        node = {one.at.writer, seen, its.view->source.nodes.at({one.at.id.list, its.time}).ops};
        channel.add(one);
      }
      all[list_id(its.list)] = its.seen[list_id(its.list)] = {its.number, 0};
    }
  }

  /// Writes one node as the engine does, with `over`, base stamps and stamps where they are needed.
  static std::vector<Placed> write(Channel& channel, types::OpContext at, std::vector<Bytes> ops) {
    const auto is_free = [&](const Bytes& op) { return channel.type.read(op)->word == "!free"; };
    if (const auto free = std::ranges::find_if(ops, is_free); free != ops.end())
      ops = {Bytes(*free)};
    else if (!is_kv(channel))
      ops = *types::doc_ops_upon(channel.state, ops, at.id.time >> 16);
    auto& node = channel.source.nodes[{at.id.list, at.id.time}];
    node.writer = at.writer;
    std::vector<Placed> out;
    for (const Bytes& op : ops) {
      const uint64_t stamp = *channel.type.stamp(channel.state, at.id, op, 0);
      node.ops.push_back(stamp ? types::with_stamp(op, stamp) : op);
      channel.apply(out.emplace_back(at, node.ops.back()));
      ++at.id.index;
    }
    return out;
  }

  int author() { return 1 + static_cast<int>(below(kAuthors)); }

 private:
  std::string value() { return "\"value" + std::to_string(1000 + ++values_) + "\""; }
  std::string object(int depth) {
    std::string out;
    for (const char* name : {"\"x\":", "\"y\":"}) {
      if (below(3) == 0) continue;
      out.append(out.empty() ? "" : ",").append(name);
      out += depth > 0 && below(3) == 0 ? object(depth - 1) : below(6) ? value() : "null";
    }
    return "{" + out + "}";
  }

  std::mt19937_64 random_;
  const uint64_t holds_, rows_;
  int values_ = 0;
};

/// What clients read. With `exact`, this includes versions and siblings.
std::string reads(const Channel& channel, const types::StateReader& state, uint64_t now_ms,
                  bool exact = true) {
  std::string out;
  for (const std::string_view row : kRows) {
    out += "|";
    const auto stored = *state.get(types::Space::state, row);
    const auto value = stored ? *channel.type.show(state, row, *stored, now_ms) : std::nullopt;
    if (!value) continue;
    out += shown(value->value) + " at " + std::to_string(value->time_ms) + " until " +
           std::to_string(value->expires_ms) + (value->held ? " held " : " ");
    if (!exact) continue;
    out += base64url(channel.type.fingerprint(state, row, now_ms)->visible);
    if (!is_kv(channel)) continue;
    const auto siblings = types::kv_siblings(state, channel.source, row);
    for (const types::KvEntry& one : *siblings)
      if (one.live(now_ms)) out += " " + shown(one.value);
  }
  return out;
}

/// The fingerprints, without what is older than the window or the horizon.
std::string fingerprints(const Channel& channel, const types::RetentionWindow& window,
                         uint64_t now_ms) {
  std::string out;
  for (const std::string_view row : kRows) {
    const auto print = *channel.type.fingerprint(channel.state, row, now_ms);
    out += "|" + base64url(print.visible) + " " +
           std::to_string(std::max(print.hidden_stamp, at_ms(window.horizon_ms))) + " " +
           std::to_string(std::max(print.expired_ms, window.since_ms));
  }
  return out;
}

std::string past_reads(const Channel& channel, uint64_t since_ms) {
  std::string out;
  for (uint64_t ms = since_ms; ms < since_ms + kHistoryMs; ms += 1 + (ms - since_ms) / 2)
    out += reads(channel, types::PastState(channel.type, channel.state, channel.source, ms), ms);
  return out;
}

std::string listing(const Compacting& channel) {
  std::string out;
  for (const auto& [id, one] : channel.applied)
    out += "\n" + std::to_string(id.time) + " list " + std::to_string(id.list.raw[0]) + " by " +
           base64url(one.at.writer.view()).substr(0, 3) + " " + shown(one.op);
  return out;
}

/// Compacts all lists in random order, and checks that no step changes what anybody can observe.
void compact_all(Compacting& channel, RandomHistory& history, types::RetentionWindow window) {
  if (history.below(2)) {
    window.stamp_max = 0;
    for (const Placed& one : channel.applied | std::views::values)
      window.stamp_max = std::max(window.stamp_max, types::read_stamp(one.op).stamp);
    window.stamp_max = std::max(window.stamp_max, at_ms(window.since_ms));  // new tombstones
  }
  const uint64_t now_ms = window.since_ms + history.below(10);
  const std::string prints = fingerprints(channel, window, now_ms);
  const std::string past = past_reads(channel, window.since_ms);
  const std::set<list::ListId> all = channel.lists();
  std::vector<list::ListId> lists(all.begin(), all.end());
  std::ranges::shuffle(lists, std::mt19937_64(history.below(1000)));
  for (const list::ListId& list : lists) {
    const Compacting before = channel;
    INFO("since ", window.since_ms, ", list ", int{list.raw[0]}, listing(before));
    channel.compact(list, window,
                    [&] { REQUIRE(fingerprints(channel, window, now_ms) == prints); });
    if (channel.state != before.state) REQUIRE(past_reads(channel, window.since_ms) == past);
  }
}

/// Checks that reads return every stored value. Only a document with holders may have others.
void check_no_dead_values(const Compacting& channel, const types::RetentionWindow& window) {
  INFO(listing(channel));
  const std::string readable = reads(channel, channel.state, window.since_ms);
  for (const Placed& one : channel.applied | std::views::values) {
    bool unread = false;
    for (size_t at = 0; (at = one.op.find("value", at)) != Bytes::npos; ++at)
      unread |= readable.find(one.op.substr(at, 9)) == std::string::npos;
    if (!unread) continue;
    REQUIRE(verdict_of(channel, one, window).has_dead_value);
    REQUIRE_FALSE(is_kv(channel));
    const auto row = *types::Document::row(channel.state, channel.type.read(one.op)->key);
    REQUIRE(row->holds);
  }
}

}  // namespace

TEST_CASE("compaction changes no read, and leaves no value that cannot be read") {
  for (const types::CrdtType* type : {&types::kv_type(), &types::doc_type()}) {
    CAPTURE(type->name());
    std::map<Fate, size_t> fates;
    for (uint64_t seed = 0; seed < test::seeds(150); ++seed) {
      CAPTURE(seed);
      RandomHistory history(seed);
      Compacting lean(*type);
      history.fill(lean);
      Channel whole = lean;
      const uint64_t since_ms = 2 + history.below(kHistoryMs + 15);
      for (int round = 0; round < 2; ++round)
        compact_all(lean, history, {.since_ms = since_ms, .horizon_ms = history.below(since_ms)});

      // Later writes have the same result as in a channel that forgets nothing.
      for (uint64_t number = 1, last = history.below(5); number <= last; ++number) {
        const uint64_t ms = 2 * kHistoryMs + number;
        const int who = history.author();
        const types::OpContext at{{at_ms(ms), list_id(who), number, 0}, writer_of(who)};
        const Bytes op = history.operation(lean, ms);
        RandomHistory::write(whole, at, {op});
        for (const Placed& one : RandomHistory::write(lean, at, {op}))
          lean.applied.emplace(one.at.id, one);
        REQUIRE(reads(lean, lean.state, ms, false) == reads(whole, whole.state, ms, false));
      }

      const types::RetentionWindow later{.since_ms = kLaterMs};
      for (int round = 0; round < 4; ++round) compact_all(lean, history, later);
      check_no_dead_values(lean, later);

      // Once everything is deleted and the horizon has passed, nothing is left.
      const types::OpContext at{{at_ms(kLaterMs), list_id(0x60), 1, 0}, writer_of(1)};
      for (const Placed& one :
           RandomHistory::write(lean, at, {cbor(R"(["del","a"])"), cbor(R"(["del","b"])")}))
        lean.applied.emplace(one.at.id, one);
      for (int round = 0; round < 6; ++round)
        compact_all(lean, history, {.since_ms = kLaterMs + 1, .horizon_ms = kLaterMs + 1});
      INFO(listing(lean));
      REQUIRE(lean.state == MemoryState());
      for (const auto& [fate, count] : lean.fates) fates[fate] += count;
    }
    for (const Fate fate : {Fate::needed, Fate::restated, Fate::dead}) CHECK(fates[fate] > 100);
    CHECK((fates[Fate::reduced] > 10) == (type == &types::doc_type()));
  }
}
