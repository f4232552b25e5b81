// With `schema=own`, a table or column keeps its first name in storage, so that devices on
// different versions of a schema exchange rows. These classes follow renames and rebuilds.
//
// A rename moves a name's entry, and a drop leaves it in place. The result must not depend on how
// many of an app's migrations run in one transaction. All names are in lower case.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace ptwop::tables {

struct StoredColumn {
  std::string member;
  /// The cell that a migration gave to all rows, or empty. It stands in for NULL under NOT NULL,
  /// because some tools keep defaults out of the schema.
  Bytes constant = {};
};

struct StoredTable {
  std::string name;
  std::map<std::string, StoredColumn> columns;  ///< By their name in SQL.
};
using StorageNames = std::map<std::string, StoredTable>;  ///< By the table's name in SQL.

/// Returns the key of the empty entry that stands for a table whose name another one has taken.
inline std::string replaced_key(const std::string& stored_name) { return '\x01' + stored_name; }

/// An `INSERT … SELECT … FROM source`, which may turn out to be part of a rebuild.
struct TableCopy {
  std::string source;
  std::map<std::string, std::string> renamed;  ///< The source's columns, by their new name.
  std::map<std::string, Bytes> constants;      ///< By column.
  bool keeps_rows = false;                     ///< It copies all rows, and their keys.
};

class NameTracker {
 public:
  explicit NameTracker(StorageNames names) : names_(std::move(names)) {}

  const StorageNames& names() const { return names_; }
  /// Returns the table's entry, after naming the table and the columns that are new.
  const StoredTable& declare(const std::string& table, const std::vector<std::string>& columns);
  void rename_table(const std::string& from, const std::string& to);
  void rename_column(const std::string& table, const std::string& from, const std::string& to);
  void set_constant(const std::string& table, const std::string& column, Bytes cell);
  /// A new column with the values of another counts as its rename, if the step drops that one.
  void note_column_copy(const std::string& table, const std::string& from, const std::string& to);
  /// So does a new table, if it is the only one with all rows of the dropped one.
  void drop_table(const std::string& table);
  /// A table is a rebuild once it has the name that the source of its first copy had, also by way
  /// of a third table. So is a new table that is renamed to the name of a dropped one.
  void note_copy(const std::string& target, TableCopy copy);
  bool has_copy(const std::string& target) const { return copies_.contains(target); }
  /// Call when the tool has written its journal. No rebuild spans two of its migrations.
  void end_step();
  /// Whether one step has dropped the table, and a later one may have created it again.
  bool was_dropped(const std::string& table) const { return dropped_.contains(table); }

 private:
  struct Copy : TableCopy {
    std::string stored_source;
  };
  void take_over(const std::string& table, const Copy& copy);

  StorageNames names_;
  std::map<std::string, Copy> copies_;         ///< By target.
  std::map<std::string, std::string> former_;  ///< The name before a rename, by the one after it.
  std::set<std::string> created_, dropping_;   ///< In this step.
  std::set<std::string> dropped_;
  /// The members that this step has added, by stored table, each with that of its source or "".
  std::map<std::string, std::map<std::string, std::string>> added_;
};

}  // namespace ptwop::tables
