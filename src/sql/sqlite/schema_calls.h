// Finds the functions and collations that a schema uses. It reads the SQL text, because SQLite does
// not resolve the names in a view, a trigger or a default value until they are used.
#pragma once
#include <compare>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace ptwop::sql {

/// The name of a function or a collation, in lower case.
struct RoutineName {
  std::string name;
  bool collation = false;
  auto operator<=>(const RoutineName&) const = default;
};
using NameFilter = std::function<bool(const RoutineName&)>;

/// If `sql` is a CREATE or ALTER statement, returns the first function or collation that it would
/// store in the schema and that `wanted` accepts. An operator such as LIKE counts as its function.
/// A type name with a size, such as `decimal(9)`, is mistaken for a call.
std::optional<RoutineName> find_schema_call(std::string_view sql, const NameFilter& wanted);

/// Whether `sql` is a CREATE VIEW or CREATE TRIGGER statement.
bool creates_view_or_trigger(std::string_view sql);

}  // namespace ptwop::sql
