#include "types/doc_conflicts.h"

#include <random>

#include "base/limits.h"
#include "channel.h"
#include "types/conflict_tracker.h"
#include "types/doc.h"
#include "types/replaced_values.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

/// Devices that write the document "d". Each has a list of its own, and each write is later than
/// the one before.
struct Devices {
  Devices() {
    put(1, R"({"status":"open","lines":{"a":{"n":1}}})");
    meet();
  }
  Placed write(int device, Bytes op) { return write(device, std::vector{std::move(op)}).back(); }
  /// Writes one node.
  std::vector<Placed> write(int device, std::vector<Bytes> ops) {
    list::ClockMap& seen = seen_by[device];
    auto placed =
        channel.node(device, ++all[list_id(device)].number, time += 1 << 16, std::move(ops), seen);
    std::vector<list::At> positions;
    for (const auto& [list, position] : seen) positions.push_back({list, position});
    const types::Causality causality{positions, tracker};
    for (Placed one : placed) {
      one.at.causality = &causality;
      channel.apply(one);
    }
    update();
    return placed;
  }
  void update() { REQUIRE(tracker.update(channel.state, channel.source, context)); }
  void revoke(const Placed& placed) { revoke(std::vector{placed}); }
  void revoke(const std::vector<Placed>& node) {
    const types::Causality causality{{}, tracker};
    for (Placed placed : node) {
      placed.at.causality = &causality;
      channel.undo(placed);
    }
    update();
  }
  /// Erases an operation as compaction does, and moves the window's start past all writes so far.
  void compact(Placed placed) {
    placed.at.causality = nullptr;
    channel.undo(placed);
    channel.source.nodes.erase({placed.at.id.list, placed.at.id.time});
    context.since_ms = (time >> 16) + 1;
    context.saw_compaction = [](const auto&, const auto&) { return true; };
  }
  void expire(uint64_t learned_ms, uint64_t ended_ms = 0) {
    const types::ConflictCutoffs cutoffs{context.purged_ms, learned_ms, ended_ms};
    std::optional<Bytes> cursor;
    do REQUIRE(tracker.expire(channel.state, cursor, cutoffs, context.now_ms));
    while (cursor);
  }
  void resolve(bool restore) {
    meet();
    const auto ops = types::resolving_ops(channel.state, "d", stored(), restore);
    write(3, *types::doc_ops_upon(channel.state, *ops, 0));
  }
  std::string value() const {
    const auto entry = *types::doc_get(channel.state, "d", 0);
    return entry ? shown(entry->value) : "none";
  }
  void put(int device, const char* value) {
    write(device, types::doc_put_op("d", cbor(value), {}));
  }
  Placed patch(int device, const char* value) {
    return write(device, types::doc_patch_op("d", cbor(value), 1 << 16));
  }
  /// Returns the patches that `ops` need in a node that names no other list.
  types::KeepingOps keeping_ops(const std::vector<Bytes>& ops) const {
    return *types::keep_replaced_values(channel.state, channel.source, context, ops,
                                        [](const types::OpId&) { return false; });
  }
  void meet() { seen_by[1] = seen_by[2] = seen_by[3] = all; }

  types::DocConflicts stored() const { return *types::doc_conflicts(channel.state, "d"); }
  /// Returns "path=value@device" for each.
  std::string conflicts() const {
    std::string out;
    const auto found = stored().lost;
    for (const types::DocConflict& one : found)
      out += (out.empty() ? "" : " ") + types::pointer_to(one.path) + '=' +
             (one.value.empty() ? "deleted" : shown(one.value)) + '@' +
             std::to_string(one.writer.raw[0] - 0x80);
    CHECK(*types::count_conflicts(channel.state) == found.size());
    return out;
  }

  Channel channel{types::doc_type()};
  types::ConflictTracker tracker;
  types::ConflictContext context{.now_ms = 1'000};
  uint64_t time = 0;
  list::ClockMap all;
  std::map<int, list::ClockMap> seen_by;
};

}  // namespace

TEST_CASE_FIXTURE(Devices, "conflicts: overwriting what one has seen is none") {
  patch(2, R"({"status":"paid"})");
  meet();
  patch(1, R"({"status":"sent"})");
  put(1, "{}");
  CHECK(conflicts() == "");
  CHECK(*channel.state.get(types::Space::index, types::conflicts_key("d")) == std::nullopt);
}

TEST_CASE_FIXTURE(Devices,
                  "conflicts: each writer's last value is listed until its field is written") {
  patch(1, R"({"status":"packed","a/~":1})");
  patch(1, R"({"status":"paid"})");
  patch(2, R"({"status":"late","a/~":2})");
  patch(3, R"({"status":"cancelled","note":1})");
  patch(3, R"({"status":"gone"})");
  CHECK(conflicts() == R"(/status="late"@2 /status="paid"@1 /a~1~0=1@1)");
  meet();
  patch(3, R"({"status":"gone"})");
  CHECK(conflicts() == "/a~1~0=1@1");
}

TEST_CASE_FIXTURE(Devices, "conflicts: equal patches are one, and equal puts are none") {
  for (const int device : {1, 2}) put(device, R"({"n":1,"none":null,"empty":{}})");
  CHECK(conflicts() == "");
  meet();
  for (const int device : {1, 2}) patch(device, R"({"n":2,"none":null})");
  CHECK(conflicts() == "/n=2@1");
}

TEST_CASE_FIXTURE(Devices, "conflicts: a put loses only the fields that differ") {
  put(1, R"({"status":"paid","lines":{"a":{"n":2},"b":{"n":1}}})");
  SUBCASE("to a patch") { patch(2, R"({"lines":{"a":{"n":3}}})"); }
  SUBCASE("to a put") { put(2, R"({"status":"paid","lines":{"b":{"n":1}}})"); }
  CHECK(conflicts() == "/lines/a/n=2@1");
}

TEST_CASE_FIXTURE(Devices, "conflicts: an edit against a removal") {
  SUBCASE("of a field, which loses") {
    patch(1, R"({"lines":{"a":null}})");
    patch(2, R"({"lines":{"a":{"n":5}}})");
    CHECK(conflicts() == "/lines/a=deleted@1");
  }
  SUBCASE("of the document, which loses") {
    write(1, types::doc_del_op("d"));
    patch(2, R"({"status":"paid"})");
    CHECK(conflicts() == "=deleted@1");
  }
  SUBCASE("of the document, which wins") {
    patch(2, R"({"status":"paid"})");
    write(1, types::doc_del_op("d"));
    write(3, types::doc_del_op("d"));
    CHECK(conflicts() == R"(/status="paid"@2)");
  }
  SUBCASE("of the document, which was then created again") {
    write(1, types::doc_over_op("d"));
    put(1, "{}");
    write(1, types::doc_patch_op("d", cbor(R"({"status":"new"})"), time));
    patch(2, R"({"status":"paid"})");
    CHECK(conflicts() == R"(/status="paid"@2)");
  }
  meet();
  write(3, types::doc_del_op("d"));
  CHECK(conflicts() == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: a void patch meets the first replacement that it missed") {
  const auto replace = [this](const char* value) {
    write(1, {types::doc_over_op("d"), types::doc_put_op("d", cbor(value), {})});
  };
  const auto patch_in_between = [this](const char* value) {
    time -= 3 << 15;
    patch(2, value);
    time += 1 << 16;
  };
  replace(R"({"status":"paid"})");
  replace(R"({"status":"sent"})");
  SUBCASE("which had the same value") {
    patch_in_between(R"({"status":"paid"})");
    CHECK(conflicts() == "");
  }
  SUBCASE("which had another value") {
    patch_in_between(R"({"status":"cancelled"})");
    CHECK(conflicts() == R"(/status="cancelled"@2)");
  }
}

TEST_CASE_FIXTURE(Devices,
                  "conflicts: a full version vector hides none within the history window") {
  patch(1, R"({"status":"paid"})");
  seen_by[2].clear();
  for (int list = 100; seen_by[2].size() < limits::kSeenMax; ++list)
    seen_by[2][list_id(list)] = {1};
  SUBCASE("within") { context.since_ms = 2; }
  SUBCASE("before") { context.since_ms = 3; }
  patch(2, R"({"status":"cancelled"})");
  CHECK(conflicts() == (context.since_ms == 2 ? R"(/status="paid"@1)" : ""));
}

TEST_CASE_FIXTURE(Devices, "conflicts: a writer can have a write without its dependencies") {
  patch(1, R"({"status":"paid"})");
  seen_by[2] = all;
  patch(2, R"({"note":1})");
  seen_by[3][list_id(2)] = all[list_id(2)];
  patch(3, R"({"status":"cancelled"})");
  CHECK(conflicts() == R"(/status="paid"@1)");
}

TEST_CASE_FIXTURE(Devices, "conflicts: equal results are none, unless they may be increments") {
  for (const int device : {1, 2, 3}) patch(device, R"({"status":"paid","total":7})");
  CHECK(conflicts() == "");
  meet();
  context.marks_additions = true;
  for (const int device : {1, 2}) patch(device, R"({"total":8})");
  CHECK(conflicts() == "");
  meet();
  for (const int device : {1, 2}) patch(device, R"({"total":9,"ptwop_adds":null})");
  CHECK(conflicts() == "/total=9@1");
}

TEST_CASE_FIXTURE(Devices, "conflicts: repeating a value beside another change does not end one") {
  patch(1, R"({"status":"paid"})");
  patch(2, R"({"status":"late"})");
  meet();
  const char* const saved = R"({"status":"late","note":1})";
  patch(3, saved);
  put(3, R"({"status":"late","note":2})");
  write(3, {types::doc_over_op("d"), types::doc_put_op("d", cbor(saved), {})});
  CHECK(conflicts() == R"(/status="paid"@1)");
  SUBCASE("a write that changes nothing does") { put(3, saved); }
  SUBCASE("a write that changes the value does") { put(3, R"({"status":"sent","note":3})"); }
  CHECK(conflicts() == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: they follow a revocation") {
  const Placed loser = patch(1, R"({"status":"paid"})"), winner = patch(2, R"({"status":"late"})");
  meet();
  revoke(patch(3, R"({"status":"sent"})"));
  CHECK(conflicts() == R"(/status="paid"@1)");
  SUBCASE("of the loser") { revoke(loser); }
  SUBCASE("of the winner") { revoke(winner); }
  CHECK(conflicts() == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: one outlasts its operation") {
  const Placed loser = patch(1, R"({"status":"paid"})");
  patch(2, R"({"status":"late"})");
  channel.undo(loser);
  channel.source.nodes.erase({loser.at.id.list, loser.at.id.time});
  patch(3, R"({"note":1})");
  expire(1'000);
  CHECK(conflicts() == R"(/status="paid"@1)");
  SUBCASE("a cutoff after its arrival erases it") { expire(1'001); }
  SUBCASE("a purge erases it") {
    context.purged_ms = time >> 16;
    expire(0);
  }
  SUBCASE("a writer that knows of the compaction ends it") {
    context.saw_compaction = [](const auto&, const auto&) { return true; };
    seen_by[2] = {{list_id(3), all[list_id(3)]}};
    patch(2, R"({"status":"late"})");
  }
  CHECK(conflicts() == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: one returns if the write that ended it is undone") {
  const Placed loser = patch(1, R"({"status":"paid"})");
  SUBCASE("in a document") { patch(2, R"({"status":"late"})"); }
  SUBCASE("in a deleted document") { write(2, types::doc_del_op("d")); }
  meet();
  compact(loser);
  const types::DocConflicts listed = stored();
  REQUIRE(conflicts() == R"(/status="paid"@1)");
  const Bytes keeping = types::keeping_patch(listed.lost[0].marker());
  for (const Bytes& op : {types::doc_patch_op("d", cbor(R"({"status":"sent"})")),
                          types::doc_patch_op("d", keeping), types::doc_del_op("d")}) {
    const std::vector<Placed> ending = write(3, *types::doc_ops_upon(channel.state, {op}, 0));
    REQUIRE(conflicts() == "");
    revoke(ending);
    CHECK(types::encode(stored()) == types::encode(listed));
  }
}

TEST_CASE_FIXTURE(Devices, "conflicts: what keeps an ended one from returning") {
  const Placed loser = patch(1, R"({"status":"paid"})");
  patch(2, R"({"status":"late"})");
  meet();
  const Placed ending = patch(3, R"({"status":"sent"})");
  const auto has_lost_value = [this] {
    return std::ranges::any_of(channel.state.index, [](const auto& row) {
      return row.second.find("paid") != Bytes::npos;
    });
  };
  SUBCASE("the revocation of the lost write") { revoke(loser); }
  SUBCASE("with the lost write compacted") {
    compact(loser);
    const uint64_t ended_ms = ending.at.id.time >> 16;
    expire(1'000, ended_ms);
    REQUIRE(has_lost_value());
    SUBCASE("another write that ends it") { patch(2, R"({"status":"gone"})"); }
    SUBCASE("its erasure") {
      SUBCASE("by a purge") {
        context.purged_ms = ended_ms;
        expire(0);
      }
      SUBCASE("by a cutoff after its arrival") { expire(1'001); }
      SUBCASE("by a cutoff after its end") { expire(0, ended_ms + 1); }
      CHECK_FALSE(has_lost_value());
      CHECK(tracker.is_empty());
    }
  }
  revoke(ending);
  CHECK(conflicts() == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: replaying a compacted history ends none") {
  const Placed base = patch(1, R"({"total":5})");
  meet();
  const Placed loser = patch(1, R"({"status":"paid","total":6})");
  const Placed winner = patch(2, R"({"status":"late","total":6})");
  meet();
  put(2, R"({"status":"late","total":6,"note":1})");
  const std::string open = R"(/total=6@1 /status="paid"@1)";
  REQUIRE(conflicts() == open);
  compact(base);
  compact(winner);
  SUBCASE("with the loser") { tracker.note_concurrent("d", {}); }
  SUBCASE("without it") { compact(loser); }
  seen_by[3].clear();  // It names no compacted list, so the `put` above is replayed.
  put(3, R"({"status":"late","total":6,"note":2})");
  CHECK(conflicts() == open);
  // A decision counts, even if it arrives after the window.
  context.since_ms += 10;
  patch(3, R"({"status":"sent","total":7})");
  CHECK(conflicts() == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: resolving keeps the winner or restores the lost value") {
  std::string lost;
  SUBCASE("a field") {
    patch(1, R"({"status":"paid"})");
    patch(2, R"({"status":"late"})");
    lost = R"({"lines":{"a":{"n":1}},"status":"paid"})";
  }
  SUBCASE("a field below a replaced object") {
    patch(1, R"({"lines":{"a":{"n":2}}})");
    patch(2, R"({"lines":0})");
    lost = R"({"lines":{"a":{"n":2}},"status":"open"})";
  }
  SUBCASE("the removal of an object") {
    patch(1, R"({"lines":null})");
    patch(2, R"({"lines":{"b":1}})");
    lost = R"({"status":"open"})";
  }
  SUBCASE("an edit of a deleted document") {
    patch(1, R"({"status":"paid"})");
    write(2, types::doc_del_op("d"));
    lost = R"({"lines":{"a":{"n":1}},"status":"paid"})";
  }
  SUBCASE("an empty document") {
    put(1, "{}");
    write(2, types::doc_del_op("d"));
    lost = "{}";
  }
  SUBCASE("a deletion") {
    write(1, types::doc_del_op("d"));
    patch(2, R"({"status":"late"})");
    lost = "none";
  }
  REQUIRE(conflicts() != "");
  Devices other = *this;
  const std::string winner = value();
  resolve(false);
  CHECK(value() == winner);
  CHECK(conflicts() == "");
  other.resolve(true);
  CHECK(other.value() == lost);
  CHECK(other.conflicts() == "");
}

TEST_CASE("conflicts: keeping patches end the same values as a version vector that names them") {
  const std::array values = {R"({})",
                             R"({"status":"paid"})",
                             R"({"status":"late","note":"a"})",
                             R"({"status":null})",
                             R"({"note":"b"})",
                             R"({"lines":"none"})",
                             R"({"lines":{}})",
                             R"({"lines":{"a":null}})",
                             R"({"lines":{"a":{"n":"2"},"b":{"n":"1"}}})"};
  size_t patches = 0, with_conflicts = 0;
  for (unsigned seed = 0; seed < 1'000; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    Devices named, unnamed;
    const auto any_ops = [&] {
      const Bytes value = cbor(values[random() % values.size()]);
      const auto kind = random() % 8;
      const Bytes op = kind == 0   ? types::doc_del_op("d")
                       : kind == 1 ? types::doc_put_op("d", value, {})
                                   : types::doc_patch_op("d", value);
      return *types::doc_ops_upon(named.channel.state, {op}, 0);
    };
    for (auto left = random() % 6; left > 0; --left) {
      const std::vector<Bytes> ops = any_ops();
      const auto device = static_cast<int>(1 + random() % 3);
      const bool meets = random() % 3 == 0;
      for (Devices* devices : {&named, &unnamed}) {
        if (meets) devices->meet();
        devices->write(device, ops);
      }
    }
    const std::vector<Bytes> ops = any_ops();
    named.seen_by[4] = named.all;
    named.write(4, ops);
    auto [all, inseparable] = unnamed.keeping_ops(ops);
    patches += all.size() + inseparable.size();
    for (const auto& more : {inseparable, ops}) all.insert(all.end(), more.begin(), more.end());
    unnamed.write(4, all);
    CHECK(unnamed.value() == named.value());
    CHECK(unnamed.conflicts() == named.conflicts());
    with_conflicts += !named.conflicts().empty();
  }
  CHECK(patches > 500);
  CHECK(with_conflicts > 50);
}

TEST_CASE_FIXTURE(Devices, "conflicts: which keeping patches a write needs") {
  const auto count = [this](const Bytes& op) {
    const types::KeepingOps ops = keeping_ops({op});
    return std::pair<int, int>(ops.separable.size(), ops.inseparable.size());
  };
  CHECK(count(types::doc_patch_op("d", cbor(R"({"note":1})"))) == std::pair(0, 0));
  CHECK(count(types::doc_put_op("d", cbor(R"({"status":"open"})"), {})) == std::pair(1, 0));
  CHECK(count(types::doc_del_op("d")) == std::pair(2, 0));
  SUBCASE("one for a deleted document must share the write's node") {
    patch(2, R"({"status":"paid"})");
    write(1, types::doc_del_op("d"));
    CHECK(count(types::doc_del_op("d")) == std::pair(0, 1));
  }
  SUBCASE("a document with too many values gets none") {
    for (size_t field = 2; field < types::kKeptValuesMax; ++field)
      patch(1, ("{\"" + std::to_string(field) + "\":1}").c_str());
    CHECK(count(types::doc_del_op("d")) == std::pair<int, int>(types::kKeptValuesMax, 0));
    patch(1, R"({"last":1})");
    CHECK(count(types::doc_del_op("d")) == std::pair(0, 0));
  }
}
