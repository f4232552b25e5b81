// The items of a list: large nodes are read once.
#include "engine/blocks/pack_items.h"

#include <doctest/doctest.h>

#include "base/limits.h"
#include "list/pack.h"
#include "memory_store.h"

using namespace ptwop;

namespace {

/// Nodes 1 to 5, of which 2, 3 and 5 are large.
struct StoredList {
  test::MemoryStore store;
  engine::PackItems items{store};
  std::vector<Bytes> expected = std::vector<Bytes>(5);

  StoredList() {
    for (uint64_t number = 1; number <= 5; ++number) put(number, number != 1 && number != 4, 'a');
  }
  void put(uint64_t number, bool large, char filling) {
    const Bytes node(number + (large ? limits::kInlineNodeBytesMax : 0), filling);
    expected[number - 1] = list::item_of(node);
    change(engine::Change::Kind::put, number, node);
  }
  void change(engine::Change::Kind kind, uint64_t number, const Bytes& node = {}) {
    REQUIRE(
        store.commit({{kind, engine::Table::nodes, engine::node_key(1, {}, number), node}}, false)
            .ok());
  }
  /// The numbers of those that were read from the store.
  std::string read(uint64_t unchanged) {
    std::string out;
    std::vector<Bytes> found;
    const auto take = [&](engine::PackItems::Item item) {
      if (!item.node.empty()) out += std::to_string(item.number);
      found.push_back(std::move(item.bytes));
      return true;
    };
    REQUIRE(items.each({1, {}, 1, 5, unchanged}, take).ok());
    CHECK(found == expected);
    return out;
  }
};

}  // namespace

TEST_CASE("large nodes of a tail are read once, unless the list has others there") {
  StoredList list;
  CHECK(list.read(5) == "12345");
  CHECK(list.read(5) == "14");
  list.put(3, false, 'b');
  list.put(4, true, 'b');
  list.put(5, true, 'b');
  CHECK(list.read(2) == "1345");
  CHECK(list.read(5) == "13");
}

TEST_CASE("no item stands in the place of a node that is missing") {
  for (const bool known : {false, true})
    for (const uint64_t missing : {1, 4}) {
      StoredList list;
      if (known) list.read(5);
      list.change(engine::Change::Kind::erase, missing);
      uint64_t last = 0;
      const auto take = [&](const engine::PackItems::Item& item) {
        return (last = item.number) > 0;
      };
      REQUIRE(list.items.each({1, {}, 1, 5, 5}, take).ok());
      CHECK(last == missing - 1);
      CHECK(list.items.all({1, {}, 1, 5, 5}).error().code == Code::corrupt);
    }
}
