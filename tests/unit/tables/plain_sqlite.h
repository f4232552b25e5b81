// An SQLite database in memory, whose results a channel must match.
#pragma once
#include <sqlite3.h>

#include "shop.h"
#include "sql/sqlite/statement.h"

namespace ptwop::test {

class PlainSqlite {
 public:
  PlainSqlite() {
    sqlite3* made = nullptr;
    sqlite3_open(":memory:", &made);
    handle_.reset(made);
    sim::must(run("PRAGMA foreign_keys = ON"));
  }
  /// Returns the rows as JSON.
  Result<std::string> run(const std::string& text) {
    PTWOP_TRY(const sql::Statement statement, sql::prepare(handle_.get(), text));
    std::string out;
    PTWOP_CHECK(sql::append_rows(out, statement.get(), {SIZE_MAX, 1 << 30, 0, {}}));
    const size_t from = out.find(R"("rows":)") + 7;
    return out.substr(from, out.rfind(R"(,"more":)") - from);
  }
  int changes() const { return sqlite3_changes(handle_.get()); }

 private:
  sql::Handle handle_;
};

}  // namespace ptwop::test
