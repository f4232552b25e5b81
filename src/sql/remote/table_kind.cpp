#include "sql/remote/table_kind.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <array>
#include <cmath>

#include "sql/sqlite/statement.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kColumnsRead = 2000;  ///< SQLite's limit on columns.
/// A type name for each sql::Affinity. A declared type is arbitrary text, and unsafe to put into
/// SQL.
constexpr std::array<std::string_view, 5> kAffinities = {"BLOB", "TEXT", "NUM", "INT", "REAL"};
constexpr std::array<std::string_view, 3> kCollations = {"binary", "nocase", "rtrim"};

}  // namespace

bool TableKind::Column::is_valid() const {
  return (affinity.empty() || std::ranges::find(kAffinities, affinity) != kAffinities.end()) &&
         std::ranges::find(kCollations, collation) != kCollations.end();
}

Result<std::optional<TableKind>> kind_of(sql::Connection& connection, const sql::Bounds& bounds,
                                         const std::string& table) {
  const auto all = connection.prepare_query("SELECT * FROM " + sql::quote_name(table), bounds);
  if (!all && all.error().message.ends_with(fmt::format("no such table: {}.", table)))
    return std::optional<TableKind>();
  if (!all) return all.error();
  sqlite3_stmt* const statement = all->get();
  TableKind kind;
  std::string key;
  for (int i = 0; i < sqlite3_column_count(statement); ++i) {
    const std::string name = sqlite3_column_name(statement, i);
    const char* const type = sqlite3_column_decltype(statement, i);
    bool strict = false;
    if (type && sqlite3_stricmp(type, "any") == 0)
      PTWOP_CHECK(connection.each_row("SELECT 1 FROM pragma_table_list(?) WHERE strict", table,
                                      bounds, [&](sqlite3_stmt*) { strict = true; }));
    const auto affinity = strict ? sql::Affinity::blob : sql::affinity_of(type ? type : "");
    const char* collation = nullptr;
    int in_key = 0;
    sqlite3_table_column_metadata(sqlite3_db_handle(statement), "main", table.c_str(), name.c_str(),
                                  nullptr, &collation, nullptr, &in_key, nullptr);
    const std::string order = lower(std::string(collation ? collation : ""));
    kind.columns.push_back({name, std::string(kAffinities[static_cast<size_t>(affinity)]),
                            order == "nocase" || order == "rtrim" ? order : "binary"});
    if (in_key) key += (key.empty() ? "quote(" : " || ',' || quote(") + sql::quote_name(name) + ")";
  }
  for (const char* const name : {"rowid", "_rowid_", "oid"})
    if (kind.row.empty() && !kind.has(name) &&
        connection.prepare_query(fmt::format("SELECT {} FROM {}", name, sql::quote_name(table)),
                                 bounds))
      kind.row = name;
  if (kind.row.empty()) kind.row = key;
  return std::optional(std::move(kind));
}

Result<std::set<std::string>> indexed_columns(sql::Connection& connection,
                                              const sql::Bounds& bounds, const std::string& table) {
  constexpr std::string_view kNames =
      "SELECT name FROM pragma_table_info(?1) WHERE pk = 1 UNION "
      "SELECT c.name FROM pragma_index_list(?1) i JOIN pragma_index_info(i.name) c "
      "WHERE c.seqno = 0 AND c.name IS NOT NULL";
  std::set<std::string> out;
  const auto add = [&](sqlite3_stmt* row) { out.insert(lower(sql::text_at(row, 0))); };
  PTWOP_CHECK(connection.each_row(kNames, table, bounds, add));
  return out;
}

void write_kind(ipld::CborWriter& out, const std::optional<TableKind>& kind,
                const std::set<std::string>& indexed_columns) {
  if (!kind) {
    out.null();
    return;
  }
  out.array(3).array(kind->columns.size());
  for (const auto& [name, affinity, collation] : kind->columns)
    out.array(3).text(name).text(affinity).text(collation);
  out.text(kind->row).array(indexed_columns.size());
  for (const std::string& name : indexed_columns) out.text(name);
}

std::optional<TableKind> read_kind(ipld::CborReader& in, std::set<std::string>& indexed_columns) {
  if (in.try_null()) return std::nullopt;
  TableKind kind;
  in.array(3);
  for (size_t left = in.array_up_to(kColumnsRead); in.ok() && left > 0; --left) {
    in.array(3);
    TableKind::Column& column = kind.columns.emplace_back();
    column.name = in.text();
    column.affinity = in.text();
    column.collation = in.text();
    if (!column.is_valid()) in.fail();
  }
  kind.row = in.text();
  for (size_t left = in.array(); in.ok() && left > 0; --left) indexed_columns.emplace(in.text());
  return kind;
}

void write_value(ipld::CborWriter& out, const sql::Value& value) {
  if (value.write_cbor(out)) return;
  value.is_text() ? out.array(1).bytes(value.bytes) : out.array(1).boolean(value.real > 0);
}

sql::Value read_value(ipld::CborReader& in) {
  if (in.peek() != ipld::CborKind::array) return sql::Value::read_cbor(in);
  in.array(1);
  if (in.peek() != ipld::CborKind::boolean) return sql::Value::of_text(in.bytes());
  return sql::Value::of_real(in.boolean() ? HUGE_VAL : -HUGE_VAL);
}

}  // namespace ptwop::sqldb
