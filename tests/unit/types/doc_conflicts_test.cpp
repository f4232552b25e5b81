#include "types/doc_conflicts.h"

#include "base/limits.h"
#include "channel.h"
#include "types/doc.h"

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
  void write(int device, Bytes op) {
    list::ClockMap& seen = seen_by[device];
    auto placed = channel.node(device, ++all[list_id(device)].number, time += 1 << 16, {op}, seen);
    std::vector<list::At> positions;
    for (const auto& [list, position] : seen) positions.push_back({list, position});
    const types::Causality causality{positions};
    placed[0].at.causality = &causality;
    channel.apply(placed[0]);
  }
  void put(int device, const char* value) {
    write(device, types::doc_put_op("d", cbor(value), {}));
  }
  void patch(int device, const char* value) {
    write(device, types::doc_patch_op("d", cbor(value), 1 << 16));
  }
  void meet() { seen_by[1] = seen_by[2] = seen_by[3] = all; }

  bool is_hinted() const { return !types::doc_hints(channel.state, "", {}, 9)->empty(); }
  /// Returns "path=value@device" for each.
  std::string conflicts(uint64_t since_ms = 0) const {
    std::string out;
    const auto found = types::doc_conflicts(channel.state, channel.source, "d", 1'000, since_ms);
    for (const types::DocConflict& one : *found)
      out += (out.empty() ? "" : " ") + types::pointer_to(one.path) + '=' +
             (one.value.empty() ? "deleted" : shown(one.value)) + '@' +
             std::to_string(one.writer.raw[0] - 0x80);
    if (!out.empty()) CHECK(is_hinted());
    return out;
  }

  Channel channel{types::doc_type()};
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
  CHECK_FALSE(is_hinted());
  REQUIRE(types::add_doc_hints(channel.state));
  CHECK(is_hinted());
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

TEST_CASE_FIXTURE(Devices,
                  "conflicts: a full version vector hides none within the history window") {
  patch(1, R"({"status":"paid"})");
  seen_by[2].clear();
  for (int list = 100; seen_by[2].size() < limits::kSeenMax; ++list)
    seen_by[2][list_id(list)] = {1};
  patch(2, R"({"status":"cancelled"})");
  CHECK(conflicts(2) == R"(/status="paid"@1)");
  CHECK(conflicts(3) == "");
}

TEST_CASE_FIXTURE(Devices, "conflicts: a writer can have a write without its dependencies") {
  patch(1, R"({"status":"paid"})");
  seen_by[2] = all;
  patch(2, R"({"note":1})");
  seen_by[3][list_id(2)] = all[list_id(2)];
  patch(3, R"({"status":"cancelled"})");
  CHECK(conflicts() == R"(/status="paid"@1)");
}
