// DROP TABLE runs no foreign-key actions here, so that a table can be rebuilt without losing the
// rows that refer to it. This check takes their place: the transaction must leave no new orphans.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "sql/handle.h"

namespace ptwop::sql {

/// The state of the check for one transaction. Table names are kept in lower case.
class OrphanCheck {
 public:
  /// Call before `table` is dropped. Returns whether a foreign key refers to it, and records the
  /// orphans that the referring tables already have.
  Result<bool> before_drop(sqlite3* connection, const std::string& table);

  /// True once a table that a foreign key refers to was dropped.
  bool needed() const { return needed_; }
  /// Call before the commit. Fails with invalid_params, naming the remedy, on the first new orphan.
  Result<void> verify(sqlite3* connection) const;

 private:
  bool needed_ = false;
  /// Tables that refer to no dropped table. All others are checked, so a rename hides nothing.
  std::set<std::string> unaffected_;
  std::map<std::string, std::multiset<int64_t>> old_orphans_;  ///< Rowids, by table.
};

}  // namespace ptwop::sql
