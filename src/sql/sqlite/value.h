// A SQLite value: how it is read from SQLite, passed to it, and converted to JSON and DAG-CBOR.
#pragma once
#include <optional>
#include <string>
#include <variant>

#include "base/json.h"
#include "ipld/dag_cbor.h"
#include "sql/sqlite/handle.h"

namespace ptwop::sql {

/// A value other than a blob, which owns its text. Scalar() is NULL.
using Scalar = std::variant<std::monostate, int64_t, double, std::string>;

struct Value {
  enum class Kind : uint8_t { null, integer, real, text, blob };
  Kind kind = Kind::null;
  int64_t integer = 0;
  double real = 0;
  BytesView bytes = {};  ///< The content of a text or blob. Points into the source of the value.

  static Value of_integer(int64_t number) { return {.kind = Kind::integer, .integer = number}; }
  static Value of_real(double number) { return {.kind = Kind::real, .real = number}; }
  static Value of_text(std::string_view text) { return {.kind = Kind::text, .bytes = text}; }
  static Value of_blob(BytesView blob) { return {.kind = Kind::blob, .bytes = blob}; }
  static Value of(const Scalar& scalar);
  /// Text is in UTF-8, whatever the encoding of its database.
  static Value of(sqlite3_value* value);
  /// Returns a column of the statement's current row.
  static Value at(sqlite3_stmt* row, int column);
  /// Returns nullopt for an array, an object, or a number that is out of range but not infinity.
  static std::optional<Value> from_json(const json::Value& value);
  /// Fails `in` unless its next item is null, a 64-bit number, text or bytes.
  static Value read_cbor(ipld::CborReader& in);

  bool is_null() const { return kind == Kind::null; }
  bool is_integer() const { return kind == Kind::integer; }
  bool is_number() const { return is_integer() || kind == Kind::real; }
  bool is_text() const { return kind == Kind::text; }
  bool is_blob() const { return kind == Kind::blob; }
  bool operator==(const Value&) const = default;

  /// Returns a SQLite result code. Unless `copy` is set, `bytes` must outlive the statement's run.
  int bind(sqlite3_stmt* statement, int parameter, bool copy = true) const;
  /// Sets the result of a function, or the column of a virtual table.
  void set_result(sqlite3_context* to) const;
  /// A blob, or text that is not UTF-8, becomes DAG-JSON bytes.
  void append_json(std::string& out) const;
  /// Returns false, and writes nothing, for infinity and for text that is not UTF-8.
  bool write_cbor(ipld::CborWriter& out) const;
};

/// The order is stored: it is part of the ids of rows in `tables` channels.
enum class Affinity : uint8_t { blob, text, numeric, integer, real };
/// https://sqlite.org/datatype3.html#determination_of_column_affinity
Affinity affinity_of(const std::string& declared_type);

}  // namespace ptwop::sql
