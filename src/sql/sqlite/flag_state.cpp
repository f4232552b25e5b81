#include "sql/sqlite/flag_state.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <utility>

#include "sql/sqlite/flags.h"
#include "sql/sqlite/patterns.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/stored_like.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::sql {

bool FlagState::has(sqlite3* connection, std::string_view name) const {
  if (name != "foreign_keys") return on_.contains(name);
  int on = 0;
  sqlite3_db_config(connection, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &on);
  return on != 0;
}

void FlagState::set(sqlite3* connection, std::string_view name, bool on) {
  if (name == "foreign_keys") {  // SQLite then recompiles prepared statements.
    sqlite3_db_config(connection, SQLITE_DBCONFIG_ENABLE_FKEY, on ? 1 : 0, nullptr);
    return;
  }
  name = find_connection_flag(name)->name;  // It outlives the argument.
  if (on ? !on_.insert(name).second : on_.erase(name) == 0) return;
  rights_.trust();
  if (name == "case_sensitive_like") return ignore_like_case(connection);  // See begin_statement().
  const std::string pragma = fmt::format("PRAGMA {}={}", name, on);
  if (const int code = run_script(connection, pragma.c_str()))
    failed_ = sqlite_error(connection, code);
}

// A PRAGMA needs no check, so the client can always turn the flag off.
Result<void> FlagState::begin_statement(sqlite3* connection, std::string_view sql) {
  if (!on_.contains("case_sensitive_like")) return {};
  PTWOP_CHECK(check_definition_ignores_like_case(sql));
  if (like_is_exact_ || take_verb(sql).is({"pragma"})) return {};
  rights_.trust();
  PTWOP_CHECK(check_schema_ignores_like_case(connection));
  like_is_exact_ = true;
  if (const auto done = replace_like(connection, true); !done) failed_ = done.error();
  rights_.distrust();
  return failed_ ? *failed_ : Result<void>();
}

void FlagState::note_rollback(sqlite3* connection) {
  if (!like_is_exact_) return;
  rights_.trust();
  if (!check_schema_ignores_like_case(connection)) ignore_like_case(connection);
}

/// The authorizer must be off.
void FlagState::ignore_like_case(sqlite3* connection) {
  if (!std::exchange(like_is_exact_, false)) return;
  if (const auto done = replace_like(connection, false); !done) failed_ = done.error();
}

}  // namespace ptwop::sql
