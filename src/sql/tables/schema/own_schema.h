// The schema of one replica of a channel with `schema=own`. It is a local record, not a document:
// readers must be able to write it, and no other member or revocation may change it.
//
// The record is a sequence of DAG-CBOR arrays:
//   [type, name, sql]…   [name, stored name, [column, member, constant]…]…   [statement]…
// A MigrationHistory is an entry of the second array with empty names.
// Each of its names is a `column`, whose `member` tells its kind.
#pragma once
#include "sql/tables/schema/schema.h"

namespace ptwop::tables {

/// Returns statements that reproduce the rows of the journals, `user_version` and `application_id`.
/// The record's statements are these, followed by those for the settings of FTS5 tables.
Result<std::vector<std::string>> read_local_state(sqlite3* connection,
                                                  const std::vector<SchemaObject>& objects,
                                                  const Journals& journals);

/// Describes the replicated tables among `objects`, and declares their names.
Result<NamedTables> describe_own_tables(const std::vector<SchemaObject>& objects,
                                        const Journals& journals, NameTracker& names,
                                        TriedDefinitions& tried);
/// Removes the table's foreign keys to journals, whose rows differ between devices.
void ignore_journal_references(Definition& table, const Journals& journals);

/// Returns the record for the database of `connection`. Fails if derivation could not create it.
Result<Bytes> encode_own_schema(sqlite3* connection, std::vector<SchemaObject> objects,
                                const std::vector<FullText>& full_texts, StorageNames names,
                                const MigrationHistory& history);
/// `journal` is the one that the channel names. It applies unless the record has a journal of its
/// own, or a replicated table with that name.
Result<Schema> decode_own_schema(Bytes record, const std::string& journal, TriedDefinitions& tried);
/// Fails unless derivation can follow a record that another device has made.
Result<void> check_foreign_record(const Bytes& record);
/// Fails with `outdated` if a record needs a newer SQLite. Other faults are no error. See
/// sql::newer_definition() for `writer` and `remedy`.
Result<void> check_sqlite_version(const Bytes& record, uint32_t writer, std::string_view remedy);

}  // namespace ptwop::tables
