// The rows of a SQL table as `dump` prints them, and as statements that insert them.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "ctl/bulk/load_options.h"
#include "ctl/csv/cell_rule.h"
#include "ctl/csv/import_table.h"

namespace ptwop::ctl {

/// Selects the columns that an INSERT fills in the table ?1. table_columns() reads the result,
/// which has none if the table does not exist.
inline constexpr std::string_view kTableColumnsSql =
    "select name, type, \"notnull\" or pk, "
    "exists(select 1 from pragma_table_list(?1) where strict) or (pk and not "
    "exists(select 1 from pragma_index_list(?1) where origin = 'pk')), pk, "
    "exists(select 1 from pragma_table_list(?1) where strict), "
    "(select lower(x.coll) from pragma_index_list(?1) as i, pragma_index_xinfo(i.name) as x "
    "where i.origin = 'pk' and x.key and x.name = c.name) "
    "from pragma_table_info(?1) as c";
/// Selects the names of its other columns, which SQLite computes.
inline constexpr std::string_view kGeneratedColumnsSql =
    "select name from pragma_table_xinfo(?1) where hidden > 1";
/// Selects its CREATE TABLE statement.
inline constexpr std::string_view kTableDefinitionSql =
    "select sql from sqlite_schema where type = 'table' and name = ?1 collate nocase";
/// Whether the statement has an ON CONFLICT clause that skips a new row or deletes an old one.
bool drops_rows(std::string_view definition);
std::vector<ImportColumn> table_columns(const json::Value& description);
/// The quoted names of the primary key's columns, in the key's order, separated by commas.
std::string key_list(ImportColumns columns);

/// Turns rows, which are JSON objects, into the statements of sql.exec.
class RowInserter {
 public:
  /// `options` and `report` must outlive it. `report` may be null.
  RowInserter(const LoadOptions& options, ImportColumns columns, CellReport* report)
      : options_(options), columns_(columns.begin(), columns.end()), report_(report) {}

  /// Returns the statement as JSON text. The error says what is wrong with the row.
  Result<std::string> statement(const json::Value& row, size_t line);
  /// The primary key of the last row, unless a part of it is NULL or missing. Two keys are equal if
  /// they are for SQLite.
  const std::optional<std::string>& key() const { return key_; }

 private:
  Result<void> match(const json::Value& row);
  Result<json::Value> fit(const json::Value& value, const ImportColumn& column, bool is_tagged,
                          size_t line) const;

  const LoadOptions& options_;
  std::vector<ImportColumn> columns_;
  CellReport* report_;
  std::optional<std::string> key_;
  // For the last row. Most rows have the same fields as the one before.
  CsvRow names_;
  HeadingMatch match_;
  std::string before_, after_;  ///< The SQL around the values.
};

/// A result of RowInserter::key() for messages.
std::string shown_key(const std::string& key);

/// A value that was selected with sql_select_marked(), as JSON that loads unchanged.
json::Value dumped_value(const json::Value& selected);
/// Formats a row of such values as CSV that loads unchanged into the same columns.
std::string dumped_csv_row(json::Value row, ImportColumns columns, CsvWriter& csv, CsvStyle style);

}  // namespace ptwop::ctl
