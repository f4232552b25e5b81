// Conflicts in a state from before they were stored.
#include <doctest/doctest.h>

#include "ipld/dag_cbor.h"
#include "replicas.h"
#include "types/doc.h"
#include "types/doc_conflicts.h"

namespace ptwop::test {

TEST_CASE("migrations: conflicts are recorded, and the hints of format 5 are dropped") {
  using Kind = engine::Change::Kind;
  Network net(2, 1);
  const engine::ChannelRef channel = net[0].create("c", "doc");
  net[1].join(channel->address, "c");
  REQUIRE(net[0].grant("c", net[1].did(), "write"));
  const auto status = [](std::string_view text) {
    return ipld::CborWriter().map(1).key("status").text(text).take();
  };
  REQUIRE(net[0].write("c", types::doc_type(), {types::doc_put_op("d", status("new"), {})}));
  net.run_ms(5'000);
  REQUIRE(net[0].write("c", types::doc_type(), {types::doc_patch_op("d", status("paid"))}));
  REQUIRE(net[1].write("c", types::doc_type(), {types::doc_patch_op("d", status("late"))}));
  net.run_ms(5'000);
  const auto conflicts = [&] {
    return *types::doc_conflicts(engine::StateView(net[0].store(), channel->number), "d");
  };
  REQUIRE(conflicts().lost.size() == 1);
  const types::Rank lost = conflicts().lost[0].rank;
  const size_t rows = net[0].store().dump(engine::Table::index, channel->number).size();

  const Bytes index = engine::channel_prefix(channel->number);
  engine::Changes to_old{
      {Kind::erase_prefix, engine::Table::index, index + Bytes(types::kConflictPrefix), {}}};
  auto version = types::StateVersion::expiry_index;
  SUBCASE("without hints") {}
  SUBCASE("with hints") {
    version = types::StateVersion::conflict_hints;
    for (const char* id : {"d", "resolved"})
      to_old.push_back({Kind::put, engine::Table::index, index + types::conflicts_key(id), {}});
  }
  to_old.push_back({Kind::put, engine::Table::meta,
                    engine::meta_key(engine::Meta::stamps, channel->number),
                    be64(0) + static_cast<char>(version)});
  MemoryStore old;
  old.copy_from(net[0].store());
  REQUIRE(old.commit(to_old, true));
  net[0].restart_from(old);
  REQUIRE(conflicts().lost.size() == 1);
  CHECK(conflicts().lost[0].rank == lost);
  CHECK(net[0].info("c").channel->conflicts() == 1);
  CHECK(net[0].store().dump(engine::Table::index, channel->number).size() == rows);
}

}  // namespace ptwop::test
