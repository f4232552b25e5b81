// A migration's statements treat all rows alike, but a device that is ahead may have converted some
// values already. This class puts those back, so that later statements see them converted once.
#pragma once
#include "sql/tables/migration/migration_record.h"
#include "sql/tables/versions/version_change.h"

namespace ptwop::tables {

class ForeignValues {
 public:
  /// All must outlive this object.
  ForeignValues(const View& view, const OwnSchemaChange& schema, CellVersions& versions,
                const MigrationRecord& record)
      : state_(view.state()), schema_(schema), versions_(versions), record_(record) {}

  /// Whether another device has run a step on the table that the migration has not completed.
  bool is_behind(const Definition& table) const;
  /// Takes the ids of the rows of such tables that a statement has changed.
  Result<void> put_back(sqlite3* connection, const std::set<std::string>& ids);
  /// The same for the tables that the running step has rewritten.
  Result<void> put_back_rewritten(sqlite3* connection);

 private:
  Result<void> put_back(sqlite3* connection, const Definition& table, const RowWrites& row);
  const Version& reached() const { return *record_.steps().back().before; }

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  CellVersions& versions_;
  const MigrationRecord& record_;
};

}  // namespace ptwop::tables
