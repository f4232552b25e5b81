// A channel with more lists than its pin can hold.
#include "engine/blocks/pins.h"

#include "alone.h"

using namespace ptwop;

TEST_CASE("the last pin stays while a channel has too many lists, and is replaced afterwards") {
  constexpr size_t kKuboBlockBytesMax = 2 << 20;
  constexpr uint32_t kChannel = 1;
  test::Alone alone;
  engine::World world(alone.ports(), std::move(*access::Identity::from_seed(Bytes(32, 'p'))));
  world.kubo.connected = true;
  engine::GarbageCollector garbage(world);
  engine::Pins pins(world, garbage);
  const ipld::Cid manifest = ipld::Cid::of("manifest"), root = ipld::Cid::of("root");
  const auto update = [&](size_t lists) {
    alone.puts.clear();
    pins.prepare(kChannel, manifest, "manifest", std::vector(lists, root));
    pins.send();
    for (const auto& [ticket, blocks] : alone.puts) {
      REQUIRE(blocks.back().bytes.size() <= kKuboBlockBytesMax);
      pins.on_stored(ticket, true);
      pins.on_pinned(blocks.back().cid, true);
    }
  };

  update(engine::kPinnedListsMax);
  REQUIRE(alone.pins.size() == 1);
  const ipld::Cid last = alone.pins[0].second;
  for (size_t more = 1; more <= 20; ++more) update(engine::kPinnedListsMax + 20 * more);
  CHECK(pins.count() == 0);
  CHECK(std::ranges::none_of(alone.pins, [&](const auto& pin) { return pin.first == last; }));

  update(3);
  const auto replaces_last = [&](const auto& pin) { return pin.first == last && pin.second; };
  CHECK(std::ranges::count_if(alone.pins, replaces_last) == 1);
}
