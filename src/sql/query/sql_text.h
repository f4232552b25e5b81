// What a query's text shows before SQLite resolves it: its quoted names, and a few keywords.
// SQLite reads a double-quoted name that is no column as a string. The position of a name tells
// whether that can be what the author meant.
#pragma once
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace ptwop::query {

/// Bounds the memory of a scan. SQLite reaches its own memory limit on shorter queries.
inline constexpr size_t kSqlTokensMax = 1'000'000;

struct SqlText {
  /// A quoted name that is a JSON pointer, such as "/port".
  struct Path {
    std::string pointer;
    /// The name appears only where a string is equally plausible, as in `id = "/etc/hosts"`.
    bool may_be_string = false;
  };
  std::vector<Path> paths;                      ///< Each once, in order of appearance.
  std::set<std::string> compared_with_numbers;  ///< The paths in terms like `"/price" > 100`.
  /// The query with backticks around every name that makes no sense as a string, such as the left
  /// side of `"prot" = 80`. SQLite refuses this text if one of those is no column.
  std::string strict;

  /// The query has more than kSqlTokensMax tokens. It was not scanned, and must not be run.
  bool too_long = false;

  bool has_star = false;         ///< `SELECT *`, `table.*` or NATURAL; not `EXISTS (SELECT *`.
  bool has_nested_star = false;  ///< There is a `*` whose columns an outer query can name.
  bool has_collate = false;
  bool names_partition = false;
  bool takes_first_rows = false;  ///< It has LIMIT, EXISTS, min() or max().
  bool has_window = false;

  /// The names on the left of `(a, b) IN (…)`, in lower case.
  std::set<std::string> row_value_names;
  bool renames_columns = false;  ///< `row_value_names` may be aliases of other columns.
  bool may_be_in_row_value(const std::string& column) const {
    return !row_value_names.empty() && (renames_columns || row_value_names.contains(lower(column)));
  }
};

/// Accepts any text; SQLite reports the syntax errors.
SqlText scan_sql(std::string_view sql);

}  // namespace ptwop::query
