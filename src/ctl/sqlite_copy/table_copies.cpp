#include "ctl/sqlite_copy/table_copies.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_bytes.h"
#include "base/phrases.h"
#include "ctl/output.h"
#include "ctl/sql/text.h"
#include "ctl/sqlite_copy/entry_table.h"
#include "ctl/sqlite_copy/source_schema.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ipld/cid.h"
#include "sql/sqlite/hidden_rows.h"
#include "sql/sqlite/value.h"

namespace ptwop::ctl {
namespace {

/// Beyond this, reading their tables is quicker than reading the rows one by one.
constexpr size_t kNamedRowsMax = 1000;
constexpr int kReadAttemptsMax = 5;

sql::JsonDatabase::Arguments arguments_from(const std::vector<json::Value>& values) {
  sql::JsonDatabase::Arguments arguments;
  arguments.reserve(values.size());
  for (const json::Value& value : values) arguments.push_back(&value);
  return arguments;
}

/// Undoes sql_select_marked(). A string in the result need not be UTF-8.
json::Value without_type_mark(const json::Value& selected) {
  if (selected.is(json::Kind::string)) return text_value(selected.text.substr(1));
  const auto bytes = json::as_bytes(selected);
  if (!bytes || bytes->empty()) return selected;
  return bytes->front() == 'b' ? json::bytes_value(bytes->substr(1)) : text_value(bytes->substr(1));
}

std::optional<std::string> rowid_name(const std::vector<std::string>& columns) {
  for (const char* name : {"rowid", "_rowid_", "oid"})
    if (std::ranges::none_of(columns, [&](const std::string& one) { return lower(one) == name; }))
      return name;
  return std::nullopt;
}

}  // namespace

TableCopies::TableCopies(OwnedTables& tables, CopySource& source, const json::Value& info)
    : tables_(tables), source_(source), has_own_schema_(has_feature(info, "own_schema")) {}

Result<void> TableCopies::check_local_state() {
  std::string state, hidden, first_table;
  PTWOP_CHECK(source_.query("SELECT * FROM pragma_schema_version, pragma_user_version", {},
                            [&](const std::vector<json::Value>& row) -> Result<void> {
                              state = fmt::format("{} {}", row.at(0).integer, row.at(1).integer);
                              return {};
                            }));
  PTWOP_CHECK(
      source_.query(fmt::format("SELECT table_name, row_key{} ORDER BY 1, 2",
                                sql::kHiddenRowsSql.substr(sql::kHiddenRowsSql.find(" FROM "))),
                    {}, [&](const std::vector<json::Value>& row) -> Result<void> {
                      if (hidden.empty()) first_table = row.at(0).text;
                      hidden = hex(ipld::sha256(hidden + to_json(row.at(0)) + to_json(row.at(1))));
                      return {};
                    }));
  state += ' ' + hidden;
  if (!std::exchange(has_warned_, !hidden.empty()) && has_warned_)
    warn(fmt::format(
        "rows of {} are hidden because of conflicts, so the file lacks them too. To list them, "
        "run: ptwopctl sql {} 'SELECT * FROM ptwop_conflicts'",
        clean(first_table), clean(shell_quoted(source_.name()))));
  is_all_named_ |= std::exchange(local_state_, state) != state;
  return {};
}

Result<TableCopies::Layout> TableCopies::layout_of(const std::string& table) const {
  Layout layout{.table = sql_quoted_name(table)};
  PTWOP_TRY(const auto stored,
            tables_.database().rows(
                "SELECT name, pk, type FROM pragma_table_info(?1) ORDER BY pk, cid", {table}));
  std::vector<std::string> columns, key;  // quoted
  for (const auto& row : stored) {
    layout.columns.push_back(row[0]);
    columns.push_back(sql_quoted_name(row[0]));
    if (sql::affinity_of(row[2]) == sql::Affinity::text) layout.text_columns.insert(row[0]);
    if (row[1] == "0") continue;
    layout.key.push_back(row[0]);
    key.push_back(columns.back());
  }
  std::vector<std::string> selected;
  if (const auto rowid = rowid_name(layout.columns); rowid && key.empty()) {
    layout.has_rowid = true;
    key = selected = {*rowid};
    columns.insert(columns.begin(), *rowid);
  }
  for (const std::string& name : layout.columns) {
    const bool is_text = layout.text_columns.contains(name);
    if (is_text) layout.marked.push_back(selected.size());
    selected.push_back(is_text ? sql_select_marked(sql_quoted_name(name)) : sql_quoted_name(name));
  }
  layout.select = fmt::format("SELECT {} FROM {}", fmt::join(selected, ", "), layout.table);
  for (size_t i = 0; i < key.size(); ++i) {
    const char* const start = i == 0 ? " WHERE" : " AND";
    layout.where_key +=
        !layout.has_rowid && layout.text_columns.contains(layout.key[i])
            ? fmt::format("{0} {1} IN (?{2}, CAST(?{2} AS TEXT))", start, key[i], i + 1)
            : fmt::format("{} {} = ?{}", start, key[i], i + 1);
    layout.where_exact_key +=
        fmt::format("{0} {1} = ?{2} AND {1} = ?{2} COLLATE BINARY", start, key[i], i + 1);
  }
  layout.upsert = upsert_statement(layout.table, columns, key);
  return layout;
}

Result<void> TableCopies::load() {
  layouts_.clear();
  PTWOP_TRY(const auto names, tables_.names());
  for (const std::string& name : names) {
    PTWOP_TRY(layouts_[name], layout_of(name));
  }
  return {};
}

Result<bool> TableCopies::reset() {
  is_all_named_ = true;
  return false;
}

Result<void> TableCopies::delete_row(const Layout& layout, const std::vector<json::Value>& key) {
  return tables_.database().run("DELETE FROM " + layout.table + layout.where_exact_key,
                                arguments_from(key));
}

Result<void> TableCopies::apply(const json::Value& change) {
  if (member_text(change, "partition") != source_.partition()) return {};
  is_all_named_ |= !change.find("table");
  const std::string table(member_text(change, "table"));
  if (is_all_named_ || named_tables_.contains(table)) return {};
  const auto found = layouts_.find(table);
  const json::Value& given = member(change, "key");
  std::vector<json::Value> key = given.is(json::Kind::array) ? given.items : std::vector{given};
  // A key with NULL, which SQLite allows, does not identify a row.
  if (found == layouts_.end() ||
      std::ranges::count(key, json::Kind::null, &json::Value::kind) > 0 ||
      key.size() != found->second.key.size() + found->second.has_rowid) {
    named_tables_.insert(table);
    return {};
  }
  const Layout& layout = found->second;
  const json::Value& value = member(change, "value");
  // Only a query can tell a blob from text that is not UTF-8.
  bool must_query = has_own_schema_;
  for (size_t i = 0; i < layout.key.size(); ++i)
    must_query |= key[i].is(json::Kind::object) && layout.text_columns.contains(layout.key[i]);
  for (const json::Member& cell : value.members)
    must_query |= cell.value.is(json::Kind::object) && layout.text_columns.contains(cell.name);
  if (member_true(change, "deleted") && !must_query) return delete_row(layout, key);
  sql::JsonDatabase::Arguments cells;
  if (layout.has_rowid) cells.push_back(&key.front());
  for (const std::string& column : layout.columns) cells.push_back(value.find(column));
  if (std::ranges::count(cells, nullptr) > 0 || must_query) {
    if (named_rows_.size() < kNamedRowsMax)
      named_rows_.push_back({table, std::move(key)});
    else
      named_tables_.insert(table);
    return {};
  }
  // Under a collation such as NOCASE, the row may now spell its key differently.
  for (size_t i = 0; i < layout.key.size(); ++i)
    if (key[i].text != member(value, layout.key[i]).text) PTWOP_CHECK(delete_row(layout, key));
  return tables_.database().run(layout.upsert, cells);
}

Result<void> TableCopies::copy_rows(const Layout& layout, const std::vector<json::Value>& key) {
  sql::JsonDatabase& database = tables_.database();
  const std::string where = key.empty() ? "" : layout.where_key;
  PTWOP_CHECK(database.run("DELETE FROM " + layout.table + where, arguments_from(key)));
  std::vector<json::Value> unmarked(layout.marked.size());
  return source_.query(layout.select + where, key, [&](const std::vector<json::Value>& row) {
    sql::JsonDatabase::Arguments cells = arguments_from(row);
    for (size_t i = 0; i < unmarked.size(); ++i) {
      unmarked[i] = without_type_mark(row.at(layout.marked[i]));
      cells[layout.marked[i]] = &unmarked[i];
    }
    return database.run(layout.upsert, cells);
  });
}

Result<void> TableCopies::read_named() {
  if (is_all_named_ || !named_tables_.empty()) {
    PTWOP_TRY(const auto definitions, read_definitions(source_, !has_own_schema_));
    std::set<std::string> names;
    for (const CopyDefinition& definition : definitions) {
      names.insert(definition.table);
      PTWOP_TRY(const bool is_new, tables_.define(definition.table, definition.columns));
      if (is_new || is_all_named_ || named_tables_.contains(definition.table)) {
        PTWOP_TRY(const Layout layout, layout_of(definition.table));
        PTWOP_CHECK(copy_rows(layout, {}));
      }
      PTWOP_CHECK(tables_.set_indexes(definition.table, definition.indexes));
    }
    PTWOP_CHECK(tables_.drop_all_but(names));
    PTWOP_CHECK(load());
  }
  for (const auto& [table, key] : named_rows_)
    if (const auto layout = layouts_.find(table);
        layout != layouts_.end() && !is_all_named_ && !named_tables_.contains(table))
      PTWOP_CHECK(copy_rows(layout->second, key));
  return {};
}

Result<bool> TableCopies::read_again() {
  if (has_own_schema_) PTWOP_CHECK(check_local_state());
  if (!is_all_named_ && named_tables_.empty() && named_rows_.empty()) return false;
  for (int attempt = 1;; ++attempt) {
    const Result<void> read = read_named();
    if (read) break;
    // The schema may have changed meanwhile, or the daemon may have closed a cursor.
    const Code code = read.error().code;
    if (attempt == kReadAttemptsMax || (code != Code::invalid_params && code != Code::not_found))
      return read.error();
    is_all_named_ = true;
  }
  is_all_named_ = false;
  named_tables_.clear();
  named_rows_.clear();
  return true;
}

}  // namespace ptwop::ctl
