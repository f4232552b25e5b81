// The `tables` channel type: SQL rows and their schema, merged as documents (doc.h). It has three
// of their operations, and no merge rule of its own:
//   ["put", id, object]   ["patch", id, object, upon]   ["over", id]
// The module sql/tables defines the ids and objects.
#pragma once
#include "types/doc_row.h"
#include "types/type.h"

namespace ptwop::types {

const CrdtType& tables_type();

/// A row exists only while a `put` is in effect. Patches alone do not create it.
inline bool row_exists(const DocRow& row) { return row.root != Rank{}; }

}  // namespace ptwop::types
