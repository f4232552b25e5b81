// Reads of the past against a naive model: a state that never met what was written later.
#include "types/past.h"
#include "support/seeds.h"

#include <random>

#include "channel.h"
#include "ipld/dag_cbor.h"
#include "types/doc.h"
#include "types/kv.h"
#include "types/lww.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr int kWriters = 4;
constexpr uint64_t kMsMax = 60;

uint64_t node_time(uint64_t ms, uint64_t rest = 0) { return (ms << 16) + rest; }

Bytes random_write(const types::CrdtType& type, std::mt19937_64& random) {
  const std::string key(1, static_cast<char>('a' + random() % 2));
  const std::optional<uint64_t> expires =
      random() % 4 ? std::nullopt : std::optional(1 + random() % (2 * kMsMax));
  const Bytes number = cbor(std::to_string(random() % 1000));
  if (&type == &types::kv_type())
    return random() % 4 ? types::kv_put_op(key, number, expires) : types::kv_del_op(key);
  const std::string field(1, static_cast<char>('x' + random() % 3));
  const Bytes object = cbor(R"({")" + field + R"(":)" + shown(number) + "}");
  switch (random() % 8) {
    case 0:
      return types::doc_del_op(key);
    case 1:
      return types::doc_put_op(key, object, expires, true);
    case 2:
    case 3:
      return types::doc_put_op(key, object, expires);
    default:
      return types::doc_patch_op(key, object);
  }
}

Bytes free_op(std::string_view id, int list) {
  return ipld::CborWriter().array(3).text("!free").text(id).bytes(writer_of(list).view()).take();
}

/// Writers who see some of what the others wrote, by clocks of their own, and some who hold what
/// they write. Not in the order of their times.
std::vector<Placed> random_writes(Channel& channel, std::mt19937_64& random) {
  std::vector<Placed> all;
  std::vector<uint64_t> last(kWriters + 1), number(kWriters + 1);
  MemoryState old;  // what those have who have not heard of the latest
  const size_t writes = 5 + random() % 25;
  for (size_t i = 0; i < writes; ++i) {
    const int list = 1 + static_cast<int>(random() % kWriters);
    const auto who = static_cast<size_t>(list);
    const uint64_t ms = i * kMsMax / writes + random() % 10;  // by its own clock
    last[who] = std::max(last[who] + 1, node_time(ms, random() % 3));
    const types::OpId id{last[who], list_id(list), ++number[who], 0};
    const MemoryState& its = random() % 3 ? channel.state : old;
    std::vector<Bytes> ops = {random_write(channel.type, random)};
    if (&channel.type == &types::doc_type()) {
      ops = *types::doc_ops_upon(its, ops, last[who] >> 16);
      if (random() % 8 == 0) ops = {free_op("a", list)};
    }
    for (Bytes& op : ops)
      if (const auto stamp = channel.type.stamp(its, id, op, 0); *stamp)
        op = types::with_stamp(op, *stamp);
    for (const Placed& placed : channel.node(list, id.number, id.time, std::move(ops))) {
      channel.apply(placed);
      all.push_back(placed);
    }
    if (random() % 6 == 0) old = channel.state;
  }
  return all;
}

/// All that clients see, in either direction, in pages of two.
std::string seen(const types::CrdtType& type, const types::StateReader& state, uint64_t now_ms) {
  std::string out;
  const auto say = [&](std::string_view key, BytesView value, const list::PublicKey& writer,
                       uint64_t time_ms, uint64_t version) {
    out += std::string(key) + "=" + shown(value) + " by " + std::to_string(writer.raw[0]) + " at " +
           std::to_string(time_ms) + " " + std::to_string(version) + "\n";
  };
  for (const bool reverse : {false, true}) {
    std::optional<std::string> after;
    for (bool more = true; more;) {
      if (&type == &types::kv_type()) {
        const auto page = types::kv_list(state, "", after, 2, reverse, now_ms);
        REQUIRE(page.ok());
        for (const auto& [key, entry] : page->entries)
          say(key, entry.value, entry.writer, entry.time_ms(), entry.version());
        more = page->more;
        if (more) after = page->entries.back().first;
      } else {
        const auto page = types::doc_list(state, "", after, 2, reverse, now_ms);
        REQUIRE(page.ok());
        for (const auto& entry : page->entries)
          say(entry.id, entry.value, entry.writer, entry.time_ms, entry.version);
        more = page->more;
        if (more) after = page->entries.back().id;
      }
    }
  }
  return out;
}

}  // namespace

TEST_CASE("the past is what the nodes up to then give by themselves") {
  for (const types::CrdtType* type : {&types::kv_type(), &types::doc_type()}) {
    CAPTURE(type->name());
    size_t other = 0, gone = 0;
    for (uint64_t seed = 0; seed < test::seeds(2000); ++seed) {
      CAPTURE(seed);
      std::mt19937_64 random(seed);
      Channel channel(*type);
      const std::vector<Placed> all = random_writes(channel, random);
      const uint64_t time_ms = random() % (kMsMax + 2);
      Channel then(*type);
      then.source = channel.source;
      for (const Placed& placed : all)
        if (placed.at.id.time >> 16 <= time_ms) then.apply(placed);
      const types::PastState past(*type, channel.state, channel.source, time_ms);
      const std::string expected = seen(*type, then.state, time_ms);
      REQUIRE(seen(*type, past, time_ms) == expected);
      other += expected != seen(*type, channel.state, time_ms);
      gone += expected.empty();
      if (type != &types::kv_type()) continue;
      for (const std::string key : {"a", "b", "c"}) {
        const auto was = types::kv_siblings(then.state, channel.source, key);
        const auto is = types::kv_siblings(past, channel.source, key);
        REQUIRE(is.ok());
        REQUIRE(is->size() == was->size());
        for (size_t i = 0; i < is->size(); ++i) CHECK((*is)[i].id == (*was)[i].id);
      }
    }
    CHECK(other > test::seeds(2000) / 4);  // else nothing was shown
    CHECK(gone < 1000);
  }
}

TEST_CASE("who held a document counts also where somebody put it who had not heard of the end") {
  Channel channel(types::doc_type());
  channel.write(1, 1, node_time(1), types::doc_put_op("a", cbor("{\"x\":1}"), {}, true));
  const auto patch = *types::doc_ops_upon(
      channel.state, {types::doc_patch_op("a", cbor("{\"x\":4}"))}, 1);  // by who knows no more
  channel.write(1, 2, node_time(2), free_op("a", 1));
  channel.write(2, 1, node_time(3), types::doc_put_op("a", cbor("{\"x\":3}"), {}));
  channel.write(3, 1, node_time(4), patch.at(0));
  const std::string expected = seen(channel.type, channel.state, 4);
  CHECK(expected.starts_with("a={\"x\":3} "));
  channel.write(2, 2, node_time(9), types::doc_put_op("a", cbor("{}"), {}));
  const types::PastState past(channel.type, channel.state, channel.source, 4);
  CHECK(seen(channel.type, past, 4) == expected);
}

TEST_CASE("a large document as it was, which is not all in its row") {
  Channel channel(types::doc_type());
  const std::string large = "\"" + std::string(6000, 'x') + "\"";
  channel.write(1, 1, node_time(1), types::doc_put_op("d", cbor("{\"a\":" + large + "}"), {}));
  channel.write(1, 2, node_time(2), types::doc_patch_op("d", cbor("{\"b\":1}")));
  channel.write(1, 3, node_time(3), types::doc_patch_op("d", cbor("{\"a\":2}")));
  const types::PastState past(channel.type, channel.state, channel.source, 2);
  CHECK(shown((*types::doc_get(past, "d", 2))->value) == "{\"a\":" + large + ",\"b\":1}");
  CHECK(shown((*types::doc_get(channel.state, "d", 2))->value) == "{\"a\":2,\"b\":1}");
}

TEST_CASE("a page that takes too long ends where it is") {
  Channel channel(types::kv_type());
  uint64_t number = 0;
  for (const char key : std::string("abcdef")) {
    ++number;
    channel.write(1, number, node_time(number), types::kv_put_op({&key, 1}, cbor("1"), {}));
  }
  for (const bool reverse : {false, true}) {
    const types::PastState past(channel.type, channel.state, channel.source, 2,
                                [] { return true; });
    std::string found;
    std::optional<std::string> after;
    size_t pages = 0;
    do {
      const auto page = types::kv_list(past, "", after, 100, reverse, 2);
      for (const auto& [key, entry] : page->entries) found += key;
      after = past.stopped();
      ++pages;
    } while (after);
    CHECK(found == (reverse ? "ba" : "ab"));
    CHECK(pages == 7);
  }
}

TEST_CASE("of what is from before, nothing is read but the row") {
  Channel channel(types::kv_type());
  for (uint64_t i = 1; i <= 1000; ++i)
    channel.write(1, i, node_time(i), types::kv_put_op("k", cbor(std::to_string(i)), {}));
  channel.state.visited = 0;
  for (const uint64_t time_ms : {1000, 2000}) {
    const types::PastState past(channel.type, channel.state, channel.source, time_ms);
    CHECK(shown((*types::kv_get(past, "k"))->value) == "1000");
  }
  CHECK(channel.state.visited == 0);
  const types::PastState past(channel.type, channel.state, channel.source, 990);
  CHECK(shown((*types::kv_get(past, "k"))->value) == "990");
  CHECK(channel.state.visited < 20);
}

TEST_CASE("the history of a key is all its writes, the latest first") {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    Channel channel(types::kv_type());
    std::vector<types::Rank> expected;
    for (const Placed& placed : random_writes(channel, random)) {
      const auto op = channel.type.read(placed.op);
      if (op->key == "a") expected.push_back(types::rank_of(placed.at.id, op->stamp));
    }
    std::ranges::sort(expected, std::greater());
    const size_t limit = 1 + random() % 5;
    std::vector<types::OpId> found;
    std::optional<std::string> after;
    do {
      const auto page = types::kv_history(channel.state, channel.source, "a", after, limit);
      REQUIRE(page.ok());
      if (expected.empty()) CHECK_FALSE(*page);
      if (!*page) break;
      CHECK(((*page)->entries.size() == limit || !(*page)->next));
      for (const types::KvEntry& entry : (*page)->entries) found.push_back(entry.id);
      after = (*page)->next;
    } while (after);
    REQUIRE(found.size() == expected.size());
    for (size_t i = 0; i < found.size(); ++i) CHECK(found[i] == expected[i].id);
  }
}
