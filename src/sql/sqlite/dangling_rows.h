// DROP TABLE runs no foreign-key actions here, so that a table can be rebuilt without losing the
// rows that refer to it. This check takes their place: the transaction must leave no new dangling
// rows.
#pragma once
#include <set>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "sql/sqlite/handle.h"

namespace ptwop::sql {

/// The state of the check for one transaction.
class DanglingRowCheck {
 public:
  /// Records tables that a statement may write, alter or drop.
  void touch(const std::set<std::string>& tables) {
    for (const std::string& table : tables) touched_.insert(lower(table));
  }
  /// Call before `table` is dropped. Returns whether a foreign key refers to it.
  Result<bool> before_drop(sqlite3* connection, const std::string& table);

  /// True once a table that a foreign key refers to was dropped.
  bool needed() const { return needed_; }
  /// Call before the commit. `before` reads the database as the transaction found it. Fails with
  /// invalid_params, naming the remedy, on the first dangling row that was not there before.
  Result<void> verify(sqlite3* now, sqlite3* before) const;

 private:
  bool needed_ = false;
  std::set<std::string> touched_;  ///< In lower case.
};

}  // namespace ptwop::sql
