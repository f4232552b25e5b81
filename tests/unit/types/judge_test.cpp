// The rules by which compaction judges single operations, one case for each.
#include "base/limits.h"
#include "compacting.h"
#include "types/doc.h"
#include "types/keys.h"
#include "types/kv.h"
#include "types/log.h"
#include "types/past.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

/// Describes a verdict: its fate, its operation with the stamp in milliseconds, the times of the
/// superseding writes, and its flags.
std::string judged(const Channel& channel, const Placed& one, uint64_t since_ms = 100,
                   uint64_t horizon_ms = 0, uint64_t entries_since_ms = 0) {
  const auto verdict = verdict_of(channel, one, {since_ms, entries_since_ms, horizon_ms});
  std::string out =
      std::array{"needed", "reduced", "restated", "dead"}.at(static_cast<size_t>(verdict.fate));
  const auto [op, stamp] = types::read_stamp(verdict.op);
  if (&channel.type == &types::log_type())
    CHECK(verdict.op == (verdict.fate == Fate::restated ? one.op : ""));
  else if (!op.empty())
    out += " " + shown(op) + (stamp ? "@" + std::to_string(stamp >> 16) : "");
  for (const types::OpId& by : verdict.by) out += " by " + std::to_string(by.time >> 16);
  return out + (verdict.has_dead_value ? " +value" : "") + (verdict.hides ? " +hides" : "");
}

Bytes stamped(std::string_view op, uint64_t ms) { return types::with_stamp(cbor(op), at_ms(ms)); }
list::ClockMap having_seen(int list, uint64_t number) { return {{list_id(list), {number, 0}}}; }

Placed add_free(Compacting& channel, int list, uint64_t ms, int holder) {
  const Bytes op = channel.type.ephemeral_rules()->free_op("d", writer_of(holder));
  return channel.add(channel.node(list, ms, at_ms(ms), {op})[0]);
}

types::Fingerprint print_of(const Channel& channel, std::string_view row, uint64_t now_ms) {
  return *channel.type.fingerprint(channel.state, row, now_ms);
}

}  // namespace

TEST_CASE("kv: a write is dead once a write that had seen it predates the window") {
  Compacting c(types::kv_type());
  const Placed first = c.add(1, 1, R"(["put","k",1])"), second = c.add(1, 2, R"(["put","k",2])");
  const Placed concurrent = c.add(3, 3, R"(["put","k",3])");
  for (uint64_t ms = 21; ms < 30; ++ms) c.add(2, ms, R"(["put","k",4])", having_seen(1, 2));
  CHECK(judged(c, first, 2) == "needed");
  CHECK(judged(c, first, 3) == "dead by 2 +value");
  CHECK(judged(c, second, 21) == "needed");
  CHECK(judged(c, second, 22) == "dead by 21 +value");
  CHECK(judged(c, concurrent) == "needed");
}

TEST_CASE("kv: a full version vector supersedes the earlier lists that it cannot name") {
  for (const size_t named : {limits::kSeenMax - 1, limits::kSeenMax}) {
    Compacting c(types::kv_type());
    const Placed old = c.add(1, 1, R"(["put","k",1])");
    list::ClockMap seen;
    for (int list = 3; seen.size() < named; ++list) seen[list_id(list)] = {1, 0};
    c.add(2, 2, R"(["put","k",2])", seen);
    CHECK(judged(c, old) == (named == limits::kSeenMax ? "dead by 2 +value" : "needed"));
  }
}

TEST_CASE("kv: a deletion or expired write outlasts what it hides, and then becomes a tombstone") {
  for (const bool expires : {false, true}) {
    const std::string value = expires ? " +value" : "";
    Compacting c(types::kv_type());
    const Placed other = c.add(1, 1, R"(["put","k",1])"), own = c.add(2, 2, R"(["put","k",2])");
    const Placed end = c.add(2, 5, expires ? R"(["put","k",3,6])" : R"(["del","k"])");
    CHECK(judged(c, other, 5) == "needed");
    CHECK(judged(c, other, 6) == "dead by 5 +value");  // although it was concurrent
    CHECK(judged(c, end) == "needed" + value);
    c.erase(other);
    CHECK(judged(c, end, 5) == "needed");
    CHECK(judged(c, end, 6, 5) == R"(restated ["del","k"]@5)" + value + " +hides");
    CHECK(judged(c, end, 6, 6) == R"(restated ["del","k"]@5)" + value + " +hides");
    c.erase(own);
    CHECK(judged(c, end, 6, 6) == "dead" + value);
  }
}

TEST_CASE("kv: a deletion stays while its stamp can outrank new writes") {
  Compacting c(types::kv_type());
  const Placed del = c.write(1, 1, at_ms(1), stamped(R"(["del","k"])", 50));
  CHECK(judged(c, del, 50, 50) == "needed");
  CHECK(judged(c, del, 51) == R"(restated ["del","k"]@50)");
}

TEST_CASE("kv: an expired write that lost is restated, and the siblings below it stay") {
  Compacting c(types::kv_type());
  const Placed sibling = c.add(1, 1, R"(["put","k",1])");
  const Placed expired = c.add(2, 2, R"(["put","k",2,9])");
  c.add(3, 3, R"(["put","k",3])");
  CHECK(judged(c, expired, 8) == "needed");
  CHECK(judged(c, expired) == R"(restated ["del","k"]@2 +value)");
  const Placed tombstone = c.add_tombstone(stamped(R"(["del","k"])", 2));
  c.source.nodes.at({tombstone.at.id.list, 1}).seen = {{list_id(1), {1, 0}}, {list_id(2), {2, 0}}};
  CHECK(types::kv_siblings(c.state, c.source, "k")->size() == 3);
  CHECK(judged(c, sibling) == "needed");
}

TEST_CASE("kv: the life of a tombstone") {
  Compacting c(types::kv_type());
  const Placed del = c.add(1, 5, R"(["del","k"])");
  const Placed tombstone = c.add_tombstone(stamped(R"(["del","k"])", 5));
  const std::string stays = R"(restated ["del","k"]@5)";
  CHECK(judged(c, tombstone, 100, 100) == stays);
  CHECK(judged(c, del) == stays);
  CHECK((*types::kv_history(c.state, c.source, "k", {}, 10))->entries.size() == 1);
  c.erase(del);
  CHECK_FALSE(*types::kv_history(c.state, c.source, "k", {}, 10));
  CHECK(judged(c, tombstone, 5) == "needed");
  CHECK(judged(c, tombstone, 100, 5) == stays);
  CHECK(judged(c, tombstone, 100, 6) == "dead");
  SUBCASE("it hides a late write, but not in earlier states") {
    const Placed late = c.add(2, 3, R"(["put","k",1])");
    CHECK(types::kv_siblings(c.state, c.source, "k")->empty());
    CHECK(judged(c, late) == "dead by 0 +value");
    CHECK(judged(c, tombstone, 100, 100) == stays);
    for (const uint64_t ms : {4, 5})
      CHECK((*types::kv_get(types::PastState(c.type, c.state, c.source, ms), "k"))->live(ms) ==
            (ms == 4));
  }
  SUBCASE("a later write supersedes it without having seen it") {
    c.add(2, 7, R"(["put","k",1])");
    c.add(3, 200, R"(["put","k",2])");
    CHECK(judged(c, tombstone, 7) == stays);
    CHECK(judged(c, tombstone, 8) == "dead by 7");
  }
  SUBCASE("only one of two is kept") {
    const Placed second = c.add_tombstone(tombstone.op, 2);
    CHECK(judged(c, tombstone) == "dead by 0");
    CHECK(judged(c, second) == stays);
  }
}

TEST_CASE("kv: a fingerprint names the visible write, or the stamp that hides older ones") {
  Compacting c(types::kv_type());
  CHECK(print_of(c, "k", 1).hidden_stamp == 0);
  c.add(1, 1, R"(["put","k",1])");
  const Bytes first = print_of(c, "k", 8).visible;
  c.add(1, 2, R"(["put","k",1,9])");
  CHECK_FALSE(print_of(c, "k", 8).visible.empty());
  CHECK(print_of(c, "k", 8).visible != first);
  CHECK(print_of(c, "k", 9).visible.empty());
  CHECK(print_of(c, "k", 9).hidden_stamp == at_ms(2));
  CHECK(print_of(c, "k", 9).expired_ms == 9);
  c.add(1, 3, R"(["del","k"])");
  CHECK(print_of(c, "k", 9).hidden_stamp == at_ms(3));
  CHECK(print_of(c, "k", 9).expired_ms == 0);
}

TEST_CASE("log: a deletion is restated until its entry is gone and older than the horizon") {
  Compacting c(types::log_type());
  const Placed entry = c.add(1, 3, R"(["add",1])");
  const Bytes row = types::op_id_bytes(entry.at.id),
              op = *types::log_del_op(types::log_id(entry.at.id));
  CHECK(judged(c, entry, 100, 100, 3) == "needed");
  CHECK(judged(c, entry, 100, 0, 4) == "dead +value");
  CHECK_FALSE(print_of(c, row, 1).visible.empty());
  const Placed del = c.write(2, 1, at_ms(5), op), tombstone = c.add_tombstone(op);
  CHECK(print_of(c, row, 1).visible.empty());
  CHECK(judged(c, del, 5) == "needed");
  for (const Placed& one : {del, tombstone}) {
    CHECK(judged(c, one, 100, 100) == "restated");
    CHECK(judged(c, one, 100, 0, 4) == "dead +hides");
  }
  c.erase(tombstone);
  CHECK(judged(c, entry, 5) == "needed");
  CHECK(judged(c, entry, 6) == "dead by 5 +value");
  c.erase(entry);
  CHECK(judged(c, del, 100, 3) == "restated");
  CHECK(judged(c, del, 100, 4) == "dead");
  CHECK(judged(c, del, 100, 0, 4) == "dead");
}

TEST_CASE("doc: a put or patch is reduced to what later patches have left of it") {
  const std::array<std::string, 3> cases[] = {
      {R"({"a":1,"b":2})", R"({"c":3})", ""},
      {R"({"a":1,"b":2})", R"({"a":3})", R"({"b":2})"},
      {R"({"a":1,"b":2})", R"({"a":null})", R"({"b":2})"},
      {R"({"a":1,"b":2})", R"({"a":{"c":3}})", R"({"a":null,"b":2})"},
      {R"({"a":[1],"b":2})", R"({"a":{}})", R"({"a":null,"b":2})"},
      {R"({"a":{"c":1},"b":{}})", R"({"a":{"c":3}})", R"({"b":{}})"},
      {R"({"a":{"c":1,"d":2}})", R"({"a":{"c":3}})", R"({"a":{"d":2}})"},
      {R"({"a":{},"b":2})", R"({"a":{"c":3}})", ""},
      {R"({"a":{},"b":2})", R"({"a":3})", R"({"b":2})"}};
  for (const auto& [object, patch, left] : cases)
    for (const std::string word : {"put", "patch"}) {
      CAPTURE(word + object + patch);
      const auto op = [&](const std::string& value) {
        return "[\"" + word + R"(","d",)" + value + ",900]";  // an expiry time or a base stamp
      };
      Compacting c(types::doc_type());
      const Placed first = c.write(1, 1, at_ms(1), stamped(op(object), 2));
      c.add(2, 3, R"(["patch","d",)" + patch + "]");
      CHECK(judged(c, first, 3) == "needed");
      CHECK(judged(c, first) ==
            (left.empty() ? "needed" : "reduced " + op(left) + "@2 by 3 +value"));
    }
}

TEST_CASE("doc: an excerpt reduces to the same operation as its original") {
  Compacting c(types::doc_type());
  const Placed put = c.add(1, 1, R"(["put","d",{"a":1,"b":2}])");
  const Placed patch = c.add(1, 2, R"(["patch","d",{"a":3,"c":4}])");
  const Placed excerpt{put.at, verdict_of(c, put, {100}).op};
  CHECK(judged(c, excerpt) == "needed");
  c.add(1, 3, R"(["patch","d",{"a":5}])");
  c.add(1, 4, R"(["patch","d",{"b":6,"c":7}])");
  CHECK(judged(c, patch) == "dead by 3 by 4 +value");
  CHECK(judged(c, put) == R"(reduced ["put","d",{}] by 3 by 4 +value)");
  CHECK(verdict_of(c, excerpt, {100}).op == verdict_of(c, put, {100}).op);
}

TEST_CASE("doc: a put or over supersedes earlier changes, and the last over is restated") {
  Compacting c(types::doc_type());
  const Placed put = c.add(1, 1, R"(["put","d",{"a":1}])"), del = c.add(1, 2, R"(["del","d"])");
  const Placed over = c.add(1, 3, R"(["over","d"])");
  const Placed patch = c.add(1, 4, R"(["patch","d",{"b":2}])");
  c.add(1, 5, R"(["put","d",{"c":3}])");
  const Placed stale = c.add(2, 6, R"(["patch","d",{"d":4},65536])");
  CHECK(judged(c, put) == "dead by 3 +value");
  CHECK(judged(c, del) == "dead by 3");
  CHECK(judged(c, patch, 5) == "needed");
  CHECK(judged(c, patch) == "dead by 5 +value");
  CHECK(judged(c, stale) == "dead by 3 +value");
  c.add(1, 11, R"(["over","d"])");
  CHECK(judged(c, over, 11, 11) == R"(restated ["over","d"]@3)");  // the next one may be undone
  CHECK(judged(c, over, 12) == "dead by 11");
}

TEST_CASE("doc: a deleted document leaves only a tombstone, until the horizon") {
  Compacting c(types::doc_type());
  const Placed put = c.add(1, 1, R"(["put","d",{"a":1}])"), del = c.add(2, 5, R"(["del","d"])");
  const std::string stays = R"(restated ["del","d"]@5)";
  CHECK(judged(c, put, 5) == "needed");
  CHECK(judged(c, put) == "dead by 5 +value");
  CHECK(judged(c, del, 100, 100) == stays);
  SUBCASE("unless a concurrent patch has revived it") {
    c.add(3, 7, R"(["patch","d",{"b":2}])");
    CHECK(judged(c, put, 6) == "needed");
    CHECK(judged(c, del, 6) == stays);
    CHECK(judged(c, del, 8) == "dead by 7");
  }
  SUBCASE("also if it was recreated") {
    c.add(3, 7, R"(["over","d"])");
    c.add(3, 8, R"(["patch","d",{"b":2}])");
    CHECK(judged(c, put, 6) == "dead by 5 +value");
  }
  SUBCASE("the tombstone") {
    const Placed tombstone = c.add_tombstone(stamped(R"(["del","d"])", 5));
    CHECK(judged(c, tombstone, 100, 100) == stays);
    c.erase(del);
    CHECK(judged(c, tombstone, 100, 100) == stays);
    CHECK((*types::doc_history(c.state, c.source, "d", {}, 10))->entries.size() == 1);
    c.erase(put);
    CHECK_FALSE(*types::doc_history(c.state, c.source, "d", {}, 10));
    CHECK(print_of(c, "d", 100).hidden_stamp == at_ms(5));
    CHECK(judged(c, tombstone, 100, 5) == stays);
    CHECK(judged(c, tombstone, 100, 6) == "dead");
    // Other replicas may still have the content, which a patch alone would revive.
    const auto ops = *types::doc_ops_upon(c.state, {cbor(R"(["patch","d",{"b":2}])")}, 100);
    CHECK(shown(ops.at(0)) == R"(["over","d"])");
  }
}

TEST_CASE("doc: a deletion waits for a change of another list that has the same stamp") {
  Compacting c(types::doc_type());
  const Placed put = c.add(1, 5, R"(["put","d",{"a":1}])"), del = c.add(2, 5, R"(["del","d"])");
  CHECK(judged(c, del) == "needed");
  CHECK(judged(c, put) == "dead by 5 +value");
}

TEST_CASE("doc: a deletion stays while a change in the same node is needed") {
  Compacting c(types::doc_type());
  const auto node =
      c.node(1, 1, at_ms(5), {cbor(R"(["put","d",{"a":1}])"), cbor(R"(["del","d"])")});
  for (const Placed& one : node) c.add(one);
  CHECK(judged(c, node[1], 6) == R"(restated ["del","d"]@5 +hides)");
  c.add(2, 7, R"(["patch","d",{"b":2}])");
  CHECK(judged(c, node[1], 6) == "needed");
}

TEST_CASE("doc: an expired document is restated as an empty one that has expired") {
  Compacting c(types::doc_type());
  const auto node =
      c.node(1, 1, at_ms(2), {cbor(R"(["over","d"])"), cbor(R"(["put","d",{"a":1},9])")});
  const Placed over = c.add(node[0]), put = c.add(node[1]);
  const Placed patch = c.add(2, 3, R"(["patch","d",{"b":2}])");
  CHECK(judged(c, put, 8) == "needed");
  CHECK(judged(c, put, 9) == R"(restated ["put","d",{},1]@2 +value)");
  CHECK(judged(c, patch, 9) == "dead by 2 +value");
  CHECK(print_of(c, "d", 9).expired_ms == 9);
  // The patch stays hidden even if the tombstone of the `over` gets the later node.
  const Bytes of_put = verdict_of(c, put, {9}).op, of_over = verdict_of(c, over, {9}).op;
  c.add_tombstone(of_put, 1);
  CHECK(verdict_of(c, c.add_tombstone(of_over, 2), {9}).fate == Fate::restated);
  c.erase(over);
  c.erase(put);
  CHECK(print_of(c, "d", 9).visible.empty());
  CHECK(print_of(c, "d", 9).hidden_stamp == at_ms(2));
}

TEST_CASE("doc: a held document needs each holder's last hold, and what removed other holders") {
  Compacting c(types::doc_type());
  const Placed renewed = c.add(1, 1, R"(["!hold","d",{"a":1}])");
  const Placed last = c.add(1, 2, R"(["!hold","d",{"a":2}])");
  const Placed released = c.add(2, 3, R"(["!hold","d",{"a":3}])");
  const Placed root = c.add(3, 4, R"(["!hold","d",{"a":4}])");
  const Bytes three_holders = print_of(c, "d", 100).visible;
  const Placed free = add_free(c, 4, 5, 2), repeated = add_free(c, 4, 6, 2);
  CHECK(print_of(c, "d", 100).visible != three_holders);
  CHECK(judged(c, renewed) == "dead by 4 by 2 +value");
  CHECK(judged(c, last) == "needed +value");
  CHECK(judged(c, released) == "dead by 4 +value");
  CHECK(judged(c, root) == "needed");
  CHECK(judged(c, free) == "needed");
  CHECK(judged(c, repeated) == "dead");
  SUBCASE("a release goes after its hold") {
    c.erase(released);
    CHECK(judged(c, free) == "dead");
  }
  SUBCASE("so does a put") {
    const Placed put = c.add(4, 7, R"(["put","d",{"a":5}])");
    c.add(4, 8, R"(["put","d",{"a":6}])");
    CHECK(judged(c, put) == "needed +value");
    CHECK(judged(c, root) == "dead by 8 +value");
  }
  SUBCASE("after the last release, every operation is restated as an over") {
    add_free(c, 4, 7, 1);
    const Placed end = add_free(c, 4, 8, 3);
    CHECK(judged(c, root, 8) == "needed");
    CHECK(judged(c, root) == R"(restated ["over","d"]@8 +value)");
    CHECK(judged(c, end) == R"(restated ["over","d"]@8)");
    c.add_tombstone(verdict_of(c, end, {100}).op);
    CHECK(judged(c, root) == "dead by 0 +value");
    CHECK(judged(c, end) == "dead by 0");
  }
}

TEST_CASE("doc: changes with the stamp of the last release go before it, patches first") {
  Compacting c(types::doc_type());
  const Placed hold = c.add(1, 5, R"(["!hold","d",{}])");
  const Placed patch = c.add(2, 5, R"(["patch","d",{"a":1}])"), free = add_free(c, 3, 5, 1);
  CHECK(judged(c, hold) == "needed +value");
  CHECK(judged(c, patch) == "dead by 5 +value");
  c.erase(patch);
  CHECK(judged(c, hold) == R"(restated ["over","d"]@5 +value)");
  CHECK(judged(c, free) == "needed");
}

TEST_CASE("doc: a hold stays if a release would otherwise void a patch") {
  Compacting c(types::doc_type());
  const Placed first = c.add(1, 1, R"(["!hold","d",{}])");
  const Placed bridge = c.add(2, 2, R"(["!hold","d",{}])");
  add_free(c, 1, 3, 1);
  c.add(2, 4, R"(["!hold","d",{}])");
  CHECK(judged(c, bridge) == "dead by 4 +value");
  c.add(3, 5, R"(["patch","d",{"a":1},131072])");
  for (const uint64_t since_ms : {5, 6}) CHECK(judged(c, bridge, since_ms) == "needed +value");
  c.erase(first);
  CHECK(judged(c, bridge) == "dead by 4 +value");
}

TEST_CASE("doc: a long history is judged in bounded steps, and erased without rebuilds") {
  constexpr uint64_t kCount = 1000;
  Compacting c(types::doc_type());
  std::vector<Placed> all;
  for (uint64_t ms = 1; ms <= kCount; ++ms)
    all.push_back(c.add(ms % 4 == 2 ? 2 : 1, ms,
                        ms % 2 ? R"(["patch","d",{"a":1}])" : R"(["!hold","d",{}])"));
  SUBCASE("holds that were renewed") { all.resize(kCount - 4); }
  SUBCASE("operations below an over") {
    all.push_back(add_free(c, 1, kCount + 1, 1));
    all.push_back(add_free(c, 1, kCount + 2, 2));
    c.add_tombstone(stamped(R"(["over","d"])", kCount + 2));
    all.pop_back();
  }
  const auto judge = c.type.make_judge(c.state, c.source, {2 * kCount}, {});
  c.state.visited = 0;
  CHECK(judge->judge(all.back().at, all.back().op)->fate == Fate::undecided);
  CHECK(c.state.visited < 300);
  for (const Placed& one : all | std::views::reverse)
    REQUIRE(decide(*judge, one).fate == Fate::dead);
  CHECK(c.state.visited < 2 * kCount);
  c.in_a_run = true;
  for (const Placed& one : all) c.erase(one);
  CHECK_FALSE(*c.type.unfinished(c.state));
}
