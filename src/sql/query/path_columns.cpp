#include "sql/query/path_columns.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/sqlite/statement.h"
#include "types/doc_index.h"

namespace ptwop::query {
namespace {

/// SQLite's names ignore case.
bool has_column_name(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::any_of(names, [&](const auto& one) { return lower(one) == lower(name); });
}

}  // namespace

Result<void> PathColumns::note_table(const std::string& name, const engine::ChannelRef& channel) {
  PTWOP_TRY(auto indexed, types::doc_indexed(engine::StateView(*context_.store, channel->number)));
  tables_[name] = {channel, std::move(indexed), {}};
  return {};
}

bool PathColumns::is_indexed(const std::string& path) const {
  return std::ranges::any_of(
      tables_, [&](const auto& table) { return has_column_name(table.second.indexed, path); });
}

void PathColumns::declare(sqlite3* connection, const std::vector<std::string>& paths,
                          bool all_visible) {
  for (auto& [name, table] : tables_) {
    std::vector<UnindexedPath> columns;
    for (const std::string& path : paths)
      if (!has_column_name(table.indexed, path))
        columns.push_back({path, !all_visible && !table.read.contains(path)});
    add_table(connection, name, table.channel, context_, std::move(columns));
    table.read.clear();
  }
}

/// Whether any document has a value at the path.
Result<bool> PathColumns::has_values(sqlite3* connection, const std::string& path) {
  declare(connection, {path}, true);
  for (const auto& [name, table] : tables_) {
    if (context_.late()) return sql::sqlite_error(nullptr, SQLITE_INTERRUPT);
    const std::string search = fmt::format("SELECT 1 FROM {} AS t WHERE t.{} IS NOT NULL",
                                           sql::quote_name(name), sql::quote_name(path));
    PTWOP_TRY(const bool found, sql::finds_row(connection, search));
    if (found) return true;
  }
  return false;
}

/// Returns the paths that the query names, without the quoted names that are meant as strings. In
/// a query on a log, every such name is a path.
Result<std::vector<std::string>> PathColumns::named_paths(sqlite3* connection) {
  const bool reads_log =
      std::ranges::any_of(tables_, [](const auto& table) { return table.second.is_log(); });
  std::vector<std::string> paths;
  std::multimap<std::string, std::string> spellings;  // by their lower case
  for (const auto& [name, table] : tables_)
    for (const std::string& path : table.indexed) spellings.emplace(lower(path), path);
  for (const auto& [path, may_be_string] : context_.text.paths) {
    if (may_be_string && !reads_log && !is_indexed(path)) {
      PTWOP_TRY(const bool exists, has_values(connection, path));
      if (!exists) continue;
    }
    for (auto [other, end] = spellings.equal_range(lower(path)); other != end; ++other)
      if (other->second != path)
        return fail(Code::invalid_params,
                    "The paths \"{}\" and \"{}\" differ only in case, so SQL cannot tell them "
                    "apart. Correct the spelling, or use json_extract().",
                    path, other->second);
    spellings.emplace(lower(path), path);
    paths.push_back(path);
  }
  return paths;
}

Result<sql::Statement> PathColumns::prepare(sqlite3* connection, std::string_view sql) {
  PTWOP_TRY(auto paths, named_paths(connection));
  context_.has_read_paths = false;
  for (const std::string& path : paths)
    if (!is_indexed(path)) context_.unseen_paths.insert(path);
  const SqlText& text = context_.text;
  for (auto& [name, table] : tables_) table.read.clear();
  declare(connection, paths, text.has_nested_star);
  auto statement = sql::prepare(connection, sql);
  if (!statement && !context_.failed) {
    // In a join, an unqualified path is not ambiguous if only one of the tables has it indexed.
    std::erase_if(paths, [this](const std::string& path) { return is_indexed(path); });
    for (auto& [name, table] : tables_) table.read.clear();
    declare(connection, paths, text.has_nested_star);
    if (!sql::prepare(connection, text.strict)) return statement;
    statement = sql::prepare(connection, sql);
  }
  if (!statement || !text.has_star || text.has_nested_star) return statement;
  statement->reset();
  declare(connection, paths, false);
  return sql::prepare(connection, sql);
}

void PathColumns::watch_comparisons(sqlite3_stmt* statement) {
  std::set<std::string> paths = context_.text.compared_with_numbers;
  if (sqlite3_bind_parameter_count(statement) > 0) {
    const std::unique_ptr<char, void (*)(void*)> sql(sqlite3_expanded_sql(statement), sqlite3_free);
    if (sql) paths = scan_sql(sql.get()).compared_with_numbers;
  }
  for (const std::string& path : paths) context_.lacking_numbers[path] = false;
}

std::vector<std::string> PathColumns::take_text_paths(sqlite3* connection) {
  std::vector<std::string> paths;
  const bool had_read_paths = context_.has_read_paths;
  for (const auto& [path, had_text] : std::map(context_.lacking_numbers)) {
    // An index skips rows, so read its least value too. Numbers sort before text.
    for (const auto& [name, table] : tables_)
      if (has_column_name(table.indexed, path))
        (void)sql::finds_row(connection,
                             fmt::format("SELECT {0} FROM {1} WHERE {0} >= -9e999 ORDER BY 1",
                                         sql::quote_name(path), sql::quote_name(name)));
    const auto found = context_.lacking_numbers.find(path);
    if (found == context_.lacking_numbers.end() || !found->second) continue;
    paths.push_back(path);
    context_.lacking_numbers.erase(found);
  }
  context_.has_read_paths = had_read_paths;
  return paths;
}

std::string PathColumns::hint(std::string_view message) const {
  if (tables_.empty() || !message.starts_with("no such column: ") ||
      message.find('/') != message.npos)
    return "";
  const std::string name(message.substr(message.find_last_of(":.") + 1));
  return fmt::format(" For a field of a document or log entry, write {}.",
                     sql::quote_name('/' + name.substr(name.starts_with(' '))));
}

}  // namespace ptwop::query
