// Turns a transaction's changes to a shared schema into operations.
#pragma once
#include "sql/tables/schema_change.h"

namespace ptwop::tables {

class SharedSchemaChange final : public SchemaChange {
 public:
  using SchemaChange::SchemaChange;

  Result<void> prepare(sqlite3* connection, std::string_view sql,
                       const std::string& dropped) override;
  Result<void> update(sqlite3* connection, std::string_view sql,
                      const std::string& dropped) override;
  Result<void> check_header_write() const override;
  Result<void> on_savepoint(sqlite3* connection, std::string_view action,
                            const std::string& name) override;
  Result<void> finish(sqlite3* connection, OpBatch& batch) override;

 private:
  using Objects = std::map<std::string, SchemaObject>;  ///< By name in lower case.
  /// Makes `objects` the current ones, and derives the operations.
  Result<void> adopt(sqlite3* connection, Objects objects);

  std::optional<Objects> original_;
  Objects current_;
  std::map<std::string, Definition> described_;  ///< A cache, by SQL text.
  std::vector<Bytes> ops_;
};

}  // namespace ptwop::tables
