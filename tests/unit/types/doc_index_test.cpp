#include <random>
#include <set>

#include "channel.h"
#include "support/seeds.h"
#include "types/doc.h"
#include "types/doc_index_builder.h"
#include "types/keys.h"
#include "types/log.h"

using namespace ptwop;
using namespace ptwop::test;

namespace {

constexpr const char* kIndexablePaths[] = {"/a", "/b", "/c"};
constexpr uint64_t kIndexedDocuments = 40;

std::set<Bytes> stored_entries(const types::StateReader& state, const Bytes& prefix) {
  std::set<Bytes> rows;
  const auto scanned =
      state.scan(types::Space::index, prefix, types::after_prefix(prefix), false,
                 [&](BytesView row, BytesView) { return rows.emplace(row).second; });
  REQUIRE(scanned.ok());
  return rows;
}

std::set<Bytes> expected_entries(const types::StateReader& state, const std::string& path) {
  std::set<Bytes> rows;
  for (uint64_t number = 0; number < kIndexedDocuments; ++number) {
    const std::string id = std::to_string(number);
    const auto document = types::doc_get(state, id, 1);
    if (*document)
      rows.insert(types::doc_index_key(path, *types::doc_cell((*document)->value, path), id));
  }
  return rows;
}

Bytes random_document_op(std::mt19937_64& random) {
  const std::string id = std::to_string(random() % kIndexedDocuments);
  const std::string number = std::to_string(random() % 5);
  const Bytes value =
      cbor("{\"" + std::string(1, static_cast<char>('a' + random() % 3)) + "\":" + number + "}");
  const uint64_t kind = random() % 5;
  if (kind == 0) return types::doc_del_op(id);
  return kind < 3 ? types::doc_put_op(id, value, {}) : types::doc_patch_op(id, value);
}

}  // namespace

TEST_CASE("an index that is built beside writes, undos and restarts is exact once it is listed") {
  size_t checked = 0;
  for (uint64_t seed = 0; seed < test::seeds(20); ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random(seed);
    Channel channel(types::doc_type());
    types::DocIndexBuilder builder;
    std::vector<Placed> applied;
    for (uint64_t step = 1; step <= 400; ++step) {
      const uint64_t action = random() % 50;
      if (action < 2) {
        REQUIRE(builder.change(channel.state, kIndexablePaths[random() % 3], action == 0).ok());
      } else if (action == 2) {
        builder = {};
        REQUIRE(builder.load(channel.state).ok());
      } else if (action < 15) {
        REQUIRE(
            builder
                .advance(types::doc_type(), channel.state, [&](size_t) { return random() % 8 > 0; })
                .ok());
      } else if (action < 25 && !applied.empty()) {
        std::swap(applied[random() % applied.size()], applied.back());
        channel.undo(applied.back());
        applied.pop_back();
      } else {
        applied.push_back(channel.write(1, step, step, random_document_op(random)));
      }
      const auto ready = *types::doc_indexed(channel.state);
      for (const std::string path : kIndexablePaths) {
        const auto stored = stored_entries(channel.state, types::doc_index_rows(path));
        if (std::ranges::count(ready, path) > 0) {
          REQUIRE(stored == expected_entries(channel.state, path));
          ++checked;
        } else if (!builder.indexes().pending) {
          REQUIRE(stored.empty());
        }
      }
    }
    for (const char* path : kIndexablePaths)
      REQUIRE(builder.change(channel.state, path, true).ok());
    REQUIRE(builder.advance(types::doc_type(), channel.state, [](size_t) { return true; }).ok());
    for (const char kind : {'\x04', '\x05', '\x06'})
      CHECK(stored_entries(channel.state, Bytes{'\0', kind}).empty());
  }
  CHECK(checked > 1'000);
}

TEST_CASE("a log's index follows deletions and undos") {
  Channel channel(types::log_type());
  const Placed add = channel.write(1, 1, 1, types::log_add_op(cbor(R"({"a":1})")));
  types::DocIndexBuilder builder;
  REQUIRE(builder.change(channel.state, "/a", false).ok());
  REQUIRE(builder.advance(types::log_type(), channel.state, [](size_t) { return true; }).ok());
  const types::OpId id = types::log_list(channel.state, {}, 1, false)->entries.at(0).id;
  const std::set<Bytes> indexed{types::doc_index_key("/a", int64_t{1}, types::op_id_bytes(id))};
  const auto stored = [&] { return stored_entries(channel.state, types::doc_index_rows("/a")); };
  CHECK(stored() == indexed);
  const Placed del = channel.write(2, 1, 2, *types::log_del_op(types::log_id(id)));
  CHECK(stored().empty());
  channel.undo(del);
  CHECK(stored() == indexed);
  channel.undo(add);
  CHECK(stored().empty());
  channel.apply(del);
  channel.apply(add);
  CHECK(stored().empty());
}

TEST_CASE("changes to other indexes do not delay a build") {
  Channel channel(types::doc_type());
  for (uint64_t number = 1; number <= 10; ++number)
    channel.write(1, number, number, types::doc_put_op(std::to_string(number), cbor("{}"), {}));
  types::DocIndexBuilder builder;
  REQUIRE(builder.change(channel.state, "/a", false).ok());
  for (uint64_t step = 1; step <= 11; ++step) {
    CHECK(builder.indexes().ready.empty());
    REQUIRE(builder.change(channel.state, "/b", step % 2 == 0).ok());
    REQUIRE(builder.advance(types::doc_type(), channel.state, [](size_t) { return false; }).ok());
  }
  CHECK(builder.indexes().ready == std::vector<std::string>{"/a"});
}
