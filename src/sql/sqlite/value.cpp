#include "sql/sqlite/value.h"

#include <sqlite3.h>

#include <cmath>

#include "ipld/dag_json.h"

namespace ptwop::sql {
namespace {

/// JSON has no infinity. As in SQLite's own JSON, it is written as a number too large for a double.
constexpr std::string_view kInfinity = "9e999", kMinusInfinity = "-9e999";

/// SQLite would take a null pointer for NULL.
const char* data_of(BytesView bytes) { return bytes.empty() ? "" : bytes.data(); }

}  // namespace

Value Value::of(const Scalar& scalar) {
  if (const auto* const number = std::get_if<int64_t>(&scalar)) return of_integer(*number);
  if (const auto* const number = std::get_if<double>(&scalar)) return of_real(*number);
  if (const auto* const text = std::get_if<std::string>(&scalar)) return of_text(*text);
  return {};
}

Value Value::of(sqlite3_value* value) {
  const auto content = [value](const void* data) {
    const int size = data ? sqlite3_value_bytes(value) : 0;
    return BytesView(static_cast<const char*>(data), static_cast<size_t>(size));
  };
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_INTEGER) return of_integer(sqlite3_value_int64(value));
  if (type == SQLITE_FLOAT) return of_real(sqlite3_value_double(value));
  if (type == SQLITE_TEXT) return of_text(content(sqlite3_value_text(value)));
  if (type == SQLITE_BLOB) return of_blob(content(sqlite3_value_blob(value)));
  return {};
}

Value Value::at(sqlite3_stmt* row, int column) { return of(sqlite3_column_value(row, column)); }

std::optional<Value> Value::from_json(const json::Value& value) {
  if (value.is(json::Kind::null)) return Value();
  if (value.is(json::Kind::boolean)) return of_integer(value.boolean);
  if (value.is(json::Kind::integer)) return of_integer(value.integer);
  if (value.is(json::Kind::real)) return of_real(value.real);
  if (value.is(json::Kind::string)) return of_text(value.text);
  if (value.text == kInfinity) return of_real(HUGE_VAL);
  if (value.text == kMinusInfinity) return of_real(-HUGE_VAL);
  return std::nullopt;
}

Value Value::read_cbor(ipld::CborReader& in) {
  using ipld::CborKind;
  const CborKind next = in.peek();
  if (next == CborKind::uint || next == CborKind::nint) return of_integer(in.integer());
  if (next == CborKind::real) return of_real(in.real());
  if (next == CborKind::text) return of_text(in.text());
  if (next == CborKind::bytes) return of_blob(in.bytes());
  in.null();
  return {};
}

int Value::bind(sqlite3_stmt* statement, int parameter, bool copy) const {
  const sqlite3_destructor_type lifetime = copy ? SQLITE_TRANSIENT : SQLITE_STATIC;
  if (is_null()) return sqlite3_bind_null(statement, parameter);
  if (is_integer()) return sqlite3_bind_int64(statement, parameter, integer);
  if (is_number()) return sqlite3_bind_double(statement, parameter, real);
  const char* const data = data_of(bytes);
  if (is_blob()) return sqlite3_bind_blob64(statement, parameter, data, bytes.size(), lifetime);
  return sqlite3_bind_text64(statement, parameter, data, bytes.size(), lifetime, SQLITE_UTF8);
}

void Value::set_result(sqlite3_context* to) const {
  if (is_null()) return sqlite3_result_null(to);
  if (is_integer()) return sqlite3_result_int64(to, integer);
  if (is_number()) return sqlite3_result_double(to, real);
  if (is_blob()) return sqlite3_result_blob64(to, data_of(bytes), bytes.size(), SQLITE_TRANSIENT);
  sqlite3_result_text64(to, data_of(bytes), bytes.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

void Value::append_json(std::string& out) const {
  if (is_null() || std::isnan(real))
    out += "null";
  else if (is_integer())
    out += std::to_string(integer);
  else if (std::isinf(real))
    out += real > 0 ? kInfinity : kMinusInfinity;
  else if (is_number())
    json::append_real(out, real);
  else if (is_text() && valid_utf8(bytes))
    json::append_string(out, bytes);
  else  // Any bytes can be converted.
    (void)ipld::append_json_from_cbor(out, ipld::CborWriter().bytes(bytes).out());
}

bool Value::write_cbor(ipld::CborWriter& out) const {
  if (!std::isfinite(real) || (is_text() && !valid_utf8(bytes))) return false;
  if (is_null()) out.null();
  if (is_number()) is_integer() ? out.integer(integer) : out.real(real);
  if (is_text()) out.text(bytes);
  if (is_blob()) out.bytes(bytes);
  return true;
}

Affinity affinity_of(const std::string& declared_type) {
  const std::string type = lower(declared_type);
  const auto has = [&type](const char* part) { return type.find(part) != type.npos; };
  if (has("int")) return Affinity::integer;
  if (has("char") || has("clob") || has("text")) return Affinity::text;
  if (has("blob") || type.empty()) return Affinity::blob;
  return has("real") || has("floa") || has("doub") ? Affinity::real : Affinity::numeric;
}

}  // namespace ptwop::sql
