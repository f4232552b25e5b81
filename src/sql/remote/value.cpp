#include "sql/remote/value.h"

#include <cmath>
#include <limits>

#include "base/bytes.h"

namespace ptwop::sqldb {

Value Value::of(sqlite3_value* value) {
  Value out;
  out.type = sqlite3_value_type(value);
  const void* data = nullptr;
  if (out.type == SQLITE_INTEGER) out.integer = sqlite3_value_int64(value);
  if (out.type == SQLITE_FLOAT) out.real = sqlite3_value_double(value);
  if (out.type == SQLITE_TEXT) data = sqlite3_value_text(value);
  if (out.type == SQLITE_BLOB) data = sqlite3_value_blob(value);
  if (data)
    out.bytes = {static_cast<const char*>(data), static_cast<size_t>(sqlite3_value_bytes(value))};
  return out;
}

Value Value::read(ipld::CborReader& in) {
  using ipld::CborKind;
  Value out;
  switch (in.peek()) {
    case CborKind::uint:
    case CborKind::nint:
      out.type = SQLITE_INTEGER;
      out.integer = in.integer();
      break;
    case CborKind::real:
      out.type = SQLITE_FLOAT;
      out.real = in.real();
      break;
    case CborKind::text:
      out.type = SQLITE_TEXT;
      out.bytes = in.text();
      break;
    case CborKind::bytes:
      out.type = SQLITE_BLOB;
      out.bytes = in.bytes();
      break;
    case CborKind::array:
      in.array(1);
      if (in.peek() == CborKind::boolean) {
        out.type = SQLITE_FLOAT;
        out.real = (in.boolean() ? 1 : -1) * std::numeric_limits<double>::infinity();
      } else {
        out.type = SQLITE_TEXT;
        out.bytes = in.bytes();
      }
      break;
    default:
      in.null();
  }
  return out;
}

void Value::write(ipld::CborWriter& out) const {
  switch (type) {
    case SQLITE_INTEGER:
      out.integer(integer);
      break;
    case SQLITE_FLOAT:
      std::isinf(real) ? out.array(1).boolean(real > 0) : out.real(real);
      break;
    case SQLITE_TEXT:
      valid_utf8(bytes) ? out.text(bytes) : out.array(1).bytes(bytes);
      break;
    case SQLITE_BLOB:
      out.bytes(bytes);
      break;
    default:
      out.null();
  }
}

int Value::bind(sqlite3_stmt* statement, int parameter) const {
  const char* const data = bytes.empty() ? "" : bytes.data();
  switch (type) {
    case SQLITE_INTEGER:
      return sqlite3_bind_int64(statement, parameter, integer);
    case SQLITE_FLOAT:
      return sqlite3_bind_double(statement, parameter, real);
    case SQLITE_TEXT:
      return sqlite3_bind_text64(statement, parameter, data, bytes.size(), SQLITE_TRANSIENT,
                                 SQLITE_UTF8);
    case SQLITE_BLOB:
      return sqlite3_bind_blob64(statement, parameter, data, bytes.size(), SQLITE_TRANSIENT);
    default:
      return sqlite3_bind_null(statement, parameter);
  }
}

void Value::set_result(sqlite3_context* to) const {
  const char* const data = bytes.empty() ? "" : bytes.data();
  switch (type) {
    case SQLITE_INTEGER:
      return sqlite3_result_int64(to, integer);
    case SQLITE_FLOAT:
      return sqlite3_result_double(to, real);
    case SQLITE_TEXT:
      return sqlite3_result_text64(to, data, bytes.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    case SQLITE_BLOB:
      return sqlite3_result_blob64(to, data, bytes.size(), SQLITE_TRANSIENT);
    default:
      return sqlite3_result_null(to);
  }
}

}  // namespace ptwop::sqldb
