// Restricts a client's statement to reading and changing its own database.
#pragma once
#include <optional>
#include <set>
#include <string>

#include "sql/sqlite/handle.h"

namespace ptwop::sql {

/// A SQLite authorizer. It also records what the statement being prepared will do.
class Rights {
 public:
  void attach(sqlite3* connection);

  /// Clears the record and treats the following statements as untrusted, until trust().
  void distrust() {
    refused_.clear();
    written_.clear();
    assigned_.clear();
    savepoint_ = {};
    dropped_.reset();
    flag_.reset();
    data_ = definitions_ = inserts_ = trusted_ = false;
  }
  void trust() { trusted_ = true; }
  bool trusted() const { return trusted_; }
  /// The reason for the first denial, or empty.
  const std::string& refused() const { return refused_; }
  bool changes_rows() const { return data_ && !definitions_; }
  bool inserts_rows() const { return changes_rows() && inserts_; }
  bool defines() const { return definitions_; }
  /// The tables that the statement may write, alter or drop.
  const std::set<std::string>& written() const { return written_; }
  /// The columns that the statement may update, each as its table's name and its own.
  using Columns = std::set<std::pair<std::string, std::string>>;
  const Columns& assigned() const { return assigned_; }
  /// The savepoint operation (BEGIN, RELEASE or ROLLBACK) and the savepoint's name; both empty for
  /// other statements.
  const std::pair<std::string, std::string>& savepoint() const { return savepoint_; }
  /// The table that a DROP TABLE names.
  const std::optional<std::string>& dropped() const { return dropped_; }
  /// The name and value of the connection flag that a PRAGMA sets, such as foreign_keys. SQLite
  /// does not execute such a PRAGMA; the caller must apply it.
  const std::optional<std::pair<std::string, bool>>& flag() const { return flag_; }

 private:
  bool allows(int action, const char* first, const char* second, bool inner);

  std::string refused_;
  std::set<std::string> written_;
  Columns assigned_;
  std::pair<std::string, std::string> savepoint_;
  std::optional<std::string> dropped_;
  std::optional<std::pair<std::string, bool>> flag_;
  bool data_ = false, definitions_ = false, inserts_ = false, trusted_ = true;
};

}  // namespace ptwop::sql
