#include "sql/query/members_table.h"

#include <fmt/format.h>

#include "sql/sqlite/statement.h"

namespace ptwop::query {

// Without statistics, SQLite takes the table to be large. So a join scans the channel once, and
// looks up each writer in the primary key.
Result<void> create_members_table(sqlite3* connection, const std::vector<MemberRow>& rows) {
  PTWOP_CHECK(sql::execute(
      connection,
      fmt::format("CREATE TABLE {}(writer TEXT PRIMARY KEY, name TEXT, roles TEXT) WITHOUT ROWID",
                  kMembersTable)));
  PTWOP_TRY(const sql::Statement insert,
            sql::prepare(connection, fmt::format("INSERT INTO {} VALUES (?, nullif(?, ''), ?)",
                                                 kMembersTable)));
  for (const MemberRow& row : rows) {
    int index = 0;
    for (const std::string* cell : {&row.writer, &row.name, &row.roles})
      sqlite3_bind_text(insert.get(), ++index, cell->c_str(), -1, SQLITE_STATIC);
    sqlite3_step(insert.get());
    PTWOP_CHECK(sql::checked(connection, sqlite3_reset(insert.get())));
  }
  return {};
}

}  // namespace ptwop::query
