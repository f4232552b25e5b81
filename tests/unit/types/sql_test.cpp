// Databases as pages that all replicas change in one order.
#include "types/sql.h"

#include <doctest/doctest.h>

#include "support/memory_state.h"

using namespace ptwop;
using namespace ptwop::types;

namespace {

struct SqlOrder {
  test::MemoryState state;

  uint64_t now_ms = 1000;

  Result<CommandResult> apply(const SqlWrite& write) { return apply(sql_pages_op(write)); }
  Result<CommandResult> apply(const Bytes& op) {
    return apply_command(sql_type(), state, {{}, now_ms, now_ms}, op);
  }
};

SqlWrite write_of(const Bytes& base, char id, uint32_t count, std::vector<SqlRange> ranges) {
  return {.request = {},
          .partition = "main",
          .base = base,
          .id = Bytes(kSqlIdBytes, id),
          .count = count,
          .ranges = std::move(ranges),
          .from = {},
          .rows = {},
          .what = "what",
          .answer = {}};
}

}  // namespace

TEST_CASE("a transaction counts on top of the last one that did, and only there") {
  SqlOrder order;
  CHECK(order.apply(write_of("", 'a', 2, {{1, 0, "head"}, {2, 4090, "ending"}}))->held);
  CHECK_FALSE(order.apply(write_of("", 'b', 1, {{1, 0, "other"}}))->held);
  CHECK(order.apply(write_of(Bytes(kSqlIdBytes, 'a'), 'c', 2, {{1, 4, "er"}}))->held);
  CHECK(sql_page(order.state, "main", 1)->starts_with("header"));
  CHECK(sql_page(order.state, "main", 2)->ends_with("ending"));
  CHECK(sql_head(order.state, "main")->id == Bytes(kSqlIdBytes, 'c'));
  CHECK(sql_head(order.state, "other")->count == 0);
}

TEST_CASE("what a database shrank by begins as zeros when it grows again") {
  SqlOrder order;
  CHECK(order.apply(write_of("", 'a', 2, {{1, 0, "1"}, {2, 0, "2"}}))->held);
  CHECK(order.apply(write_of(Bytes(kSqlIdBytes, 'a'), 'b', 1, {}))->held);
  CHECK(order.apply(write_of(Bytes(kSqlIdBytes, 'b'), 'c', 3, {{3, 0, "3"}}))->held);
  CHECK(*sql_page(order.state, "main", 2) == Bytes(kSqlPageBytes, '\0'));
}

TEST_CASE("a transaction in parts counts with the last, and only if all are there") {
  SqlOrder order;
  SqlWrite part = write_of("", 'a', 2, {{1, 0, "one"}});
  part.more = true;
  SqlWrite last = write_of("", 'a', 2, {{2, 0, "two"}});
  last.part = 1;
  CHECK_FALSE(order.apply(last)->held);
  CHECK(order.apply(part)->held);
  CHECK(sql_head(order.state, "main")->count == 0);
  CHECK(order.apply(last)->held);
  CHECK(sql_page(order.state, "main", 1)->starts_with("one"));
  CHECK(sql_page(order.state, "main", 2)->starts_with("two"));
}

TEST_CASE("a request is carried out once, and tells whose answer it gives") {
  SqlOrder order;
  SqlWrite first = write_of("", 'a', 1, {{1, 0, "1"}});
  first.request = "once";
  first.answer = "{}";
  const Bytes said = order.apply(first)->results.at(0).value;
  SqlWrite again = write_of(Bytes(kSqlIdBytes, 'a'), 'b', 1, {{1, 0, "2"}});
  again.request = "once";
  again.answer = "{ }";
  CHECK(order.apply(again)->results.at(0).value == said);
  CHECK(sql_page(order.state, "main", 1)->starts_with("1"));
  again.what = "something else";
  CHECK(order.apply(again).error().code == Code::invalid_params);
}

TEST_CASE("ranges beyond a page or the end are no transaction") {
  SqlOrder order;
  for (const SqlRange& range : {SqlRange{0, 0, "x"}, SqlRange{3, 0, "x"}, SqlRange{1, 4096, "x"},
                                SqlRange{1, 5000, ""}, SqlRange{2, 4090, "longer!"}})
    CHECK(order.apply(write_of("", 'a', 2, {range})).error().code == Code::invalid_params);
  CHECK(sql_head(order.state, "main")->count == 0);
}

TEST_CASE("nobody can have all replicas hold more at once than a transaction may change") {
  SqlOrder order;
  std::vector<SqlRange> ranges;
  for (uint32_t page = 1; page <= 40'000; ++page) ranges.push_back({page, 0, "x"});
  const SqlWrite whole = write_of("", 'a', 40'000, ranges);
  CHECK(order.apply(whole).error().code == Code::invalid_params);
  SqlWrite part = write_of("", 'a', 40'000, {ranges.begin(), ranges.begin() + 20'000});
  part.more = true;
  CHECK(order.apply(part)->held);
  SqlWrite last = write_of("", 'a', 40'000, {ranges.begin() + 20'000, ranges.end()});
  last.part = 1;
  CHECK(order.apply(last).error().code == Code::invalid_params);
  CHECK(sql_head(order.state, "main")->count == 0);
}

TEST_CASE("a refused last part writes no page and discards the parts") {
  SqlOrder order;
  SqlWrite part = write_of("", 'a', 2, {{2, 0, "two"}});
  part.more = true;
  CHECK(order.apply(part)->held);
  SqlWrite last = write_of("", 'a', 1, {{1, 0, "one"}});  // too small for the first part
  last.part = 1;
  CHECK(order.apply(last).error().code == Code::invalid_params);
  CHECK(*sql_page(order.state, "main", 1) == Bytes(kSqlPageBytes, '\0'));
  last.count = 2;
  CHECK(!order.apply(last)->held);
  CHECK(sql_head(order.state, "main")->count == 0);
}

TEST_CASE("parts whose last one never came go with the next transaction") {
  SqlOrder order;
  SqlWrite part = write_of("", 'a', 1, {{1, 0, "half"}});
  part.more = true;
  CHECK(order.apply(part)->held);
  const auto parts = [&] {
    size_t count = 0;
    (void)order.state.scan(Space::index, "s", "t", false,
                           [&](BytesView, BytesView) { return ++count > 0; });
    return count;
  };
  CHECK(parts() == 1);
  CHECK(order.apply(write_of("", 'b', 1, {{1, 0, "whole"}}))->held);
  CHECK(parts() == 0);
}

TEST_CASE("a database that comes in many transactions counts as a whole") {
  SqlOrder order;
  const std::string passing = std::string(kSqlStaging) + "1";
  SqlWrite step = write_of("", 'a', 1, {{1, 0, "one"}});
  step.partition = passing;
  CHECK(order.apply(step)->held);
  step = write_of(Bytes(kSqlIdBytes, 'a'), 'b', 2, {{2, 0, "two"}});
  step.partition = passing;
  CHECK(order.apply(step)->held);
  CHECK(sql_head(order.state, "main")->count == 0);

  SqlWrite all = write_of("", 'a', 0, {});
  all.from = passing;
  CHECK_FALSE(order.apply(all)->held);  // more has come since
  all.id = Bytes(kSqlIdBytes, 'b');
  SqlWrite others = write_of("", 'o', 3, {{3, 0, "others"}});
  CHECK(order.apply(others)->held);
  CHECK_FALSE(order.apply(all)->held);
  all.base = others.id;
  CHECK(order.apply(all)->held);
  CHECK_FALSE(order.apply(all)->held);

  const SqlHead head = *sql_head(order.state, "main");
  CHECK(head.count == 2);
  CHECK(sql_page(order.state, head.place, 1)->starts_with("one"));
  CHECK(*sql_page(order.state, "main", 3) == Bytes(kSqlPageBytes, '\0'));
  CHECK(sql_head(order.state, passing)->count == 0);
  CHECK(*next_expiry_time(order.state) == UINT64_MAX);

  CHECK(order.apply(write_of(all.id, 'c', 3, {{2, 1, "W"}, {3, 0, "three"}}))->held);
  CHECK(sql_page(order.state, head.place, 2)->starts_with("tWo"));
  CHECK(sql_page(order.state, sql_head(order.state, "main")->place, 3)->starts_with("three"));
  all.from = "main";  // no other one can be taken so
  all.partition = "second";
  all.base.clear();
  CHECK(order.apply(all).error().code == Code::invalid_params);
}

TEST_CASE("what an interrupted import left ends by itself, in steps") {
  SqlOrder order;
  SqlWrite step = write_of("", 'a', 5000, {});
  step.partition = std::string(kSqlStaging) + "1";
  for (uint32_t page = 1; page <= 5000; ++page) step.ranges.push_back({page, 0, "x"});
  CHECK(order.apply(step)->held);
  order.now_ms += kSqlStagingMs - 1;
  CHECK(expiry_batch(order.state, order.now_ms)->ops.empty());
  order.now_ms += 1;
  int steps = 0;
  for (ExpiryBatch due; !(due = *expiry_batch(order.state, order.now_ms)).ops.empty(); ++steps)
    CHECK(order.apply(due.ops.front())->held);
  CHECK(steps == 2);
  CHECK(*next_expiry_time(order.state) == UINT64_MAX);
  size_t rows = 0;
  for (const Space space : {Space::state, Space::index})
    CHECK(order.state.scan(space, {}, {}, false, [&](BytesView, BytesView) { return ++rows > 0; }));
  CHECK(rows == 1);  // the last version
}

TEST_CASE("who follows is told which rows a transaction changed") {
  const auto told = [](const Bytes& op) {
    std::vector<Touched> touched;
    sql_type().add_touched({}, op, touched);
    return touched;
  };
  SqlWrite write = write_of("", 'a', 1, {{1, 0, "one"}});
  CHECK(told(sql_pages_op(write)) == std::vector<Touched>{{"main"}});
  const Bytes row = ipld::CborWriter().array(2).text("t").integer(7).take();
  write.rows = {row, row};
  CHECK(told(sql_pages_op(write)) == std::vector<Touched>{{"main", row}, {"main", row}});
  write.rows->resize(kSqlRowsMax + 1, row);
  CHECK(told(sql_pages_op(write)) == std::vector<Touched>{{"main"}});
  write.rows->clear();
  CHECK(told(sql_pages_op(write)).empty());
  CHECK(told(sql_pages_op(write).substr(0, 8)).empty());
  write.rows.reset();
  write.partition = "sqlite_migrations";
  CHECK(told(sql_pages_op(write)).empty());
}
