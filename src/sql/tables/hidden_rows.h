// With `schema=own`, a table can refuse a merged row: UNIQUE may find a duplicate, and an
// expression may fail. Such a row stays a document, and a note (view.h) says why it is hidden.
//
// Of duplicates, the oldest insert is shown, and seeds rank last. Each hidden duplicate names an
// older row that is shown, and is tried again when that one changes. Only one set of shown rows
// satisfies this, so the order of arrival does not matter.
#pragma once
#include <set>

#include "sql/tables/view.h"

namespace ptwop::tables {

/// Whether the last statement has failed because of its row, and would do so on every replica.
bool is_refusal(sqlite3* connection, const Error& error);

class HiddenRows {
 public:
  /// Both must outlive this object.
  HiddenRows(const types::StateReader& state, Notes& notes);

  /// Call before a row is written or deleted.
  Result<void> release(const std::string& id);
  /// Inserts or hides a row that the table has refused. The table must not have a row with its key.
  Result<void> place(sqlite3* connection, const Definition& table, const std::string& id,
                     const Cells& row);
  /// Returns a row that must be written again, or nullopt if there is none.
  std::optional<std::string> take_retry();

 private:
  /// Whether it is a seed or missing, the stamp of its insert, its first seed, and its id.
  using Age = std::tuple<bool, uint64_t, std::string, std::string>;
  Result<Age> age_of(const std::string& id) const;

  const types::StateReader& state_;
  Notes& notes_;
  std::map<std::string, std::set<std::string>> hidden_by_;  ///< May include outdated entries.
  std::set<Age> retries_;
};

}  // namespace ptwop::tables
