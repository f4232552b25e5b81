#include "sql/tables/text/cell.h"

#include <sqlite3.h>

#include <cmath>

namespace ptwop::tables {
namespace {

constexpr std::string_view kInfinite = "real", kRawText = "text";

Value decode_array(ipld::CborReader& in) {
  const size_t items = in.array();
  if (items == 0) return {};
  const std::string_view word = in.text();
  if (items == 2 && word == kRawText) return Value::of_text(in.bytes());
  if (items != 2 || word != kInfinite) in.fail();
  return Value::of_real(in.boolean() ? -HUGE_VAL : HUGE_VAL);
}

}  // namespace

Bytes encode_cell(const Value& value) {
  if (value.is_null()) return Bytes(kNullCell);
  ipld::CborWriter out;
  if (value.write_cbor(out)) return out.take();
  if (value.is_text()) return out.array(2).text(kRawText).bytes(value.bytes).take();
  return out.array(2).text(kInfinite).boolean(value.real < 0).take();
}

std::optional<Value> decode_cell(BytesView cell) {
  ipld::CborReader in(cell);
  if (in.peek() == ipld::CborKind::null) return std::nullopt;
  const Value value = in.peek() == ipld::CborKind::array ? decode_array(in) : Value::read_cbor(in);
  return in.ok() ? std::optional(value) : std::nullopt;
}

Cells cells_of(sqlite3_stmt* row) {
  Cells cells(static_cast<size_t>(sqlite3_column_count(row)));
  for (int column = 0; Bytes & cell : cells) cell = encode_cell(Value::at(row, column++));
  return cells;
}

Result<void> run_with(sqlite3_stmt* to, const Cells& cells, const sql::VisitRow& visit) {
  for (int index = 0; const Bytes& cell : cells)
    PTWOP_CHECK(sql::checked(sqlite3_db_handle(to), value_of(cell).bind(to, ++index, false)));
  return sql::run_statement(to, visit);
}

Result<void> run_with(sqlite3* connection, std::string_view sql, const Cells& cells,
                      const sql::VisitRow& visit) {
  PTWOP_TRY(const sql::Statement statement, sql::prepare(connection, sql));
  return run_with(statement.get(), cells, visit);
}

FirstRow first_row(sqlite3_stmt* query, const Cells& cells) {
  std::optional<Cells> row;
  PTWOP_CHECK(run_with(query, cells, [&row](sqlite3_stmt* its) { return !(row = cells_of(its)); }));
  return row;
}

FirstRow first_row(sqlite3* connection, std::string_view sql, const Cells& cells) {
  PTWOP_TRY(const sql::Statement query, sql::prepare(connection, sql));
  return first_row(query.get(), cells);
}

std::string key_json(const Cells& key) {
  std::string out;
  for (const Bytes& cell : key) value_of(cell).append_json(out += out.empty() ? "" : ",");
  return key.size() == 1 ? out : '[' + out + ']';
}

}  // namespace ptwop::tables
