// Connects a pair of classes to SQLite's interface for virtual tables
// (https://sqlite.org/vtab.html).
#pragma once
#include <sqlite3.h>

#include <memory>
#include <string>

namespace ptwop::sql {

/// Registers the virtual table `name`, replacing any earlier one. Each time that SQLite connects to
/// it, it gets a copy of `prototype`. `Table` derives from sqlite3_vtab, and `Cursor` from
/// sqlite3_vtab_cursor. Their methods follow SQLite's, and return its result codes. A table
/// without `update` is read-only.
template <class Cursor, class Table>
void add_virtual_table(sqlite3* connection, const std::string& name, Table prototype) {
  using Base = sqlite3_vtab_cursor*;
  // There is no xCreate, so the table exists under the module's name, and CREATE VIRTUAL TABLE
  // cannot use the module.
  static const sqlite3_module kModule = [] {
    sqlite3_module module{};
    module.xConnect = [](sqlite3* to, void* from, int, const char* const*, sqlite3_vtab** out,
                         char**) {
      auto table = std::make_unique<Table>(*static_cast<const Table*>(from));
      const int code = table->declare(to);
      if (code == SQLITE_OK) *out = table.release();
      return code;
    };
    module.xDisconnect = [](sqlite3_vtab* table) {
      delete static_cast<Table*>(table);
      return SQLITE_OK;
    };
    module.xBestIndex = [](sqlite3_vtab* table, sqlite3_index_info* info) {
      return static_cast<Table*>(table)->best_index(info);
    };
    module.xOpen = [](sqlite3_vtab*, Base* out) {
      *out = new Cursor{};
      return SQLITE_OK;
    };
    module.xClose = [](Base at) {
      delete static_cast<Cursor*>(at);
      return SQLITE_OK;
    };
    module.xFilter = [](Base at, int plan, const char*, int, sqlite3_value** operands) {
      return static_cast<Cursor*>(at)->filter(static_cast<size_t>(plan), operands);
    };
    module.xNext = [](Base at) { return static_cast<Cursor*>(at)->next(); };
    module.xEof = [](Base at) -> int { return static_cast<Cursor*>(at)->at_end(); };
    module.xColumn = [](Base at, sqlite3_context* to, int which) {
      return static_cast<Cursor*>(at)->column(to, which);
    };
    module.xRowid = [](Base at, sqlite3_int64* out) {
      *out = static_cast<Cursor*>(at)->rowid();
      return SQLITE_OK;
    };
    if constexpr (requires { &Table::update; })
      module.xUpdate = [](sqlite3_vtab* table, int count, sqlite3_value** values, sqlite3_int64*) {
        return static_cast<Table*>(table)->update({values, static_cast<size_t>(count)});
      };
    return module;
  }();
  sqlite3_create_module_v2(connection, name.c_str(), &kModule, new Table(std::move(prototype)),
                           [](void* its) { delete static_cast<Table*>(its); });
}

}  // namespace ptwop::sql
