// Follows the savepoints of a transaction, for a list that ROLLBACK TO must shorten.
#pragma once
#include <string>
#include <vector>

#include "base/bytes.h"

namespace ptwop::sql {

class Savepoints {
 public:
  /// Call after a successful SAVEPOINT, RELEASE or ROLLBACK TO, with the `action` that the
  /// authorizer reports for it: BEGIN, RELEASE or ROLLBACK. Returns the size that the list must
  /// have.
  size_t apply(std::string_view action, const std::string& name, size_t size) {
    if (action == "BEGIN") open_.emplace_back(lower(name), size);
    if (action == "RELEASE") open_.resize(find(name));
    if (action != "ROLLBACK") return size;
    open_.resize(find(name) + 1);
    return open_.back().second;
  }
  size_t depth() const { return open_.size(); }

 private:
  /// Returns the index of the latest savepoint with this name. SQLite has checked that one exists.
  size_t find(const std::string& name) const {
    size_t at = open_.size();
    while (at > 0 && open_[--at].first != lower(name)) continue;
    return at;
  }

  std::vector<std::pair<std::string, size_t>> open_;  ///< Each name, with the list's size then.
};

}  // namespace ptwop::sql
