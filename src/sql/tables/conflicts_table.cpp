#include "sql/tables/conflicts_table.h"

#include <sqlite3.h>

#include "access/identity.h"
#include "sql/tables/conflicts.h"

namespace ptwop::tables {
namespace {

constexpr const char* kConflictColumns =
    "CREATE TABLE x(kind TEXT, table_name TEXT, row_key, column_name TEXT, lost_value, "
    "detail TEXT, writer TEXT, time_ms INTEGER)";

struct ConflictsTable : sqlite3_vtab {
  sqlite3* handle;
  const sql::Connection* connection;
};

struct ConflictsCursor : sqlite3_vtab_cursor {
  std::optional<std::string> kind;  ///< Of `rows`, which a join reads many times.
  std::vector<Conflict> rows;
  size_t next = 0;
};

ConflictsCursor& cursor_of(sqlite3_vtab_cursor* cursor) {
  return *static_cast<ConflictsCursor*>(cursor);
}

int connect_conflicts(sqlite3* handle, void* connection, int, const char* const*,
                      sqlite3_vtab** table, char**) {
  if (const int code = sqlite3_declare_vtab(handle, kConflictColumns)) return code;
  sqlite3_vtab_config(handle, SQLITE_VTAB_INNOCUOUS);
  *table = new ConflictsTable{{}, handle, static_cast<const sql::Connection*>(connection)};
  return SQLITE_OK;
}

/// A constant `kind = …` saves the search for the other kinds.
int plan_conflicts(sqlite3_vtab*, sqlite3_index_info* plan) {
  for (int i = 0; i < plan->nConstraint; ++i) {
    const auto& constraint = plan->aConstraint[i];
    sqlite3_value* kind = nullptr;
    if (constraint.usable && constraint.iColumn == 0 &&
        constraint.op == SQLITE_INDEX_CONSTRAINT_EQ &&
        sqlite3_stricmp(sqlite3_vtab_collation(plan, i), "BINARY") == 0 &&
        sqlite3_vtab_rhs_value(plan, i, &kind) == SQLITE_OK) {
      plan->aConstraintUsage[i].argvIndex = 1;
      break;
    }
  }
  return SQLITE_OK;
}

int filter_conflicts(sqlite3_vtab_cursor* base, int, const char*, int count,
                     sqlite3_value** arguments) {
  ConflictsCursor& cursor = cursor_of(base);
  auto& table = *static_cast<ConflictsTable*>(base->pVtab);
  const auto* const given = count > 0 ? sqlite3_value_text(*arguments) : nullptr;
  const std::string kind = given ? reinterpret_cast<const char*>(given) : "";
  cursor.next = 0;
  if (cursor.kind == kind) return SQLITE_OK;
  auto rows =
      find_conflicts(static_cast<const View&>(*table.connection->pages()), table.handle, kind);
  if (!rows) {
    sqlite3_free(table.zErrMsg);
    table.zErrMsg = sqlite3_mprintf("%s", rows.error().message.c_str());
    return rows.error().code == Code::timed_out ? SQLITE_INTERRUPT
           : rows.error().code == Code::corrupt ? SQLITE_CORRUPT
                                                : SQLITE_ERROR;
  }
  cursor.kind = kind;
  cursor.rows = std::move(*rows);
  return SQLITE_OK;
}

int conflict_column(sqlite3_vtab_cursor* base, sqlite3_context* to, int column) {
  const Conflict& row = cursor_of(base).rows[cursor_of(base).next];
  const auto text = [to](std::string_view value) {
    if (!value.empty()) Value::of_text(value).set_result(to);
  };
  if (column == 0) text(row.kind);
  if (column == 1) text(row.table);
  if (column == 2 && row.key.size() == 1) value_of(row.key.front()).set_result(to);
  if (std::string key; column == 2 && row.key.size() > 1) {
    append_key_json(key, row.key);
    text(key);
  }
  if (column == 3) text(row.column);
  if (column == 4) value_of(row.value).set_result(to);
  if (column == 5) text(row.detail);
  if (column == 6 && row.writer) text(access::did_from(*row.writer));
  if (column == 7 && row.writer) sqlite3_result_int64(to, static_cast<int64_t>(row.time_ms));
  return SQLITE_OK;
}

constexpr sqlite3_module kConflictsModule = [] {
  sqlite3_module module{};
  module.xConnect = connect_conflicts;
  module.xBestIndex = plan_conflicts;
  module.xDisconnect = [](sqlite3_vtab* table) {
    delete static_cast<ConflictsTable*>(table);
    return SQLITE_OK;
  };
  module.xOpen = [](sqlite3_vtab*, sqlite3_vtab_cursor** cursor) {
    *cursor = new ConflictsCursor{};
    return SQLITE_OK;
  };
  module.xClose = [](sqlite3_vtab_cursor* cursor) {
    delete &cursor_of(cursor);
    return SQLITE_OK;
  };
  module.xFilter = filter_conflicts;
  module.xNext = [](sqlite3_vtab_cursor* cursor) {
    ++cursor_of(cursor).next;
    return SQLITE_OK;
  };
  module.xEof = [](sqlite3_vtab_cursor* cursor) {
    return static_cast<int>(cursor_of(cursor).next >= cursor_of(cursor).rows.size());
  };
  module.xColumn = conflict_column;
  module.xRowid = [](sqlite3_vtab_cursor* cursor, sqlite3_int64* rowid) {
    *rowid = static_cast<int64_t>(cursor_of(cursor).next) + 1;
    return SQLITE_OK;
  };
  return module;
}();

}  // namespace

Result<void> add_conflicts_table(sqlite3* handle, const sql::Connection& connection) {
  const int code = sqlite3_create_module(handle, "ptwop_conflicts", &kConflictsModule,
                                         const_cast<sql::Connection*>(&connection));
  return code == SQLITE_OK ? Result<void>() : sql::sqlite_error(handle, code);
}

}  // namespace ptwop::tables
