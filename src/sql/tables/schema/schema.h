// Merges a channel's schema documents into the one schema that all replicas derive.
//
// Each document is {"sql": statement}. Their ids sort before those of rows:
// - \x01 t and the hash of the statement: a table's definition. ALTER TABLE adds the table's
//   whole new definition, and DROP TABLE deletes those that it knows.
// - \x01 o and the name in lower case: an index or a view. The last writer wins.
// - \x01 d and a hash: an empty document, which dismisses a conflict.
#pragma once
#include <map>
#include <memory>
#include <set>

#include "base/mutex.h"
#include "sql/tables/schema/full_text.h"
#include "sql/tables/schema/generated_keys.h"
#include "sql/tables/schema/schema_version.h"
#include "types/tables.h"

namespace ptwop::tables {

using types::kSchemaId;
/// The limits on all schema documents, and on the merged schema, which each connection parses.
/// Definitions beyond them are refused, or ignored if they were added concurrently.
inline constexpr size_t kSchemaBytesMax = 2 << 20, kSchemaTokensMax = 100'000;
Error schema_too_large();

std::string definition_id(std::string_view sql);
std::string object_id(const std::string& name);
/// `conflict` is any text that identifies it on all replicas.
std::string dismissal_id(std::string_view conflict);
bool is_dismissal(std::string_view id);
Bytes schema_document(std::string_view sql);

/// A schema document.
struct SchemaEntry {
  std::string id;
  std::string sql;  ///< Empty if it is beyond kSchemaBytesMax.
  list::PublicKey writer;
  uint64_t time_ms = 0;
  bool operator==(const SchemaEntry&) const = default;
};

/// A definition that has not taken effect as it was written.
struct SchemaConflict {
  std::string table, column, detail;
  SchemaEntry entry;
  bool needs_newer_sqlite = false;
  std::string dismissal() const { return dismissal_id(entry.id + table + kSeparator + column); }
};

/// What a device remembers of its migrations, with `schema=own`.
struct MigrationHistory {
  using Names = std::set<std::string, std::less<>>;
  Names runs;         ///< The names of the weak values that they have written.
  Names former_keys;  ///< The Definition::prefix that a table had before it got another key.
  Names dropped;      ///< The columns that upgrades have dropped, each as its prefix and member.
  Steps withdrawn;    ///< The steps that downgrades have removed, until they run again.
  /// The FTS5 tables whose INSERT triggers a migration has dropped, until they have one again.
  Names lost_triggers;
  Journals journals;
};

struct Schema {
  std::map<std::string, Definition, std::less<>> tables;   ///< By Definition::prefix.
  std::vector<SchemaObject> objects;                       ///< The indexes and views.
  std::multimap<std::string, std::string> definition_ids;  ///< By Definition::prefix.
  std::vector<SchemaConflict> conflicts;                   ///< Those that were not dismissed.
  std::set<std::string> dismissed;
  size_t bytes = 0;  ///< Counts against kSchemaBytesMax.

  /// Set with `schema=own`. `objects` then also has journal tables, FTS5 tables and triggers.
  struct Own {
    Bytes record;  ///< See own_schema.h.
    StorageNames names;
    std::vector<std::string> local_state;  ///< See read_local_state().
    std::vector<std::string> triggers;     ///< See copy_triggers().
    std::vector<FullText> full_texts;
    MigrationHistory history;
    Steps steps;  ///< Those in `local_state`.
  };
  std::optional<Own> own;

  SchemaKind kind() const { return own ? SchemaKind::own : SchemaKind::shared; }
  /// Whether the object is a table whose rows replicate.
  bool replicates(const SchemaObject& object) const {
    return own ? own->history.journals.replicates(object) : object.type == "table";
  }
  /// Returns the table that a row's id belongs to, or null.
  const Definition* table_of(std::string_view id) const;
  /// The same for a table's name in storage, whatever its key.
  const Definition* stored_as(std::string_view name) const;
  /// The result must not outlive this object.
  FindTable finder() const;
  /// Returns the tables that have a foreign key to this one.
  std::vector<const Definition*> children_of(const Definition& parent) const;
  /// Whether the replica's own schema once had a table with this name in storage, and now has none.
  bool has_dropped(const std::string& name) const;
};

/// What SQLite has made of single definitions, by their text.
struct TriedDefinitions {
  std::map<std::string, Result<Definition>> tables;
  std::map<std::string, Result<SchemaObject>> objects;  ///< With the tables that they refer to.
};

class VersionLog;

/// Keeps the last result and its parts, because trying a definition takes a millisecond.
/// Thread-safe.
class SchemaCache {
 public:
  Result<std::shared_ptr<const Schema>> get(const types::StateReader& state);
  /// The same for `schema=own`. `record` is empty if the replica has no schema yet. `journal` is
  /// the one that the channel names.
  Result<std::shared_ptr<const Schema>> get_own(Bytes record, const std::string& journal);
  /// Returns the result of `load`, or the last one if that had the same `key`, which is not empty.
  using Versions = Result<std::shared_ptr<const VersionLog>>;
  Versions get_versions(const Bytes& key, const std::function<Versions()>& load);

 private:
  Mutex mutex_;
  std::vector<SchemaEntry> entries_ PTWOP_GUARDED_BY(mutex_);
  std::shared_ptr<const Schema> schema_ PTWOP_GUARDED_BY(mutex_);
  TriedDefinitions tried_ PTWOP_GUARDED_BY(mutex_);
  std::string journal_ PTWOP_GUARDED_BY(mutex_);
  Bytes versions_key_ PTWOP_GUARDED_BY(mutex_);
  std::shared_ptr<const VersionLog> versions_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::tables
