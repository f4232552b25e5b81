// A large transaction is committed as nodes, and applied in later turns.
#include "devices.h"
#include "engine/common/large_commit.h"

using namespace ptwop;
using namespace ptwop::test;
using sim::must;

namespace {

const Script kBlobTable = {"CREATE TABLE t(id INTEGER PRIMARY KEY, c0)", "PRAGMA user_version = 1"};
const std::string kEightRows =
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 8) INSERT INTO t SELECT i, 0 FROM "
    "n";
const std::string kLargeRows = "SELECT count(*) FROM t WHERE length(c0) = 200000";

bool is_half_applied(Devices& all) {
  return must(engine::is_applying_large_commit(all.disk(kTill), all.channel(kTill)->number));
}

/// Makes the till's disk fill up right after the commit that stores the transaction's nodes.
void fill_disk_after_nodes(Devices& all) {
  all.disk(kTill).committing = [&all](const engine::Changes&) {
    if (is_half_applied(all)) all.disk(kTill).full = true;
  };
}

}  // namespace

TEST_CASE("a large migration that is interrupted after its commit is shown whole or not at all") {
  Devices all(kBlobTable);
  all.write(kTill, kEightRows);
  all[kTill].share_steps = 500;  // A turn applies one node.
  all.restart(kTill);
  fill_disk_after_nodes(all);
  all.upgrade(kTill, {"UPDATE t SET c0 = randomblob(200000)", "PRAGMA user_version = 2"});
  REQUIRE(is_half_applied(all));
  const auto refused = all.query(kTill, kLargeRows);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Code::disk_full);

  all.disk(kTill).committing = nullptr;
  all.restart(kTill, false);
  CHECK(must(all.query(kTill, kLargeRows)) == "[[8]]");
  CHECK(must(all.query(kTill, "PRAGMA user_version")) == "[[2]]");
  all.write(kTill, "UPDATE t SET c0 = 1 WHERE id = 8");
  CHECK(all.on_both(kLargeRows) == "[[7]]");
  CHECK(must(all.query(kTill, kConflicts)) == "[]");
}

TEST_CASE("discarding the pages, as a purge does, reveals no part of a large transaction") {
  Devices all(kBlobTable);
  all.write(kTill, kEightRows);
  all[kTill].share_steps = 500;
  all.restart(kTill);
  fill_disk_after_nodes(all);
  all.upgrade(kTill, {"UPDATE t SET c0 = randomblob(200000)", "PRAGMA user_version = 2"});
  all.disk(kTill).committing = nullptr;
  all.disk(kTill).full = false;
  REQUIRE(is_half_applied(all));
  const auto head = [&] {
    return must(engine::decode_derived_head(must(all.disk(kTill).get(
        engine::Table::index, engine::derived_head_key(all.channel(kTill)->number)))));
  };
  const engine::PageUpdate nothing{.base = head().version,
                                   .version = 1,
                                   .status = {.position = head().status.position},
                                   .replaces = true};
  all[kTill]->update_derived(all.channel(kTill), nothing, [](const auto&) {});
  all[kTill]->turn();
  REQUIRE(head().status.count == 0);
  CHECK(is_half_applied(all));
  CHECK(must(all.query(kTill, kLargeRows)) == "[[8]]");
}

TEST_CASE("a large transaction replaces values from a clock that is ahead") {
  Devices all(kBlobTable);
  all.write(kTill, kEightRows);
  all.sync();
  all[kVan].clock_offset_ms = 280'000;
  all.write(kVan, "UPDATE t SET c0 = 1 WHERE id > 6");
  all.sync();
  all.write(kTill, "REPLACE INTO t(id, c0) SELECT id, zeroblob(200000) FROM t");
  CHECK(all.on_both(kLargeRows) == "[[8]]");
  CHECK(must(all.query(kVan, kConflicts)) == "[]");
}
