// Maps the rows of one table of an imported SQLite file to the channel's table of that name.
#pragma once
#include <functional>

#include "sql/tables/schema/definition.h"

namespace ptwop::tables {

class TableImport {
 public:
  /// `source` is the file's table, which has `rows` rows. `target` is null if the import creates
  /// the table.
  TableImport(Definition source, uint64_t rows, const Definition* target);

  const std::string& name() const { return source_.name(); }
  uint64_t rows() const { return rows_; }
  /// Calls `visit` with the parameters of insert() for each row, until it returns false.
  Result<void> each_row(sqlite3* file, const std::function<bool(const Cells&)>& visit) const;
  /// Returns the statement that writes one row. `values` is SQL, with a parameter for each cell.
  /// An existing row keeps its values in the columns that the file lacks.
  std::string insert(std::string_view values) const;

  /// Whether the channel's table can refuse a row of the file, or lose another row to it.
  bool needs_trial() const { return needs_trial_; }
  /// Fails if it does either. Writes the rows to `pages`, which the caller must discard.
  Result<void> try_rows(sqlite3* file, sqlite3* pages) const;

 private:
  /// Returns how many of the file's rows have a key that the channel's table has too.
  Result<uint64_t> count_existing(sqlite3* file, sqlite3* pages) const;

  Definition source_;
  uint64_t rows_;
  std::string before_values_, after_values_;
  Cells constants_;  ///< For the NOT NULL columns that the file lacks. See StoredColumn::constant.
  /// The channel's primary key. Both are empty if the file lacks one of its columns.
  std::string key_list_, key_condition_;
  bool needs_trial_ = false;
};

}  // namespace ptwop::tables
