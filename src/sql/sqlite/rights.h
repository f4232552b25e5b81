// Restricts a client's statement to reading and changing its own database.
#pragma once
#include <optional>
#include <set>
#include <string>

#include "sql/sqlite/handle.h"

namespace ptwop::sql {

/// Whether a PRAGMA only describes the database. `name` is in lower case.
bool is_read_pragma(const std::string& name, bool has_argument);

/// What a statement is prepared to do.
struct Effects {
  static constexpr const char* kAnyColumn = "\x01";
  /// The tables that the statement may write, alter or drop.
  std::set<std::string> written;
  /// The columns that the statement may update, each as its table's name and its own.
  using Columns = std::set<std::pair<std::string, std::string>>;
  Columns assigned;
  /// Set only after Rights::record_uses(): the columns that the statement may read, and the tables
  /// from which it may delete. A column's name is empty if it only counts the table's rows, and
  /// kAnyColumn if SQLite does not tell which ones it reads.
  Columns read;
  std::set<std::string> deleted;
  /// The savepoint operation (BEGIN, RELEASE or ROLLBACK) and the savepoint's name; both empty for
  /// other statements.
  std::pair<std::string, std::string> savepoint;
  /// The table that a DROP TABLE names.
  std::optional<std::string> dropped;
  /// The name and value of the connection flag that a PRAGMA sets, such as foreign_keys. SQLite
  /// does not execute such a PRAGMA; the caller must apply it.
  std::optional<std::pair<std::string, bool>> flag;
  bool writes_data = false, defines = false, inserts = false;
  bool selects = false;      ///< It is a query, or contains one.
  bool is_indirect = false;  ///< It uses a view, a trigger or a WITH clause.
};

/// A SQLite authorizer. It also records the effects of the statement being prepared.
class Rights {
 public:
  void attach(sqlite3* connection);

  /// Clears the record and treats the following statements as untrusted, until trust().
  void distrust() {
    refused_.clear();
    effects_ = {};
    trusted_ = false;
  }
  void trust() { trusted_ = true; }
  bool trusted() const { return trusted_; }
  /// Turns Effects::read and Effects::deleted on or off. They slow down the preparation.
  void record_uses(bool on) { records_uses_ = on; }
  bool records_uses() const { return records_uses_; }
  /// The reason for the first denial, or empty.
  const std::string& refused() const { return refused_; }
  const Effects& effects() const { return effects_; }

 private:
  bool allows(int action, const char* first, const char* second, bool inner);

  std::string refused_;
  Effects effects_;
  bool trusted_ = true, records_uses_ = false;
};

}  // namespace ptwop::sql
