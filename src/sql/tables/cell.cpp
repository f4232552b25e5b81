#include "sql/tables/cell.h"

#include <sqlite3.h>

#include <cmath>

#include "ipld/dag_cbor.h"
#include "ipld/dag_json.h"

namespace ptwop::tables {
namespace {

constexpr std::string_view kInfinite = "real", kRawText = "text";

Value decode_array(ipld::CborReader& in) {
  const size_t items = in.array();
  if (items == 0) return {};
  const std::string_view word = in.text();
  if (items == 2 && word == kRawText) return {.kind = Value::Kind::text, .bytes = in.bytes()};
  if (items != 2 || word != kInfinite) in.fail();
  return {.kind = Value::Kind::real, .real = in.boolean() ? -HUGE_VAL : HUGE_VAL};
}

}  // namespace

Bytes encode_cell(const Value& value) {
  ipld::CborWriter out;
  switch (value.kind) {
    case Value::Kind::null:
      break;
    case Value::Kind::integer:
      return out.integer(value.integer).take();
    case Value::Kind::real:
      if (std::isfinite(value.real)) return out.real(value.real).take();
      return out.array(2).text(kInfinite).boolean(value.real < 0).take();
    case Value::Kind::text:
      if (valid_utf8(value.bytes)) return out.text(value.bytes).take();
      return out.array(2).text(kRawText).bytes(value.bytes).take();
    case Value::Kind::blob:
      return out.bytes(value.bytes).take();
  }
  return Bytes(kNullCell);
}

std::optional<Value> decode_cell(BytesView cell) {
  using ipld::CborKind;
  ipld::CborReader in(cell);
  const CborKind kind = in.peek();
  Value value;
  if (kind == CborKind::array)
    value = decode_array(in);
  else if (kind == CborKind::real)
    value = {.kind = Value::Kind::real, .real = in.real()};
  else if (kind == CborKind::text)
    value = {.kind = Value::Kind::text, .bytes = in.text()};
  else if (kind == CborKind::bytes)
    value = {.kind = Value::Kind::blob, .bytes = in.bytes()};
  else
    value = {.kind = Value::Kind::integer, .integer = in.integer()};
  return in.ok() ? std::optional(value) : std::nullopt;
}

Bytes cell_of(sqlite3_value* value) {
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_NULL) return Bytes(kNullCell);
  if (type == SQLITE_INTEGER)
    return encode_cell({.kind = Value::Kind::integer, .integer = sqlite3_value_int64(value)});
  if (type == SQLITE_FLOAT)
    return encode_cell({.kind = Value::Kind::real, .real = sqlite3_value_double(value)});
  const auto* const data = static_cast<const char*>(sqlite3_value_blob(value));
  return encode_cell({.kind = type == SQLITE_TEXT ? Value::Kind::text : Value::Kind::blob,
                      .bytes = {data, data ? static_cast<size_t>(sqlite3_value_bytes(value)) : 0}});
}

Cells cells_of(sqlite3_stmt* row) {
  Cells cells(static_cast<size_t>(sqlite3_column_count(row)));
  for (int column = 0; Bytes & cell : cells) cell = cell_of(sqlite3_column_value(row, column++));
  return cells;
}

Result<void> bind_cells(sqlite3_stmt* to, const Cells& cells) {
  const auto bind = [to](int index, const Value& value) {
    const auto& [kind, integer, real, bytes] = value;
    if (kind == Value::Kind::null) return sqlite3_bind_null(to, index);
    if (kind == Value::Kind::integer) return sqlite3_bind_int64(to, index, integer);
    if (kind == Value::Kind::real) return sqlite3_bind_double(to, index, real);
    if (kind == Value::Kind::blob)
      return sqlite3_bind_blob64(to, index, bytes.data(), bytes.size(), SQLITE_STATIC);
    return sqlite3_bind_text64(to, index, bytes.data(), bytes.size(), SQLITE_STATIC, SQLITE_UTF8);
  };
  for (int index = 0; const Bytes& cell : cells)
    if (const int code = bind(++index, decode_cell(cell).value_or(Value{})))
      return sql::sqlite_error(sqlite3_db_handle(to), code);
  return {};
}

void result_cell(sqlite3_context* to, BytesView cell) {
  const auto [kind, integer, real, bytes] = decode_cell(cell).value_or(Value{});
  if (kind == Value::Kind::integer) sqlite3_result_int64(to, integer);
  if (kind == Value::Kind::real) sqlite3_result_double(to, real);
  if (kind == Value::Kind::blob)
    sqlite3_result_blob64(to, bytes.data(), bytes.size(), SQLITE_TRANSIENT);
  if (kind == Value::Kind::text)
    sqlite3_result_text64(to, bytes.data(), bytes.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

void append_cell_json(std::string& out, BytesView cell) {
  Value value = decode_cell(cell).value_or(Value{});
  if (value.kind == Value::Kind::text && !valid_utf8(value.bytes)) value.kind = Value::Kind::blob;
  if (std::isinf(value.real))
    out += value.real < 0 ? "-9e999" : "9e999";
  else if (value.kind == Value::Kind::null || !ipld::append_json_from_cbor(out, encode_cell(value)))
    out += "null";
}

void append_key_json(std::string& out, const Cells& key) {
  if (key.size() == 1) return append_cell_json(out, key.front());
  for (const Bytes& cell : key) append_cell_json(out += &cell == key.data() ? '[' : ',', cell);
  out += ']';
}

}  // namespace ptwop::tables
