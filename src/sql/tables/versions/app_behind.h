// A device whose app is behind may not use the tables in which the steps that it lacks have changed
// values that it can see, unless the channel has `require_upgrade=false`.
#pragma once
#include "sql/sqlite/connection.h"
#include "sql/tables/documents/view.h"

namespace ptwop::tables {

class ChangedTables {
 public:
  /// Finds none without `schema=own`. The result holds for all views with the same pages.
  static Result<ChangedTables> find(const View& view);
  static Result<ChangedTables> find(const View& view, const Schema& schema);

  /// Fails with app_behind if the statement reads or writes one of them. `connection` must have a
  /// transaction on such a view. A statement that cannot be prepared passes.
  Result<void> check(sql::Connection& connection, std::string_view sql,
                     const sql::Bounds& bounds) const;
  /// The same for one table.
  Result<void> check(const std::string& table) const;

 private:
  engine::ChannelRef channel_;
  std::set<std::string> names_;  ///< In lower case.
};

}  // namespace ptwop::tables
