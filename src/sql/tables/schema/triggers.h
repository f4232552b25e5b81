// Triggers with `schema=own`.
//
// The triggers of the schema never fire. Local statements fire temporary copies, whose inserts
// generate keys like a client's. Derivation fires only its own (full_text.h).
#pragma once
#include "sql/tables/schema/definition.h"

namespace ptwop::tables {

/// Returns the copies of the triggers among `objects`, each without `CREATE TRIGGER name`. A
/// migration changes no value, so a table's UPDATE triggers do not fire in it.
std::vector<std::string> copy_triggers(const std::vector<SchemaObject>& objects,
                                       const NamedTables& tables, bool is_migration);
/// Makes `copies` the only triggers that fire on this connection.
Result<void> use_triggers(sqlite3* connection, const std::vector<std::string>& copies);

}  // namespace ptwop::tables
