// A SQLite value, and its encoding between daemons in strict DAG-CBOR. Two cases need a wrapper:
// [bytes] is text that is not valid UTF-8, and [true] and [false] are plus and minus infinity.
#pragma once
#include <sqlite3.h>

#include "ipld/dag_cbor.h"

namespace ptwop::sqldb {

struct Value {
  int type = SQLITE_NULL;
  int64_t integer = 0;
  double real = 0;
  BytesView bytes;  ///< The content of a text or blob. Points into the source of the value.

  static Value of(sqlite3_value* value);
  static Value read(ipld::CborReader& in);
  bool is_number() const { return type == SQLITE_INTEGER || type == SQLITE_FLOAT; }
  void write(ipld::CborWriter& out) const;
  int bind(sqlite3_stmt* statement, int parameter) const;
  void set_result(sqlite3_context* to) const;
};

}  // namespace ptwop::sqldb
