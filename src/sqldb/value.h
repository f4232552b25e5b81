// One value of SQLite's, wherever it comes from, and as daemons tell each other: strict DAG-CBOR,
// where [bytes] is a text that is no UTF-8, and [true] or [false] a number without end, above or
// below. Internal to this room.
#pragma once
#include <sqlite3.h>

#include "ipld/dag_cbor.h"

namespace ptwop::sqldb {

struct Value {
  int type = SQLITE_NULL;
  int64_t integer = 0;
  double real = 0;
  BytesView bytes;  ///< Of a text or blob; belongs to whom it was taken from.

  static Value of(sqlite3_value* value);
  static Value read(ipld::CborReader& in);
  bool is_number() const { return type == SQLITE_INTEGER || type == SQLITE_FLOAT; }
  void write(ipld::CborWriter& out) const;
  int bind(sqlite3_stmt* statement, int parameter) const;
  void answer(sqlite3_context* to) const;
};

}  // namespace ptwop::sqldb
