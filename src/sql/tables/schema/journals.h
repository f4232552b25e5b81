// A journal is a table in which a migration tool records the steps that it has applied. With
// `schema=own`, its rows stay on their device.
#pragma once
#include <algorithm>
#include <set>

#include "base/bytes.h"
#include "sql/sqlite/journals.h"
#include "sql/tables/text/sqlite.h"

namespace ptwop::tables {

/// The journals of the common tools, and the one that the channel names.
struct Journals {
  std::string named = {};  ///< In lower case. Empty if the channel names none.

  bool contains(const std::string& table) const {
    const std::string name = lower(table);
    return std::ranges::count(sql::kJournals, name) > 0 || (!named.empty() && name == named);
  }
  bool contains_any(const std::set<std::string>& tables) const {
    return std::ranges::any_of(tables, [this](const std::string& one) { return contains(one); });
  }
  /// Whether the object is a table whose rows replicate.
  bool replicates(const SchemaObject& object) const {
    return object.type == "table" && !object.is_virtual() && !contains(object.name);
  }
};

}  // namespace ptwop::tables
