#include "sql/derived/read_ahead.h"

#include <doctest/doctest.h>

#include <random>

#include "engine/common/records.h"
#include "support/memory_store.h"

using namespace ptwop;

TEST_CASE("reading ahead changes no result, whatever the order of the lookups") {
  constexpr uint64_t kKeys = 3000;
  std::mt19937 random(1);
  for (const auto table : {engine::Table::state, engine::Table::index}) {
    const auto key = [](uint64_t i) {
      return engine::state_key(i < kKeys * 2 / 3 ? 1 : 2, (i < kKeys / 3 ? "o" : "p") + be64(i));
    };
    const auto store = std::make_shared<test::MemoryStore>();
    engine::Changes rows;
    for (uint64_t i = 0; i < kKeys; i += 1 + random() % 2)
      rows.push_back({engine::Change::Kind::put, table, key(i), Bytes(random() % 400, 'v')});
    REQUIRE(store->commit(std::move(rows), true));
    const auto reader = sqldb::with_read_ahead(store);
    for (const uint64_t stride : {1U, 3U, 50U, 1U})
      for (uint64_t next = 0; next < kKeys; next += stride) {
        const uint64_t i = random() % 300 ? next : random() % kKeys, width = random() % 5;
        const auto scan = [&](const engine::StoreReader& from) {
          std::vector<Bytes> keys;
          REQUIRE(from.scan(table, key(i), key(i + width), false, [&](BytesView its, BytesView) {
            keys.emplace_back(its);
            return keys.size() < 2;
          }));
          return keys;
        };
        REQUIRE(*reader->get(table, key(i)) == *store->get(table, key(i)));
        REQUIRE(scan(*reader) == scan(*store));
      }
  }
}
