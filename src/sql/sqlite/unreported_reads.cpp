#include "sql/sqlite/unreported_reads.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "sql/sqlite/statement.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::sql {

Result<void> add_unreported_reads(sqlite3* connection, std::string_view sql, Effects& effects) {
  if (!effects.selects && !(effects.inserts && has_token(sql, {"select"}))) return {};
  std::string_view rest = sql;
  const std::string_view statement(take_verb(rest).source.begin(), sql.end());
  constexpr int kOpcode = 1, kRootPage = 3, kDatabase = 4;  // https://sqlite.org/opcode.html
  std::set<int64_t> roots;
  PTWOP_TRY(const Statement program, prepare(connection, fmt::format("EXPLAIN {}", statement)));
  PTWOP_CHECK(run_statement(program.get(), [&roots](sqlite3_stmt* row) {
    const std::string opcode = text_at(row, kOpcode);
    if ((opcode == "OpenRead" || opcode == "ReopenIdx") && sqlite3_column_int(row, kDatabase) == 0)
      roots.insert(sqlite3_column_int64(row, kRootPage));
    return true;
  }));

  bool joins_by_name = has_token(sql, {"using", "natural"});
  std::set<std::string> opened;
  PTWOP_CHECK(execute(connection, "SELECT rootpage, tbl_name, type, sql FROM main.sqlite_schema",
                      [&](sqlite3_stmt* row) {
                        if (roots.contains(sqlite3_column_int64(row, 0)))
                          opened.insert(text_at(row, 1));
                        const std::string type = text_at(row, 2);
                        if (effects.is_indirect && (type == "view" || type == "trigger"))
                          joins_by_name |= has_token(text_at(row, 3), {"using", "natural"});
                        return true;
                      }));
  for (const std::string& table : opened) {
    const auto read = effects.read.lower_bound({table, ""});
    const bool is_reported =
        (read != effects.read.end() && read->first == table) || effects.written.contains(table);
    if (joins_by_name || !is_reported) effects.read.emplace(table, Effects::kAnyColumn);
  }
  return {};
}

}  // namespace ptwop::sql
