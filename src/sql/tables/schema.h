// Merges a channel's schema documents into the one schema that all replicas derive.
//
// Each document is {"sql": statement}. Their ids sort before those of rows:
// - \x01 t and the hash of the statement: a table's definition. These are only ever added, so
//   ALTER TABLE adds the table's whole new definition.
// - \x01 o and the name in lower case: an index or a view. The last writer wins.
#pragma once
#include <map>
#include <memory>
#include <mutex>

#include "sql/tables/definition.h"
#include "types/type.h"

namespace ptwop::tables {

inline constexpr char kSchemaId = '\x01';
/// The limits on all schema documents, and on the merged schema, which each connection parses.
/// Definitions beyond them are refused, or ignored if they were added concurrently.
inline constexpr size_t kSchemaBytesMax = 2 << 20, kSchemaTokensMax = 100'000;
Error schema_too_large();

std::string definition_id(std::string_view sql);
std::string object_id(const std::string& name);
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
};

struct Schema {
  std::map<std::string, Definition, std::less<>> tables;  ///< By Definition::prefix.
  std::vector<SchemaObject> objects;                      ///< The indexes and views.
  std::vector<SchemaConflict> conflicts;
  size_t bytes = 0;  ///< Counts against kSchemaBytesMax.

  /// Returns the table that a row's id belongs to, or null.
  const Definition* table_of(std::string_view id) const;
};

/// Keeps the last result, because merging takes a millisecond for each table. Thread-safe.
class SchemaCache {
 public:
  Result<std::shared_ptr<const Schema>> get(const types::StateReader& state);

 private:
  std::mutex mutex_;
  std::vector<SchemaEntry> entries_;
  std::shared_ptr<const Schema> schema_;
};

}  // namespace ptwop::tables
