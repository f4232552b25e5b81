#include "sql/sqlite/rights.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <string_view>

#include "base/bytes.h"
#include "sql/sqlite/flags.h"

namespace ptwop::sql {
namespace {

/// Pragmas that are allowed only without an argument. SQLite's own virtual tables use some of them.
constexpr std::string_view kReadPragmas[] = {
    "auto_vacuum",    "collation_list", "compile_options", "data_version", "encoding",
    "freelist_count", "function_list",  "page_count",      "page_size",    "schema_version"};
/// Read-only pragmas that are also allowed with an argument.
constexpr std::string_view kReadPragmasWithArgument[] = {
    "foreign_key_check", "foreign_key_list", "index_info", "index_list", "index_xinfo",
    "integrity_check",   "quick_check",      "table_info", "table_list", "table_xinfo"};
/// Pragmas that may be read and set: their effect is stored in the database, or ends with the
/// transaction.
constexpr std::string_view kWritePragmas[] = {"application_id", "defer_foreign_keys",
                                              "incremental_vacuum", "optimize", "user_version"};
constexpr std::string_view kOn[] = {"1", "on", "true", "yes"}, kOff[] = {"0", "off", "false", "no"};
constexpr std::string_view kModules[] = {"fts5", "fts5vocab", "rtree", "rtree_i32"};
/// The first three are not built in, but some programs add them to SQLite.
constexpr std::string_view kForbiddenFunctions[] = {"edit", "readfile", "writefile",
                                                    "fts3_tokenizer", "load_extension"};

bool among(const auto& names, const std::string& name) {
  return std::find(std::begin(names), std::end(names), name) != std::end(names);
}

std::string named(const char* name) { return lower(std::string(name ? name : "")); }

}  // namespace

bool is_read_pragma(const std::string& name, bool has_argument) {
  if (among(kReadPragmasWithArgument, name)) return true;
  return !has_argument &&
         (among(kReadPragmas, name) || name == "application_id" || name == "user_version");
}

void Rights::attach(sqlite3* connection) {
  sqlite3_set_authorizer(
      connection,
      [](void* self, int action, const char* first, const char* second, const char* database,
         const char* trigger) {
        Rights& rights = *static_cast<Rights*>(self);
        // SQLite reports CREATE TABLE temp.name, and the like, as if they were not temporary. But
        // each inserts into the temporary schema.
        if (action == SQLITE_INSERT && named(database) == "temp" &&
            named(first).starts_with("sqlite_"))
          action = SQLITE_CREATE_TEMP_TABLE;
        const bool allowed = rights.allows(action, first, second, trigger);
        // SQLite would set a flag while it prepares the statement, even one that is then refused.
        if (allowed && action == SQLITE_PRAGMA && second && !rights.trusted_ &&
            find_connection_flag(named(first)))
          return SQLITE_IGNORE;
        // SQLITE_IGNORE allows the DELETE but disables the truncate optimization, so that every row
        // that a trigger deletes is recorded (changed_rows.h).
        if (allowed && action == SQLITE_DELETE && trigger) return SQLITE_IGNORE;
        return allowed ? SQLITE_OK : SQLITE_DENY;
      },
      this);
}

bool Rights::allows(int action, const char* first, const char* second, bool inner) {
  if (trusted_) return true;
  const auto refuse = [this](std::string why) {
    if (refused_.empty()) refused_ = std::move(why);
    return false;
  };
  effects_.is_indirect |= inner;
  switch (action) {
    case SQLITE_READ:
      if (records_uses_) effects_.read.emplace(first, second ? second : "");
      return true;
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
      effects_.selects = true;
      return true;
    case SQLITE_SAVEPOINT:
      effects_.savepoint = {first, second};
      return true;
    case SQLITE_FUNCTION:
      if (!among(kForbiddenFunctions, named(second))) return true;
      return refuse(fmt::format("The function {} is not available.", named(second)));
    case SQLITE_PRAGMA: {
      const std::string name = named(first);
      if (among(kWritePragmas, name)) return true;
      if (find_connection_flag(name)) {
        if (!second) return true;
        effects_.flag = {name, among(kOn, named(second))};
        return effects_.flag->second || among(kOff, named(second)) ||
               refuse(fmt::format("PRAGMA {} takes ON or OFF.", name));
      }
      if (is_read_pragma(name, second != nullptr)) return true;
      return refuse(fmt::format("PRAGMA {} is not available{}.", name.substr(0, 64),
                                among(kReadPragmas, name) ? " with a value" : ""));
    }
    case SQLITE_INSERT:
      effects_.inserts |= !inner;
      [[fallthrough]];
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      effects_.writes_data = true;
      if (action == SQLITE_UPDATE) effects_.assigned.emplace(first, second);
      if (action == SQLITE_DELETE && records_uses_) effects_.deleted.insert(first);
      if (!std::string_view(first).starts_with("sqlite_")) effects_.written.insert(first);
      return true;
    case SQLITE_DROP_TABLE:
      effects_.dropped = first;
      [[fallthrough]];
    case SQLITE_ALTER_TABLE:
      effects_.written.insert(action == SQLITE_DROP_TABLE ? first : second);
      effects_.defines = true;
      return true;
    case SQLITE_CREATE_VTABLE:
      if (!among(kModules, named(second)))
        return refuse(fmt::format("Virtual tables must use fts5 or rtree, not {}.",
                                  named(second).substr(0, 64)));
      [[fallthrough]];
    case SQLITE_ANALYZE:
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
    case SQLITE_DROP_INDEX:
    case SQLITE_DROP_TEMP_TRIGGER:  // The daemon's own go with their table.
    case SQLITE_DROP_TRIGGER:
    case SQLITE_DROP_VIEW:
    case SQLITE_DROP_VTABLE:
    case SQLITE_REINDEX:
      effects_.defines = true;
      return true;
    case SQLITE_TRANSACTION:
      return refuse(
          "BEGIN, COMMIT and ROLLBACK are not available, because the statements already run in a "
          "transaction. Use SAVEPOINT, RELEASE and ROLLBACK TO.");
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      return refuse("ATTACH and DETACH are not available.");
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
      return refuse(
          "Temporary tables, views, indexes and triggers are not available. Use WITH to name a "
          "subquery.");
    default:
      return refuse("This kind of statement is not available.");
  }
}

}  // namespace ptwop::sql
