#include "sql/common/rows_now.h"

#include <sqlite3.h>

#include <set>

#include "ipld/dag_json.h"
#include "sql/common/pages.h"
#include "sql/sqlite/statement.h"

namespace ptwop::sqldb {
namespace {

/// A page of changes ends after kPageMs, because queries share these threads. Reading a row is
/// aborted kRowMs after the page began, because a generated column can be any expression.
constexpr uint64_t kPageMs = 50, kRowMs = 500;

}  // namespace

RowsNow::RowsNow(std::shared_ptr<const engine::StoreReader> store, uint32_t channel,
                 const Clock& clock)
    : store_(std::move(store)),
      channel_(channel),
      clock_(clock),
      begun_ms_(clock.mono_ms()),
      bounds_{.until_ms = begun_ms_ + kRowMs, .ending = {}},
      connection_(clock, false, true) {}

bool RowsNow::late() const { return clock_.mono_ms() >= begun_ms_ + kPageMs; }

std::string RowsNow::read(const std::string& partition, BytesView row) {
  ipld::CborReader in(row);
  const size_t items = in.array();
  const std::string table(in.text());
  const BytesView key = items > 1 ? in.item() : BytesView();
  if (!in.ok()) return {};  // a newer format: report that anything may have changed
  std::string out = R"(,"table":)", value;
  json::append_string(out, table);
  if (key.empty()) return out;
  ipld::CborReader parts(key);
  const bool one = parts.peek() == ipld::CborKind::array && parts.array() == 1;
  out += R"(,"key":)";
  if (!ipld::append_json_from_cbor(out, one ? parts.item() : key)) return {};
  auto done = partition == partition_ ? Result<void>() : open(partition);
  if (done) done = append_row(value, table, key);
  if (done) return out + value;
  partition_.clear();  // the error may have ended the transaction
  return out;
}

Result<void> RowsNow::open(const std::string& partition) {
  lookups_.clear();
  PTWOP_TRY(auto pages, stored_pages(store_, channel_, partition));
  PTWOP_CHECK(connection_.begin(std::move(pages), false));
  partition_ = partition;
  return {};
}

Result<sqlite3_stmt*> RowsNow::lookup_for(const std::string& table, bool by_rowid) {
  const auto [at, added] = lookups_.try_emplace(table);
  if (!added) return at->second.get();
  std::set<std::string> names;
  std::string keys;
  const auto add_column = [&](sqlite3_stmt* row) {
    const std::string name = sql::text_at(row, 0);
    names.insert(lower(name));
    if (sqlite3_column_int(row, 1) > 0)
      keys += (keys.empty() ? "" : " AND ") + sql::quote_name(name) + " IS ?";
  };
  PTWOP_CHECK(connection_.each_row("SELECT name, pk FROM pragma_table_xinfo(?) ORDER BY pk", table,
                                   bounds_, add_column));
  if (names.empty()) return nullptr;
  if (by_rowid) {
    for (const char* const name : {"rowid", "_rowid_", "oid"})
      if (!names.contains(name)) keys = std::string(name) + " IS ?";
  }
  PTWOP_TRY(at->second, connection_.prepare_query(
                            "SELECT * FROM " + sql::quote_name(table) + " WHERE " + keys, bounds_));
  return at->second.get();
}

Result<void> RowsNow::append_row(std::string& out, const std::string& table, BytesView key) {
  const bool by_rowid = ipld::CborReader(key).peek() != ipld::CborKind::array;
  PTWOP_TRY(sqlite3_stmt* const row, lookup_for(table, by_rowid));
  bool found = false;
  if (row) {
    std::string args;
    PTWOP_CHECK(ipld::append_json_from_cbor(args, key));
    PTWOP_TRY(const json::Value values, json::parse(by_rowid ? '[' + args + ']' : args));
    sqlite3_reset(row);
    PTWOP_CHECK(sql::bind(row, &values, true));
    PTWOP_TRY(found, connection_.step_query(row));
  }
  out = found ? R"(,"value":)" : R"(,"deleted":true)";
  if (found) sql::append_object(out, row);
  return {};
}

}  // namespace ptwop::sqldb
