// Decides what the import of a SQLite file does to a `tables` channel. The rules are in
// manual/reference/tables.md.
// An import never drops or replaces a part of the schema.
#pragma once
#include "sql/tables/import/table_import.h"
#include "sql/tables/schema/schema.h"

namespace ptwop::tables {

struct ImportPlan {
  struct Step {
    std::string subject;  ///< For messages, such as "index by_name".
    std::string sql;
  };
  /// These must run in one transaction, before the rows. With `schema=own`, it is a migration.
  std::vector<Step> steps;
  std::vector<TableImport> tables;   ///< Those that have rows.
  std::vector<std::string> omitted;  ///< The subjects that the channel lacks, and will not get.
  bool is_first_schema = false;      ///< With `schema=own`, the steps give the device its first.
  Steps file_version;                ///< With `schema=own`. Empty if the file records none.
};

/// Fails with `exists` if `schema` has one of the file's names, unless `replace` is set. Fails with
/// invalid_params if it has no table or column for some of the file's values, and may not get one.
Result<ImportPlan> plan_import(sqlite3* file, const Schema& schema, bool replace);

/// Returns the error of an import that has written nothing.
Error refuse_import(const std::string& subject, const Error& cause);

}  // namespace ptwop::tables
