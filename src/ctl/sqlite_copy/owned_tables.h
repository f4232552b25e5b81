// The tables of a file that `dump --sqlite` has made for one source. README.md has the reasons.
#pragma once
#include <set>

#include "sql/sqlite/json_database.h"

namespace ptwop::ctl {

/// Call the methods within a transaction.
class OwnedTables {
 public:
  /// `source` identifies the channel and partition. It is empty for the tables that all share.
  OwnedTables(sql::JsonDatabase& database, std::string source)
      : database_(database), source_(std::move(source)) {}

  sql::JsonDatabase& database() const { return database_; }
  Result<std::vector<std::string>> names() const;

  /// Creates the table unless it exists. Fails with `exists` if the name belongs to anything that
  /// was not made for this source. `columns` is the text between the parentheses.
  Result<void> ensure(const std::string& name, const std::string& columns);
  /// Like `ensure`, but replaces a table that has other columns. The user's indexes and triggers
  /// stay, unless they no longer fit. Returns true if the table is new, and so empty.
  Result<bool> define(const std::string& name, const std::string& columns);
  /// Gives the table these indexes besides the user's. Each is a list of columns.
  Result<void> set_indexes(const std::string& name, const std::set<std::string>& indexes);
  Result<void> drop_all_but(const std::set<std::string>& kept);

 private:
  /// The comment by which the table's definition shows its owner.
  std::string mark(const std::string& name) const;
  std::string definition(const std::string& name, const std::string& columns) const;
  /// Returns the table's definition in the file, or an empty string. Fails like `ensure`.
  Result<std::string> stored_definition(const std::string& name) const;

  sql::JsonDatabase& database_;
  std::string source_;
};

}  // namespace ptwop::ctl
