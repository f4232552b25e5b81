// Triggers and full-text indexes with `schema=own`.
//
// The triggers of the schema never fire. Local statements fire temporary copies, whose inserts
// generate random keys. Derivation fires only its own, which maintain the FTS5 tables.
#pragma once
#include "sql/tables/definition.h"

namespace ptwop::tables {

/// Returns the copies of the triggers among `objects`, each without `CREATE TRIGGER name`. A
/// migration changes no value, so a table's UPDATE triggers do not fire in it.
std::vector<std::string> copy_triggers(const std::vector<SchemaObject>& objects,
                                       const NamedTables& tables, bool is_migration);
/// Makes `copies` the only triggers that fire on this connection.
Result<void> use_triggers(sqlite3* connection, const std::vector<std::string>& copies);

/// Returns the table that a virtual table indexes. Fails unless it is FTS5 with external content.
Result<std::string> content_table_of(const SchemaObject& object);
/// Notes an FTS5 table in its content table. Fails unless it identifies the rows by their rowid.
Result<void> add_full_text(Definition& table, const SchemaObject& object);
/// Creates an object, and fills it if it is an FTS5 table.
Result<void> create_object(sqlite3* connection, const SchemaObject& object);
/// Creates temporary triggers that keep an FTS5 table in step with its content.
Result<void> maintain_full_text(sqlite3* connection, const SchemaObject& object);

}  // namespace ptwop::tables
