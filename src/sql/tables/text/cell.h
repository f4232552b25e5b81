// A cell is one SQL value as DAG-CBOR. Integers, finite reals, UTF-8 text and blobs are themselves.
// The others are arrays, which a merge patch treats as plain values:
//   []  NULL        ["real", negative]  infinity        ["text", bytes]  text that is not UTF-8
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "sql/sqlite/statement.h"

namespace ptwop::tables {

using sql::Value;
using Cells = std::vector<Bytes>;
inline constexpr BytesView kNullCell = "\x80";

Bytes encode_cell(const Value& value);
/// Returns nullopt if `cell` is not a cell, which another member can write.
std::optional<Value> decode_cell(BytesView cell);
/// Returns NULL in that case.
inline Value value_of(BytesView cell) { return decode_cell(cell).value_or(Value()); }

/// Returns the cells of the statement's current row.
Cells cells_of(sqlite3_stmt* row);
/// Like sql::run_statement(), with `cells` as the parameters. They must be valid.
Result<void> run_with(sqlite3_stmt* statement, const Cells& cells,
                      const sql::VisitRow& visit = nullptr);
/// The same, but prepares the statement.
Result<void> run_with(sqlite3* connection, std::string_view sql, const Cells& cells,
                      const sql::VisitRow& visit = nullptr);
/// Like run_with(), and returns the query's first row, if it has one.
using FirstRow = Result<std::optional<Cells>>;
FirstRow first_row(sqlite3_stmt* query, const Cells& cells);
FirstRow first_row(sqlite3* connection, std::string_view sql, const Cells& cells = {});
/// Returns one cell, or an array of several, as in the keys of the change feed.
std::string key_json(const Cells& key);

}  // namespace ptwop::tables
