// Reads the tables of a `sql` or `tables` channel, and defines their copies.
#pragma once
#include <set>

#include "ctl/sqlite_copy/source.h"

namespace ptwop::ctl {

/// A copy keeps the names, types and collations of the columns, and the primary key. It has no
/// other constraint, because its rows change one at a time and in any order.
struct CopyDefinition {
  std::string table;
  std::string columns;            ///< The text between the parentheses of CREATE TABLE.
  std::set<std::string> indexes;  ///< Each is a list of columns.
};

/// With `schema=own`, the feed does not report virtual tables, so those cannot be copied.
Result<std::vector<CopyDefinition>> read_definitions(CopySource& source, bool with_virtual_tables);

}  // namespace ptwop::ctl
