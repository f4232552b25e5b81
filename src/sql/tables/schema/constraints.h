// The constraints that a merge can break, each as a condition that finds the rows which break it.
#pragma once
#include "sql/tables/schema/generated_keys.h"

namespace ptwop::tables {

/// Names the CHECK that replaces a column's NOT NULL while merged rows have NULL there.
inline constexpr std::string_view kRelaxedName = "ptwop_not_null";

/// Unlike Definition::column_named(), this also finds generated columns.
bool declares_column(const Definition& table, const std::string& name);

/// A foreign key whose parent table has the columns that it names.
struct Reference {
  const Definition *child, *parent;
  std::vector<std::string> from, to;

  /// Whether it names the parent's primary key, in its order.
  bool is_to_key() const;
  /// Whether its Constraint has this column and detail.
  bool is_named(const std::string& column, const std::string& detail) const;
  /// Returns the id of the row that a row of `child` refers to, or an empty string unless it does
  /// so by its key.
  std::string parent_id(const Cells& row) const;
  /// Returns SQL that holds for a row of `child` whose parent row is missing.
  std::string is_dangling() const;
};
/// `find` returns the parent tables.
std::vector<Reference> references_of(const Definition& table, const FindTable& find);
/// Returns `"a", "b"`, or with `after` and `between`, for example `"a" = ? AND "b" = ?`.
std::string quoted_names(const std::vector<std::string>& names, std::string_view after = {},
                         std::string_view between = ", ");

struct Constraint {
  std::string_view kind;  ///< As in ptwop_conflicts, like the next two.
  std::string column, detail;
  std::string is_broken;  ///< SQL, which names the table by its name.
};
/// `text` is the table's, as the derived database has it.
std::vector<Constraint> constraints_of(const Definition& table, const TableText& text,
                                       const FindTable& find);

}  // namespace ptwop::tables
