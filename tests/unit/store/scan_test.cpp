// Scans across deleted rows: they return what a plain map would, and skip what they passed before.
#include <fmt/format.h>
#include <rocksdb/perf_context.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <random>
#include <thread>

#include "faulty_disk.h"
#include "support/seeds.h"

namespace ptwop::store {
namespace {

constexpr engine::Table kScanned = engine::Table::state;
using Rows = std::vector<std::pair<Bytes, Bytes>>;

Bytes numbered(uint64_t number) { return fmt::format("{:06}", number); }
/// In these tests a row's value is the time from which it is gone.
uint64_t gone_at(BytesView value) { return std::stoull(std::string(value)); }

struct ScanArguments {
  Bytes from, until;
  bool reverse = false;
  size_t limit = SIZE_MAX;
  std::optional<uint64_t> now_ms = {};  ///< Set to omit the rows that are gone.
};

Rows scanned(const engine::StoreReader& store, const ScanArguments& scan,
             const std::function<uint64_t(BytesView)>& gone_ms = gone_at) {
  Rows out;
  const auto visit = [&](BytesView key, BytesView value) {
    out.emplace_back(key, value);
    return out.size() < scan.limit;
  };
  const auto done = scan.now_ms ? store.scan_omitting(kScanned, scan.from, scan.until, scan.reverse,
                                                      {*scan.now_ms, gone_ms}, visit)
                                : store.scan(kScanned, scan.from, scan.until, scan.reverse, visit);
  CHECK(done.ok());
  return out;
}

Rows expected(const std::map<Bytes, Bytes>& model, const ScanArguments& scan) {
  Rows out;
  for (auto at = model.lower_bound(scan.from);
       at != model.end() && (scan.until.empty() || at->first < scan.until); ++at)
    if (!scan.now_ms || gone_at(at->second) > *scan.now_ms) out.emplace_back(*at);
  if (scan.reverse) std::ranges::reverse(out);
  out.resize(std::min(out.size(), scan.limit));
  return out;
}

TEST_CASE("a queue's first row is found without passing the deleted ones again") {
  constexpr uint64_t kRows = 5000;
  for (const bool reverse : {false, true})
    for (const bool tombstones : {false, true}) {
      Rig rig;
      engine::Changes all;
      for (uint64_t i = 0; i < kRows; ++i) all.push_back(put(kScanned, numbered(i), "9"));
      REQUIRE(rig.store->commit(all, false).ok());
      uint64_t steps = 0;
      const auto counted = [&](BytesView value) { return ++steps, gone_at(value); };
      rocksdb::get_perf_context()->Reset();
      for (uint64_t i = 0; i < kRows; i += 10) {
        const auto key = [&](uint64_t n) { return numbered(reverse ? kRows - 1 - n : n); };
        REQUIRE(scanned(*rig.store, {"", "", reverse, 1, 5}, counted) == Rows{{key(i), "9"}});
        engine::Changes taken;
        for (uint64_t n = i; n < i + 10; ++n)
          taken.push_back(tombstones ? put(kScanned, key(n), "0") : erase(kScanned, key(n)));
        REQUIRE(rig.store->commit(taken, false).ok());
      }
      steps += rocksdb::get_perf_context()->internal_delete_skipped_count;
      CHECK(steps < kRows / 10 * 200);  // from the start each time, it would be 2,500 on average
    }
}

TEST_CASE("scans agree with a map, whatever is written into the ranges that they skip") {
  constexpr uint64_t kKeys = 3000;
  std::mt19937_64 random(1);
  Rig rig;
  std::map<Bytes, Bytes> model, old_model;
  auto old = rig.store->as_now();
  for (uint64_t round = 0; round < test::seeds(400); ++round) {
    const uint64_t kind = random() % 8, first = random() % kKeys;
    const Bytes value = std::to_string(kind < 3 ? random() % 4 : 9);
    engine::Changes changes;
    for (uint64_t i = first, end = i + (kind < 4 ? random() % 900 : 1); i < end && i < kKeys; ++i) {
      changes.push_back(kind < 2 ? erase(kScanned, numbered(i))
                                 : put(kScanned, numbered(i), value));
      kind < 2 ? (void)model.erase(numbered(i)) : (void)(model[numbered(i)] = value);
    }
    REQUIRE(rig.store->commit(changes, false).ok());
    for (int i = 0; i < 4; ++i) {
      ScanArguments scan{random() % 2 ? numbered(random() % kKeys) : "",
                         random() % 2 ? numbered(random() % kKeys) : "", random() % 2 == 0,
                         random() % 2 ? SIZE_MAX : 1 + random() % 3};
      if (random() % 3) scan.now_ms = random() % 4;
      REQUIRE(scanned(*rig.store, scan) == expected(model, scan));
      if (i == 0) REQUIRE(scanned(*old, scan) == expected(old_model, scan));
    }
    if (random() % 10 == 0) {
      old = rig.store->as_now();
      old_model = model;
    }
  }
}

TEST_CASE("a row that is written while a scan passes its place is found by the next scan") {
  for (const int written_at : {500, 1100, 1900}) {  // during the first pass, and during the second
    Rig rig;
    engine::Changes all;
    for (uint64_t i = 0; i < 1000; ++i) all.push_back(put(kScanned, numbered(i), "0"));
    REQUIRE(rig.store->commit(all, false).ok());
    int calls = 0;
    const auto writing = [&](BytesView value) {
      if (++calls == written_at)
        CHECK(rig.store->commit({put(kScanned, numbered(400), "9")}, false).ok());
      return gone_at(value);
    };
    CHECK(scanned(*rig.store, {.now_ms = 5}, writing).empty());
    REQUIRE(calls >= written_at);
    CHECK(scanned(*rig.store, {.now_ms = 5}) == Rows{{numbered(400), "9"}});
  }
}

TEST_CASE("scans beside a writer miss no row" * doctest::test_suite("slow")) {
  constexpr uint64_t kKeys = 2000;
  Rig rig;
  engine::Changes all;
  for (uint64_t i = 0; i < kKeys; ++i) all.push_back(put(kScanned, numbered(i), i ? "0" : "9"));
  REQUIRE(rig.store->commit(all, false).ok());
  std::atomic<bool> stop = false;
  std::jthread writer([&] {  // moves the only live row
    std::mt19937_64 random(2);
    for (uint64_t at = 0; !stop;) {
      const uint64_t from = std::exchange(at, (at + 1 + random() % (kKeys - 1)) % kKeys);
      const engine::Changes move{put(kScanned, numbered(from), "0"),
                                 put(kScanned, numbered(at), "9")};
      CHECK(rig.store->commit(move, false).ok());
      std::this_thread::sleep_for(std::chrono::microseconds(random() % 500));
    }
  });
  for (int i = 0; i < 1000; ++i)
    CHECK(scanned(*rig.store, {.reverse = i % 2 == 0, .now_ms = 5}).size() == 1);
  stop = true;
}

TEST_CASE("a scan can be cancelled among omitted rows") {
  Rig rig;
  engine::Changes all;
  for (uint64_t i = 0; i < 5000; ++i) all.push_back(put(kScanned, numbered(i), "0"));
  REQUIRE(rig.store->commit(all, false).ok());
  const auto done =
      rig.store->scan_omitting(kScanned, "", "", false, {5, gone_at, [] { return true; }},
                               [](BytesView, BytesView) { return true; });
  REQUIRE(!done.ok());
  CHECK(done.error().code == Code::timed_out);
}

}  // namespace
}  // namespace ptwop::store
