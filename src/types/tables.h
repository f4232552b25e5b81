// The `tables` channel type: SQL rows and their schema, merged as documents (doc.h). It has three
// of their operations, and no merge rule of its own:
//   ["put", id, object]   ["patch", id, object, upon]   ["over", id]
// A row exists only while a `put` is in effect. The module tables/ defines the ids and objects.
#pragma once
#include "types/type.h"

namespace ptwop::types {

const CrdtType& tables_type();

}  // namespace ptwop::types
