#include "sql/common/migrations.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/json.h"
#include "sql/common/pages.h"
#include "sql/sqlite/connection.h"
#include "sql/sqlite/statement.h"

namespace ptwop::sqldb {

Result<Migrations> read_migrations(std::shared_ptr<const engine::StoreReader> store,
                                   uint32_t channel, const Clock& clock) {
  constexpr uint64_t kReadMs = 5'000;
  Migrations out;
  PTWOP_TRY(const auto pages, stored_pages(std::move(store), channel, std::string(kMigrations)));
  if (pages->count() == 0) return out;
  std::string answer;
  PTWOP_CHECK(sql::run_query(pages, "select version, statements from migration", nullptr,
                             {100'000, 64 << 20, clock.mono_ms() + kReadMs, [] { return false; }},
                             clock, answer));
  PTWOP_TRY(const json::Value read, json::parse(answer));
  for (const json::Value& row : read.find("rows")->items)
    if (row.items.size() == 2 && row.items[0].integer > 0)
      out[static_cast<uint64_t>(row.items[0].integer)] = row.items[1].text;
  return out;
}

Result<void> check_migration_syntax(const json::Value& statements) {
  PTWOP_TRY(const sql::Handle empty, sql::open_in_memory());
  // Merely compiling a PRAGMA can change the whole process.
  const auto ignore_pragmas = [](void*, int action, const char*, const char*, const char*,
                                 const char*) {
    return action == SQLITE_PRAGMA ? SQLITE_IGNORE : SQLITE_OK;
  };
  sqlite3_set_authorizer(empty.get(), ignore_pragmas, nullptr);
  for (const json::Value& statement : json::Items(statements)) {
    if (sql::prepare(empty.get(), json::member_text(statement, "sql"))) continue;
    // Any other error depends on the partition's tables.
    const std::string_view why = sqlite3_errmsg(empty.get());
    if (why.ends_with("syntax error") || why == "incomplete input" ||
        why.starts_with("unrecognized token"))
      return fail(Code::invalid_params, "The migration was not recorded: {}. Correct its SQL.",
                  why.substr(0, 200));
  }
  return {};
}

std::string add_migration(uint64_t version, const std::string& statements) {
  std::string text;
  json::append_string(text, statements);
  return fmt::format(
      R"sql([{{"sql":"create table if not exists migration(version integer primary key, statements text)"}},)sql"
      R"sql({{"sql":"insert into migration select ?1, ?2 where ?1 = 1 + (select coalesce(max(version), 0) from migration)","args":[{0},{1}]}},)sql"
      R"sql({{"sql":"select statements = ?2 from migration where version = ?1","args":[{0},{1}]}}])sql",
      version, text);
}

}  // namespace ptwop::sqldb
