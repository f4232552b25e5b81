// What a client's statement may do: change the database it is for, and touch nothing else.
#pragma once
#include <optional>
#include <set>
#include <string>

#include "sql/handle.h"

namespace ptwop::sql {

/// Asked by SQLite about each thing that a statement does.
class Rights {
 public:
  void attach(sqlite3* connection);

  /// The next statements are a client's, until own().
  void clients() {
    refused_.clear();
    written_.clear();
    savepoint_ = {};
    dropped_.reset();
    foreign_keys_.reset();
    data_ = definitions_ = inserts_ = own_ = false;
  }
  void own() { own_ = true; }
  const std::string& refused() const { return refused_; }  ///< Why, when something was.
  bool changes_rows() const { return data_ && !definitions_; }
  bool inserts_rows() const { return changes_rows() && inserts_; }
  bool defines() const { return definitions_; }
  /// The tables that the statement may write, alter or drop.
  const std::set<std::string>& written() const { return written_; }
  /// BEGIN, RELEASE or ROLLBACK, and its name; empty: it is about none.
  const std::pair<std::string, std::string>& savepoint() const { return savepoint_; }
  /// The table that a DROP TABLE names.
  const std::optional<std::string>& dropped() const { return dropped_; }
  /// The value that a PRAGMA foreign_keys sets.
  std::optional<bool> foreign_keys() const { return foreign_keys_; }

 private:
  bool allows(int action, const char* first, const char* second, bool inner);

  std::string refused_;
  std::set<std::string> written_;
  std::pair<std::string, std::string> savepoint_;
  std::optional<std::string> dropped_;
  std::optional<bool> foreign_keys_;
  bool data_ = false, definitions_ = false, inserts_ = false, own_ = true;
};

}  // namespace ptwop::sql
