// A statement cannot see the hidden duplicates (hidden_rows.h) of the rows that it removes, so they
// would take the place of those rows. This finds the ones that the statement must remove too:
// - those that clash with a row that REPLACE has written;
// - those of a deleted row, unless a later version of the app has written them.
#pragma once
#include "sql/sqlite/connection.h"
#include "sql/tables/documents/view.h"
#include "sql/tables/writes/schema_change.h"

namespace ptwop::tables {

/// Follows one transaction with `schema=own`.
class HiddenDuplicates {
 public:
  /// Both must outlive this object.
  HiddenDuplicates(const View& view, const SchemaChange& schema) : view_(view), schema_(schema) {}

  /// The body of SQLite's pre-update hook.
  void note(sqlite3* connection, int action, const Definition& table, int64_t old_rowid,
            int64_t new_rowid);
  /// Call after each statement, also after a ROLLBACK TO. Returns the ids of the duplicates to
  /// remove.
  Result<std::vector<std::string>> end_statement(sql::Connection& connection, std::string_view sql,
                                                 bool has_succeeded, const sql::Bounds& bounds);
  /// Call after ROLLBACK TO.
  void on_rollback();

 private:
  using Ids = std::set<std::string>;

  /// What the running statement has done to a table.
  struct Statement {
    /// The deleted rows that hide others, each with whether a trigger or foreign key did that.
    std::vector<std::pair<std::string, bool>> deleted;
    std::map<std::string, bool> written;  ///< Each with whether it directly follows a deletion.
    bool has_just_deleted = false;
  };
  /// A table that the transaction has written.
  struct Table {
    bool may_hide = false;
    std::map<std::string, Ids> hidden_by;  ///< By the id of each touched row that hides others.
    /// The shown rows of `hidden_by` that it has changed. Each has its cells before the running
    /// statement, which are empty if the row was missing.
    std::map<std::string, Cells> changed;
    Ids outdated;  ///< The rows for which `changed` must be updated.
    Ids exposed;   ///< The duplicates that `changed` and `outdated` hide, unless they are removed.
    Statement statement;
  };

  Result<void> note_change(sqlite3* connection, int action, const Definition& definition,
                           int64_t old_rowid, int64_t new_rowid);
  Result<Ids> find_deleted(sqlite3* connection, bool is_delete, bool has_succeeded,
                           const Definition& definition, const Table& table) const;
  Result<Ids> find_replaced(sqlite3* connection, bool is_replace, const Definition& definition,
                            const Table& table) const;
  /// Returns the cells that a row had when the transaction began.
  Result<Cells> stored_row(const Definition& definition, const std::string& id) const;

  const View& view_;
  const SchemaChange& schema_;
  std::map<std::string, Table, std::less<>> tables_;  ///< By prefix.
  std::optional<Error> failed_;
};

}  // namespace ptwop::tables
