#include "types/doc.h"
#include "support/seeds.h"

#include <random>
#include <ranges>
#include <set>

#include "compacting.h"
#include "types/doc_index_builder.h"
#include "types/doc_row.h"
#include "types/lww.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr uint64_t kNow = 1;

std::string read(const types::StateReader& state, uint64_t now_ms = kNow) {
  const auto entry = types::doc_get(state, "d", now_ms);
  REQUIRE(entry.ok());
  return *entry ? shown((*entry)->value) : "none";
}

void change_index(types::State& state, const std::string& path, bool drop) {
  types::DocIndexBuilder builder;
  REQUIRE(builder.load(state).ok());
  REQUIRE(builder.change(state, path, drop).ok());
  REQUIRE(builder.advance(types::doc_type(), state, [](size_t) { return true; }).ok());
}

/// An indexed place is found by what the document has there, and by nothing else.
void check_index(const types::StateReader& state, const std::string& path) {
  const auto document = types::doc_get(state, "d", kNow);
  const auto value = *document ? types::doc_cell((*document)->value, path) : types::Cell();
  const bool there = document->has_value();
  size_t rows = 0;
  const Bytes all = types::doc_index_rows(path), its = types::doc_index_key(path, *value);
  REQUIRE(state
              .scan(types::Space::index, all, types::after_prefix(all), false,
                    [&](BytesView row, BytesView) {
                      rows += row.starts_with(its) && types::doc_index_id(row) == "d" ? 1 : 2;
                      return true;
                    })
              .ok());
  CHECK(rows == size_t{there});
}

/// RFC 7396, as it says it.
json::Value merged(json::Value target, const json::Value& patch) {
  if (!patch.is(json::Kind::object)) return patch;
  if (!target.is(json::Kind::object)) target = *json::parse("{}");
  for (const auto& [name, value] : patch.members) {
    const auto at = std::ranges::find(target.members, name, &json::Member::name);
    const bool there = at != target.members.end();
    if (value.is(json::Kind::null)) {
      if (there) target.members.erase(at);
    } else if (there) {
      at->value = merged(std::move(at->value), value);
    } else {
      target.members.push_back({name, merged(*json::parse("{}"), value)});
    }
  }
  return target;
}

/// The rule of document.h, word by word, on all operations at once.
std::string by_hand(const std::vector<Placed>& all) {
  struct Known {
    types::Rank rank;
    types::Operation op;
    list::PublicKey writer;
  };
  std::vector<Known> ops;
  for (const Placed& placed : all) {
    const auto op = types::doc_type().read(placed.op);
    ops.push_back({types::rank_of(placed.at.id, op->stamp), *op, placed.at.writer});
  }
  std::ranges::sort(ops, {}, &Known::rank);
  types::Rank over;
  std::set<list::PublicKey> holders;
  std::optional<json::Value> document;
  bool deleted = false;
  for (const auto& [rank, op, writer] : ops) {
    const bool last_freed = op.word == "!free" && holders.erase(op.holder) && holders.empty();
    if (op.word == "over" || last_freed) {
      over = rank;
      holders.clear();
      document.reset();
    }
    if (op.word == "del") deleted = true;
    if (op.word == "put") holders.clear();
    if (op.word == "!hold") holders.insert(writer);
    if (op.word == "put" || op.word == "!hold")
      document = *json::parse(shown(op.value));
    else if (op.word == "patch" && op.upon.value_or(UINT64_MAX) >= over.stamp)
      document = merged(document.value_or(*json::parse("{}")), *json::parse(shown(op.value)));
    else
      continue;
    deleted = false;
  }
  return document && !deleted ? shown(*ipld::cbor_from_json(*document)) : "none";
}

/// Writers on replicas of their own, which hear of each other when `meet` says so.
struct Writers {
  struct One {
    Channel channel{types::doc_type()};
    size_t heard = 0;
  };

  /// At this time, as the engine writes it.
  void write(int who, uint64_t time, const Bytes& op, uint64_t now_ms = kNow) {
    One& one = writers.at(static_cast<size_t>(who));
    auto ops = types::doc_ops_upon(one.channel.state, {op}, now_ms);
    REQUIRE(ops.ok());
    const uint64_t number = ++numbers[who];
    for (uint32_t i = 0; i < ops->size(); ++i) {
      const types::OpId id{time, list_id(who), number, i};
      const auto stamp = types::doc_type().stamp(one.channel.state, id, (*ops)[i], 0);
      REQUIRE(stamp.ok());
      if (*stamp) (*ops)[i] = types::with_stamp((*ops)[i], *stamp);
      all.push_back({{id, writer_of(who)}, (*ops)[i]});
      by.push_back(who);
      one.channel.apply(all.back());
    }
    for (auto& [other, replica] : writers)
      replica.channel.source.nodes[{list_id(who), time}] = {writer_of(who), {}, *ops};
  }
  void patch(int who, uint64_t time, std::string_view json_text) {
    write(who, time, types::doc_patch_op("d", cbor(json_text)));
  }
  void put(int who, uint64_t time, std::string_view json_text) {
    write(who, time, types::doc_put_op("d", cbor(json_text), std::nullopt));
  }
  void del(int who, uint64_t time) { write(who, time, types::doc_del_op("d")); }
  void hold(int who, uint64_t time, std::string_view json_text) {
    write(who, time, types::doc_put_op("d", cbor(json_text), std::nullopt, true));
  }
  /// `who` says that `holder` is gone.
  void free(int who, uint64_t time, int holder) {
    write(who, time, types::doc_type().ephemeral_rules()->free_op("d", writer_of(holder)));
  }
  /// Everybody has everything; what all of them read.
  std::string meet() {
    std::string found;
    for (auto& [who, one] : writers) {
      for (; one.heard < all.size(); ++one.heard)
        if (by[one.heard] != static_cast<int>(who)) one.channel.apply(all[one.heard]);
      const std::string here = read(one.channel.state);
      CHECK((found.empty() || found == here));
      found = here;
    }
    CHECK(found == by_hand(all));
    return found;
  }

  std::map<size_t, One> writers = [] {
    std::map<size_t, One> out;
    for (size_t who = 1; who <= 3; ++who) out.try_emplace(who);
    return out;
  }();
  std::map<int, uint64_t> numbers;
  std::vector<Placed> all;
  std::vector<int> by;
};

}  // namespace

TEST_CASE("a patch between two documents says what differs, where one can") {
  struct Case {
    const char *from, *to, *patch;  // null: there is none
  };
  for (const auto& [from, to, patch] : {
           Case{"{}", "{}", "{}"},
           {R"({"a":1,"b":2})", R"({"a":1,"b":3})", R"({"b":3})"},
           {R"({"a":1,"b":2})", R"({"c":1})", R"({"a":null,"b":null,"c":1})"},
           {R"({"a":{"b":1,"c":[1]}})", R"({"a":{"b":1,"c":[2]}})", R"({"a":{"c":[2]}})"},
           {R"({"a":{"b":1}})", R"({"a":{}})", R"({"a":{"b":null}})"},
           {R"({"a":{"b":1}})", R"({"a":1})", R"({"a":1})"},
           {R"({"a":1})", R"({"a":{"b":{}}})", R"({"a":{"b":{}}})"},
           {R"({"n":null,"a":1})", R"({"n":null,"a":2})", R"({"a":2})"},
           {R"({"a":1})", R"({"a":[null]})", R"({"a":[null]})"},
           {R"({"a":1})", R"({"a":null})", nullptr},
           {R"({"a":1})", R"({"a":{"b":null}})", nullptr},
       }) {
    CAPTURE(from);
    CAPTURE(to);
    const auto made = types::patch_between(cbor(from), cbor(to));
    CHECK((made ? shown(*made) : "none") == (patch ? patch : "none"));
  }
  const std::string name(2100, 'x');  // on no way to a place
  CHECK_FALSE(types::patch_between(cbor("{}"), cbor("{\"" + name + "\":1}")));
}

TEST_CASE("changes of different fields both count") {
  Writers w;
  w.patch(1, 10, R"({"a":1})");
  w.patch(2, 11, R"({"b":{"c":2}})");
  CHECK(w.meet() == R"({"a":1,"b":{"c":2}})");
  w.patch(1, 20, R"({"b":{"d":3}})");
  w.patch(2, 21, R"({"a":null,"b":{"c":4}})");
  w.patch(3, 19, R"({"b":5})");
  CHECK(w.meet() == R"({"b":{"c":4,"d":3}})");
}

TEST_CASE("of two puts the later stands, and later patches on it") {
  Writers w;
  w.put(1, 10, R"({"a":1,"b":1})");
  w.put(2, 11, R"({"a":2})");
  w.patch(3, 12, R"({"c":3})");
  CHECK(w.meet() == R"({"a":2,"c":3})");
  w.put(1, 5, R"({"d":4})");  // its clock is behind: it replaces what it had seen
  CHECK(w.meet() == R"({"d":4})");
}

TEST_CASE("a deletion is the last word, or it was not said") {
  Writers w;
  w.put(1, 10, R"({"a":1,"b":1})");
  w.meet();
  w.del(1, 20);
  w.patch(2, 19, R"({"a":2})");
  CHECK(w.meet() == "none");
  SUBCASE("somebody goes on who had not seen it") {
    Writers late;
    late.put(1, 10, R"({"a":1,"b":1})");
    late.meet();
    late.del(1, 20);
    late.patch(2, 21, R"({"a":2})");
    CHECK(late.meet() == R"({"a":2,"b":1})");
  }
  SUBCASE("somebody who had seen it begins anew") {
    w.patch(3, 30, R"({"c":3})");
    CHECK(w.meet() == R"({"c":3})");
    w.del(1, 40);
    w.patch(2, 50, R"({"d":4})");  // upon what it still saw
    w.meet();
    CHECK(w.meet() == R"({"c":3,"d":4})");
  }
  SUBCASE("a late change leaves no fragment") {
    Writers late;
    late.put(1, 10, R"({"a":1,"b":1})");
    late.meet();
    late.del(1, 20);
    late.patch(1, 21, R"({"c":3})");
    late.patch(2, 30, R"({"a":2})");
    CHECK(late.meet() == R"({"c":3})");
    late.put(3, 5, R"({"whole":true})");
    CHECK(late.meet() == R"({"whole":true})");
  }
}

TEST_CASE("who writes after a document expired begins anew") {
  Writers w;
  w.write(1, 10, types::doc_put_op("d", cbor(R"({"a":1})"), 500), 100);
  w.patch(2, 11, "{}");
  w.meet();
  const auto& state = w.writers.at(1).channel.state;
  CHECK(read(state, 499) == R"({"a":1})");
  CHECK(read(state, 500) == "none");
  w.write(1, 20, types::doc_patch_op("d", cbor(R"({"b":2})")), 499);
  CHECK(read(state, 499) == R"({"a":1,"b":2})");
  w.write(1, 30, types::doc_patch_op("d", cbor(R"({"c":3})")), 500);
  CHECK(w.meet() == R"({"c":3})");
}

TEST_CASE("what ended a document stays while the next end of it may be taken back") {
  constexpr uint64_t kMillisecond = 1 << 16;
  Channel channel(types::doc_type());
  channel.write(1, 1, 1 * kMillisecond, cbor(R"(["put","d",{"a":1}])"));
  const Placed end = channel.write(1, 2, 2 * kMillisecond, cbor(R"(["over","d"])"));
  channel.write(2, 1, 3 * kMillisecond,
                types::with_stamp(cbor(R"(["put","d",{"b":2}])"), 20 * kMillisecond));
  const Placed next_end = channel.write(3, 1, 11 * kMillisecond, cbor(R"(["over","d"])"));
  const auto had_its_day = [&](uint64_t since_ms) {
    return verdict_of(channel, end, {since_ms}).fate == Fate::dead;
  };
  CHECK_FALSE(had_its_day(11));
  CHECK(had_its_day(12));
  // A patch of what it ended, by somebody who had not seen that, is for nothing.
  channel.undo(next_end);
  channel.write(4, 1, 12 * kMillisecond,
                types::with_stamp(cbor(R"(["patch","d",{"c":3},65536])"), 21 * kMillisecond));
  CHECK(read(channel.state) == R"({"b":2})");
}

TEST_CASE("a document that is held ends with the last who holds it") {
  Writers w;
  w.hold(1, 10, R"({"a":1})");
  w.meet();
  w.hold(2, 20, R"({"a":2})");
  w.patch(3, 21, R"({"b":3})");
  CHECK(w.meet() == R"({"a":2,"b":3})");
  w.free(3, 30, 2);
  CHECK(w.meet() == R"({"a":2,"b":3})");
  SUBCASE("with all that was made upon it, seen or not") {
    w.free(3, 40, 1);
    w.patch(2, 50, R"({"c":4})");
    CHECK(w.meet() == "none");
    w.patch(2, 60, R"({"d":5})");
    CHECK(w.meet() == R"({"d":5})");
  }
  SUBCASE("unless somebody else held it meanwhile") {
    w.free(3, 40, 1);
    w.hold(2, 39, R"({"e":6})");
    CHECK(w.meet() == R"({"e":6})");
  }
  SUBCASE("unless it was made an ordinary one") {
    w.put(2, 39, R"({"f":7})");
    w.free(3, 40, 1);
    CHECK(w.meet() == R"({"f":7})");
  }
}

TEST_CASE("who was taken for gone holds again what nobody else decided about") {
  const types::EphemeralRules& holding = *types::doc_type().ephemeral_rules();
  Writers w;
  const auto again = [&] {
    const Channel& channel = w.writers.at(1).channel;
    const auto ops = holding.hold_again(channel.state, channel.source, "d", writer_of(1), kNow);
    REQUIRE(ops.ok());
    return ops->size();
  };
  CHECK(again() == 0);
  w.hold(1, 10, R"({"a":1})");
  w.meet();
  w.free(2, 20, 1);
  CHECK(w.meet() == "none");
  CHECK(again() == 2);  // `over`, and the document
  SUBCASE("another holds it by now: what that one put stays") {
    w.hold(3, 30, R"({"b":2})");
    w.meet();
    const Channel& channel = w.writers.at(1).channel;
    const auto ops = holding.hold_again(channel.state, channel.source, "d", writer_of(1), kNow);
    REQUIRE(ops->size() == 1);
    w.write(1, 40, ops->front());
    CHECK(w.meet() == R"({"b":2})");
  }
  SUBCASE("its time is over") {
    w.write(1, 30, types::doc_put_op("d", cbor("{}"), 500, true));
    w.free(2, 40, 1);
    w.meet();
    const Channel& channel = w.writers.at(1).channel;
    CHECK(holding.hold_again(channel.state, channel.source, "d", writer_of(1), 499)->size() == 2);
    CHECK(holding.hold_again(channel.state, channel.source, "d", writer_of(1), 500)->empty());
  }
  SUBCASE("it was deleted") {
    w.hold(3, 30, R"({"b":2})");
    w.del(2, 40);
    w.meet();
    CHECK(again() == 0);
  }
  SUBCASE("it is an ordinary one") {
    w.put(2, 30, R"({"b":2})");
    w.meet();
    CHECK(again() == 0);
  }
}

TEST_CASE("any writers, any order, and all that was undone") {
  static constexpr const char* kPatches[] = {R"({})",
                                             R"({"a":1})",
                                             R"({"a":null})",
                                             R"({"a":{}})",
                                             R"({"a":{"b":2}})",
                                             R"({"a":{"b":null}})",
                                             R"({"a":{"b":{"c":[]}},"d":4})",
                                             R"({"d":{"a":5}})"};
  for (uint64_t seed = 0; seed < test::seeds(3000); ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    Writers w;
    types::State& indexed = w.writers.at(1).channel.state;
    for (const char* path : {"/a", "/d", "/a/b"}) change_index(indexed, path, false);
    for (int left = 2 + static_cast<int>(random() % 12); left > 0; --left) {
      const int who = 1 + static_cast<int>(random() % 3);
      const uint64_t time = 10 * (1 + random() % 60) + w.all.size() % 10;  // each its own
      const char* json_text = kPatches[random() % std::size(kPatches)];
      const uint64_t what = random() % (seed % 2 ? 8 : 12);
      if (what == 0)
        w.put(who, time, json_text);
      else if (what == 1)
        w.del(who, time);
      else if (what == 8 || what == 9)
        w.hold(who, time, json_text);
      else if (what > 9)
        w.free(who, time, 1 + static_cast<int>(random() % 3));
      else
        w.patch(who, time, json_text);
      if (random() % 4 == 0) w.meet();
    }
    w.meet();
    for (const char* path : {"/a", "/d", "/a/b"}) check_index(indexed, path);
    // Some of it is taken back, in one run.
    Channel& channel = w.writers.at(1).channel;
    std::vector<Placed> left;
    channel.in_a_run = true;
    for (const Placed& placed : w.all)
      if (random() % 3 == 0)
        channel.undo(placed);
      else
        left.push_back(placed);
    channel.in_a_run = false;
    channel.finish();
    CHECK(read(channel.state) == by_hand(left));
    change_index(indexed, "/d", true);
    change_index(indexed, "/a/b/c", false);
    for (const char* path : {"/a", "/a/b", "/a/b/c"}) check_index(indexed, path);
  }
}

TEST_CASE("doc: removed fields are not visited by reads and patches, in any order of arrival") {
  Channel c(types::doc_type()), ordered(types::doc_type());
  std::vector<Placed> all;
  const auto add = [&](const std::string& patch) {
    const uint64_t number = all.size() + 1;
    all.push_back(ordered.write(1, number, number << 16, types::doc_patch_op("d", cbor(patch))));
  };
  constexpr size_t kRemoved = 1'000;
  for (size_t i = 0; i < kRemoved; ++i) add(R"({"jobs":{"job)" + std::to_string(i) + R"(":null}})");
  for (const Placed& placed : all) c.apply(placed);
  SUBCASE("a current row") {}
  SUBCASE("a row of format 4") {
    auto row = *types::doc_row_from(**c.state.get(types::Space::state, "d"));
    row.removed_bytes.reset();
    row.value.clear();
    REQUIRE(c.state.put(types::Space::state, "d", encode(row)).ok());
    CHECK(read(c.state) == R"({"jobs":{}})");
  }
  add(R"({"first":1})");
  c.apply(all.back());

  std::mt19937 random(1);
  for (int round = 0; round < 50; ++round) {
    for (int i = 0; i < 4; ++i) {
      std::string patch = std::array{"null", "{}", "1", "[2]"}[random() % 4];
      for (size_t depth = 1 + random() % 3; depth > 0; --depth)
        patch.insert(0, random() % 2 ? R"({"a":)" : R"({"b":)") += '}';
      add(patch);
    }
    std::shuffle(all.end() - 4, all.end(), random);
    c.state.visited = 0;
    for (const Placed& placed : std::span(all).last(4)) c.apply(placed);
    CHECK(read(c.state) == by_hand(all));
    CHECK(c.state.visited < kRemoved / 10);
    CHECK(*c.state.get(types::Space::state, "d") == *ordered.state.get(types::Space::state, "d"));
  }
}

TEST_CASE("doc: a release covers an absent put only if a hold lies between them") {
  Writers w;
  w.hold(1, 10, "{}");
  w.free(1, 30, 1);
  const Bytes put = types::doc_put_op("d", cbor("{}"), std::nullopt);
  const auto covers = [&](uint64_t stamp) {
    const types::CrdtType& type = types::doc_type();
    return type.cover(w.writers.at(1).channel.state, {}, *type.read(put), stamp, {})->complete;
  };
  CHECK(covers(5));
  CHECK_FALSE(covers(20));
}
