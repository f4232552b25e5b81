// Recognizes the statements with which migration tools rebuild tables and give columns a default.
#pragma once
#include "base/json.h"
#include "sql/tables/schema/generated_keys.h"

namespace ptwop::tables {

/// An `INSERT INTO target … SELECT … FROM source …`.
struct CopyStatement {
  const Definition *target, *source;
  TableCopy copy;
  bool has_key = false;  ///< It sets the target's key.
  /// It copies all rows with their key, and each value as it is, to one column.
  bool is_plain = false;
  bool is_row_wise = false;  ///< Each row stems from one row of the source, and from no other.
  /// The same statement that also copies kHiddenKey. Empty unless both tables have one, and each
  /// row stems from one row.
  std::string with_hidden_key = {};
  std::string whole_table = {};  ///< The statement, if it ends with the source's name.
  /// The target's columns that do not get one source column as it is, each with the source's
  /// columns that it may depend on. The names are in lower case.
  std::map<std::string, std::set<std::string>> computed = {};
};
std::optional<CopyStatement> parse_copy(sqlite3* connection, std::string_view sql,
                                        const FindTable& find);

/// An `UPDATE table SET column = …` of all rows, to a constant or from another column. The names
/// are in lower case.
struct ColumnUpdate {
  std::string table, column;
  std::string source;  ///< This or `constant` may be empty.
  Bytes constant;
};
std::optional<ColumnUpdate> parse_column_update(sqlite3* connection, std::string_view sql,
                                                const json::Value* args, const FindTable& find);

}  // namespace ptwop::tables
