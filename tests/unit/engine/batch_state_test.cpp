#include "engine/channel/batch_state.h"

#include <doctest/doctest.h>

#include <random>

#include "memory_state.h"

using namespace ptwop;

TEST_CASE("a batch reads what its state holds, whatever it has remembered") {
  std::mt19937 random(7);
  const auto some_key = [&] {
    Bytes key;
    for (size_t n = 1 + random() % 3; n > 0; --n) key += "\0d\xff"[random() % 3];
    return key;
  };
  for (int round = 0; round < 200; ++round) {
    test::MemoryState state;
    engine::BatchState batch(state, true);
    for (int step = 0; step < 200; ++step) {
      if (step == 50) batch.end_checks();
      const auto space = random() % 4 ? types::Space::index : types::Space::state;
      const Bytes key = some_key();
      if (random() % 16 == 0) REQUIRE(batch.put(space, key, "value").ok());
      if (random() % 8 == 0) REQUIRE(batch.erase(space, some_key()).ok());
      REQUIRE(*batch.get(space, key) == *state.get(space, key));
      const types::KeyRange range = types::keys_with(some_key());
      REQUIRE(*types::scan_keys(batch, space, range, 9) ==
              *types::scan_keys(state, space, range, 9));
    }
  }
}

TEST_CASE("a batch searches an empty part of the index only a few times") {
  test::MemoryState state;
  engine::BatchState batch(state, true);
  for (uint64_t entry = 0; entry < 1000; ++entry)
    REQUIRE(types::scan_keys(batch, types::Space::index, types::keys_with("d" + be64(entry)), 1)
                ->empty());
  CHECK(state.scans < 20);
}
