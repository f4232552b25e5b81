#include "sql/remote/served_rows.h"

#include <sqlite3.h>

#include <algorithm>

#include "engine/consensus/stored_position.h"
#include "sql/common/pages.h"
#include "sql/remote/table_kind.h"
#include "sql/sqlite/statement.h"

namespace ptwop::sqldb {
namespace {

using ipld::CborReader;
using ipld::CborWriter;

constexpr std::string_view kTable = "table", kRows = "rows", kNext = "next";
constexpr uint64_t kIdleRowsMs = 20'000;
constexpr size_t kOpenRowsMax = 64;

}  // namespace

ServedRows::ServedRows(const SqlPorts& ports)
    : ports_(ports), open_(ports, kIdleRowsMs, kIdleRowsMs) {}

Result<bool> has_arrived(const engine::StoreReader& store, const engine::ChannelView& channel,
                         const std::string& partition) {
  if (partition == "main") return true;
  PTWOP_TRY(const auto position, engine::stored_position(store, channel, partition, {}));
  return position && position->applied.position.number > 0;
}

std::optional<bool> ServedRows::stale(BytesView request) {
  CborReader in(request);
  in.array();
  const std::string_view what = in.text();
  if (what == kNext) return true;
  if (what != kTable && what != kRows) return std::nullopt;
  in.item();
  if (what == kRows) in.item();
  const bool out = in.boolean();
  return in.ok() ? std::optional(out) : std::nullopt;
}

sql::Bounds ServedRows::bounds_of(const engine::IncomingRequest& call) const {
  return {.until_ms = ports_.clock.mono_ms() + call.timeout_ms,
          .ending = [left = call.left] { return left->load(); }};
}

Result<Bytes> ServedRows::answer(const engine::IncomingRequest& call) {
  CborReader in(call.question);
  const size_t items = in.array();
  const std::string_view what = in.text();
  if (what == kNext) {
    const uint64_t number = in.unsigned_integer();
    PTWOP_CHECK(in.finish("question"));
    auto its = open_.take({call.from, number});
    if (!its)
      return fail(Code::timed_out,
                  "The cursor on a remote partition has expired. Run the query again.");
    its->bounds = bounds_of(call);
    return page(call, std::move(its));
  }
  if ((what != kTable || items != 3) && (what != kRows || items != 4)) in.fail();
  const std::string text(in.text());
  if (!in.ok()) return in.finish("question").error();
  const auto store = ports_.store.as_now();
  PTWOP_TRY(const bool is_here, has_arrived(*store, *call.channel, call.partition));
  if (!is_here)
    return fail(Code::no_majority,
                "The nearest daemon that holds the partition \"{}\" has not received its data "
                "yet. Retry later.",
                call.partition);
  PTWOP_TRY(auto pages, stored_pages(store, call.channel->number, call.partition));
  auto its = std::make_unique<Open>(ports_.clock);
  its->bounds = bounds_of(call);
  PTWOP_CHECK(its->connection.begin(std::move(pages), false));
  if (what == kTable) {
    PTWOP_TRY(const auto kind, kind_of(its->connection, its->bounds, text));
    std::set<std::string> names;
    if (kind) {
      PTWOP_TRY(names, indexed_columns(its->connection, its->bounds, text));
    }
    CborWriter out;
    write_kind(out, kind, names);
    return out.take();
  }
  PTWOP_TRY(its->rows, its->connection.prepare_query(text, its->bounds));
  if (!sql::is_query(its->rows.get())) return sql::not_read_only();
  const size_t given = in.array();
  for (size_t i = 1; in.ok() && i <= given; ++i)
    read_value(in).bind(its->rows.get(), static_cast<int>(i));
  in.boolean();
  PTWOP_CHECK(in.finish("question"));
  return page(call, std::move(its));
}

Result<Bytes> ServedRows::page(const engine::IncomingRequest& call, std::unique_ptr<Open> its) {
  sqlite3_stmt* const statement = its->rows.get();
  const int columns = sqlite3_column_count(statement);
  std::vector<Bytes> page;
  size_t bytes = 0;
  bool more = true;
  while (bytes < its->page_bytes) {
    PTWOP_TRY(more, its->connection.step_query(statement));
    if (!more) break;
    CborWriter row;
    row.array(static_cast<size_t>(columns));
    for (int i = 0; i < columns; ++i) write_value(row, sql::Value::at(statement, i));
    bytes += row.out().size();
    page.push_back(row.take());
  }
  const uint64_t number = more ? ++last_cursor_ : 0;
  CborWriter out;
  out.array(2).unsigned_integer(number).array(page.size());
  for (const Bytes& row : page) out.raw(row);
  if (number > 0) {
    its->page_bytes = std::min(4 * its->page_bytes, kPageBytesMax);
    open_.add({call.from, number}, std::move(its), [] { return kOpenRowsMax; });
  }
  return out.take();
}

}  // namespace ptwop::sqldb
