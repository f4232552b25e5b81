#include "ctl/sqlite_copy/owned_tables.h"

#include <fmt/format.h>

#include "ctl/output.h"
#include "ctl/sql/text.h"
#include "ctl/text.h"
#include "ipld/cid.h"

namespace ptwop::ctl {
namespace {

constexpr std::string_view kOwnIndexPrefix = "ptwop_index_";

std::string short_hash(std::string_view text) { return hex(ipld::sha256(text).substr(0, 8)); }

}  // namespace

// The name is part of the hash, so a table that the user has renamed is the user's.
std::string OwnedTables::mark(const std::string& name) const {
  return fmt::format("/* ptwopctl dump {} */", short_hash(source_ + '\0' + lower(name)));
}

std::string OwnedTables::definition(const std::string& name, const std::string& columns) const {
  return fmt::format("CREATE TABLE {}({} {})", sql_quoted_name(name), mark(name), columns);
}

Result<std::vector<std::string>> OwnedTables::names() const {
  PTWOP_TRY(const auto all,
            database_.rows("SELECT name, sql FROM sqlite_schema WHERE type = 'table'"));
  std::vector<std::string> owned;
  for (const auto& row : all)
    if (row[1].find(mark(row[0])) != std::string::npos) owned.push_back(row[0]);
  return owned;
}

Result<std::string> OwnedTables::stored_definition(const std::string& name) const {
  PTWOP_TRY(std::string sql, database_.cell("SELECT sql FROM sqlite_schema WHERE type != 'trigger' "
                                            "AND name = ?1 COLLATE NOCASE",
                                            {name}));
  if (sql.empty() || sql.find(mark(name)) != std::string::npos) return sql;
  return fail(Code::exists,
              "The file already has a table, view or index named {}, which is not a copy from this "
              "channel. Rename it there, or use another file.",
              clean(name));
}

Result<void> OwnedTables::ensure(const std::string& name, const std::string& columns) {
  PTWOP_TRY(const std::string stored, stored_definition(name));
  return stored.empty() ? database_.run(definition(name, columns)) : Result<void>();
}

Result<bool> OwnedTables::define(const std::string& name, const std::string& columns) {
  PTWOP_TRY(const std::string stored, stored_definition(name));
  if (stored == definition(name, columns)) return false;
  PTWOP_TRY(const auto attached,
            database_.rows("SELECT name, sql FROM sqlite_schema WHERE type IN ('index', 'trigger') "
                           "AND tbl_name = ?1 COLLATE NOCASE AND sql IS NOT NULL",
                           {name}));
  PTWOP_CHECK(database_.run("DROP TABLE IF EXISTS " + sql_quoted_name(name)));
  PTWOP_CHECK(database_.run(definition(name, columns)));
  for (const auto& one : attached)
    if (!one[0].starts_with(kOwnIndexPrefix) && !database_.run(one[1]))
      warn(fmt::format("the columns of {} have changed, so this no longer fits and is dropped: {}",
                       clean(name), clean(one[1])));
  return true;
}

Result<void> OwnedTables::set_indexes(const std::string& name,
                                      const std::set<std::string>& indexes) {
  std::set<std::string> wanted;
  for (const std::string& columns : indexes) {
    const std::string index = std::string(kOwnIndexPrefix) + short_hash(mark(name) + columns);
    wanted.insert(index);
    PTWOP_CHECK(database_.run(fmt::format("CREATE INDEX IF NOT EXISTS {} ON {}({})", index,
                                          sql_quoted_name(name), columns)));
  }
  PTWOP_TRY(const auto present, database_.rows("SELECT name FROM pragma_index_list(?1)", {name}));
  for (const auto& one : present)
    if (one[0].starts_with(kOwnIndexPrefix) && !wanted.contains(one[0]))
      PTWOP_CHECK(database_.run("DROP INDEX " + sql_quoted_name(one[0])));
  return {};
}

Result<void> OwnedTables::drop_all_but(const std::set<std::string>& kept) {
  std::set<std::string> folded;
  for (const std::string& name : kept) folded.insert(lower(name));
  PTWOP_TRY(const auto owned, names());
  for (const std::string& name : owned)
    if (!folded.contains(lower(name)))
      PTWOP_CHECK(database_.run("DROP TABLE " + sql_quoted_name(name)));
  return {};
}

}  // namespace ptwop::ctl
