#include "sql/tables/schema/trigger_replay.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include <ranges>

#include "sql/tables/schema/row_query.h"

namespace ptwop::tables {
namespace {

constexpr size_t kReplayInputsMax = 120;  // SQLite limits the arguments of a function.
constexpr const char* kDeterministic =
    "use only the new row's columns and SQLite's deterministic functions";

struct TableShape {
  InsertedRow row;
  std::string sql;  ///< Creates the table with plain columns, and without constraints.
};

Result<TableShape> shape_of(const Definition& table) {
  std::vector<std::string> statements = table.strict_indexes;
  statements.insert(statements.begin(), table.sql);
  PTWOP_TRY(const sql::Handle scratch, open_scratch(statements));
  const auto collations = collations_of(table);
  const auto collation_of = [&collations](const std::string& column) {
    const auto found = collations.find(lower(column));
    return found == collations.end() ? "BINARY" : found->second;
  };
  InsertedRow row{table, {}, {}};
  std::vector<std::string> columns;
  PTWOP_TRY(const auto declared,
            read_rows(scratch.get(), "SELECT name, type FROM pragma_table_xinfo(?)", table.name()));
  for (const TextRow& column : declared) {
    const bool keeps_types = column[1].empty() || (lower(column[1]) == "any" &&
                                                   has_term(table.text.options, {"strict"}));
    row.columns.push_back(lower(column[0]));
    columns.push_back(fmt::format("{} {} COLLATE {}", sql::quote_name(column[0]),
                                  keeps_types ? "BLOB" : sql::quote_name(column[1]),
                                  collation_of(column[0])));
  }
  PTWOP_TRY(const auto parts,
            read_rows(scratch.get(),
                      "SELECT i.name, c.name, c.coll FROM pragma_index_list(?) i, "
                      "pragma_index_xinfo(i.name) c WHERE i.[unique] AND NOT i.partial AND c.key",
                      table.name()));
  std::map<std::string, std::set<std::string>> keys;
  std::set<std::string> useless;  // With an expression, or `=` can match several of their rows.
  for (const TextRow& part : parts) {
    const std::string collation = normalized(collation_of(part[1]));
    if (part[1].empty() || (collation != normalized("BINARY") && collation != normalized(part[2])))
      useless.insert(part[0]);
    keys[part[0]].insert(lower(part[1]));
  }
  for (const auto& [name, key] : keys)
    if (!useless.contains(name)) row.unique_keys.push_back(key);
  return TableShape{
      std::move(row),
      fmt::format("CREATE TABLE {}({})", sql::quote_name(table.name()), fmt::join(columns, ", "))};
}

Result<RowQuery> trace_insert(InsertedRow& row, const IndexInsert& insert) {
  row.is_last_insert = !insert.is_before && !insert.follows_other_insert;
  const auto query = trace_row_query(insert.query, row);
  const auto condition = trace_row_query(fmt::format("SELECT ({})", insert.condition), row);
  if (!query || !condition)
    return trigger_must(insert,
                        "read only one row, the inserted one. Its subqueries and joins may select "
                        "that row by a unique key, and use json_each, but no other table");
  if (insert.is_before && (query->reads_table || condition->reads_table))
    return trigger_must(insert, "run AFTER INSERT to read the row from its table");
  if (query->origins.size() != insert.targets.size())
    return trigger_must(insert, "give one value for each of the columns that it names");
  return *query;
}

/// Whether a date function among `calls` may use the clock or the time zone.
bool may_read_clock(std::string_view text, const std::set<std::string>& calls) {
  const std::initializer_list<std::string_view> dates = {
      "date", "time", "datetime", "julianday", "unixepoch", "strftime", "timediff"};
  if (std::ranges::none_of(dates, [&](auto name) { return calls.contains(std::string(name)); }))
    return false;
  if (has_token(text, {"'now'", "'localtime'", "'utc'"})) return true;
  while (const sql::Token token = sql::take_token(text)) {
    if (!sql::Token{.source = name_of(token)}.is(dates)) continue;
    const auto after = terms_of(text);
    if (after.empty() || !is_group(after[0])) continue;
    const auto arguments = items_of(after[0]);
    const size_t time = lower(name_of(token)) == "strftime" ? 1 : 0;
    if (time >= arguments.size() || arguments[time].empty()) return true;
  }
  return false;
}

/// Compiles `statement` with its triggers, and fails unless their functions are deterministic.
Result<void> check_calls(const std::vector<std::string>& schema, const std::string& statement,
                         const IndexInsert& insert, bool is_last_insert) {
  const auto scratch = open_scratch(schema);
  if (!scratch) return trigger_must(insert, kDeterministic);
  std::set<std::string> calls;
  const auto note = [](void* to, int action, const char*, const char* name, const char*,
                       const char*) {
    if (action == SQLITE_FUNCTION)
      static_cast<std::set<std::string>*>(to)->insert(lower(std::string(name)));
    return SQLITE_OK;
  };
  sqlite3_set_authorizer(scratch->get(), note, &calls);
  const bool compiles = static_cast<bool>(sql::prepare(scratch->get(), statement));
  sqlite3_set_authorizer(scratch->get(), nullptr, nullptr);
  if (is_last_insert) calls.erase("last_insert_rowid");
  PTWOP_TRY(const auto changing,
            read_rows(scratch->get(), fmt::format("SELECT name FROM pragma_function_list WHERE "
                                                  "type = 's' AND NOT flags & {}",
                                                  SQLITE_DETERMINISTIC)));
  if (!compiles || may_read_clock(insert.condition + '\n' + insert.query, calls) ||
      std::ranges::any_of(changing,
                          [&calls](const TextRow& row) { return calls.contains(row[0]); }))
    return trigger_must(insert, kDeterministic);
  return {};
}

std::vector<std::string> inputs_of(const InsertedRow& row, std::span<const IndexInsert> inserts,
                                   const ReplayTarget& target) {
  std::string text = fmt::format("{}", fmt::join(target.fallbacks, " "));
  for (const IndexInsert& insert : inserts) text += ' ' + insert.condition + ' ' + insert.query;
  std::set<std::string> names;
  for (std::string_view rest = text; const sql::Token token = sql::take_token(rest);)
    names.insert(lower(name_of(token)));
  std::vector<std::string> inputs{kHiddenKey};
  for (const std::string& column : row.columns)
    if (names.contains(column) || names.contains("*") || names.contains("natural"))
      inputs.push_back(sql::quote_name(column));
  return inputs;
}

}  // namespace

Error trigger_must(const IndexInsert& insert, std::string_view text) {
  return fail(Code::invalid_params, "The trigger {} must {}", insert.trigger, text);
}

std::map<std::string, std::string> collations_of(const Definition& table) {
  std::map<std::string, std::string> collations{
      {"rowid", "BINARY"}, {"oid", "BINARY"}, {kHiddenKey, "BINARY"}};
  for (const std::string& column : table.text.columns) {
    const auto terms = terms_of(column);
    const auto word = std::ranges::find_if(terms, [](auto& one) { return one.is({"collate"}); });
    collations[lower(name_of(terms[0]))] = terms.end() - word > 1 ? word[1].source : "BINARY";
  }
  return collations;
}

std::vector<std::string> copied_values(const Definition& table, const IndexInsert& insert) {
  auto shape = shape_of(table);
  if (!shape) return {};
  auto query = trace_insert(shape->row, insert);
  if (!query || !query->is_copy) return {};
  for (std::string& origin : query->origins) origin = "new." + sql::quote_name(origin);
  return query->origins;
}

// The table ptwop_entries stands in for the index. Its column `k` is the rowid.
Result<ReplayScript> plan_replay(const Definition& table, const ReplayTarget& target,
                                 std::span<const IndexInsert> inserts) {
  auto shape = shape_of(table);
  if (!shape)
    return trigger_must(inserts.front(), "be on a table whose indexes work by themselves");
  std::vector<std::string> columns, results = target.fallbacks;
  for (size_t i = 0; i < target.columns.size(); ++i) columns.push_back(fmt::format("c{}", i));
  const std::vector<std::string> tables = {
      shape->sql, fmt::format("CREATE TABLE ptwop_entries(k DEFAULT 'none' {}, {})",
                              target.has_content ? "UNIQUE" : "", fmt::join(columns, ", "))};
  ReplayScript script{tables, inputs_of(shape->row, inserts, target), {}, {}};
  if (script.inputs.size() > kReplayInputsMax)
    return trigger_must(inserts.front(), "name fewer than 120 columns, without *");
  const std::string name = sql::quote_name(table.name());
  script.insert =
      fmt::format("INSERT INTO {} ({}) VALUES ({})", name, fmt::join(script.inputs, ", "),
                  fmt::join(std::vector<std::string>(script.inputs.size(), "?"), ", "));
  for (const IndexInsert& insert : inserts | std::views::reverse) {  // The newest fires first.
    PTWOP_TRY(const RowQuery query, trace_insert(shape->row, insert));
    std::vector<std::string> targets;
    bool has_key = !target.has_content;
    for (size_t i = 0; i < insert.targets.size(); ++i) {
      const auto at = static_cast<size_t>(std::ranges::find(target.columns, insert.targets[i]) -
                                          target.columns.begin());
      targets.push_back(at < columns.size() ? columns[at] : "k");
      if (at < columns.size())
        results[at] = "e." + columns[at];
      else
        has_key = query.origins[i] == kHiddenKey;
    }
    if (!has_key) return trigger_must(insert, "set rowid to new.rowid");
    script.schema.push_back(fmt::format(
        "CREATE TRIGGER ptwop_{} AFTER INSERT ON {} WHEN {} BEGIN INSERT OR {} INTO ptwop_entries "
        "({}) {}; END",
        script.schema.size(), name, insert.condition, insert.ignores ? "IGNORE" : "REPLACE",
        fmt::join(targets, ", "), insert.query));
    PTWOP_CHECK(check_calls({tables[0], tables[1], script.schema.back()}, script.insert, insert,
                            shape->row.is_last_insert));
  }
  // An aggregate over no rows has no rowid.
  script.entries = fmt::format(
      "SELECT {} FROM ptwop_entries e, {} AS new WHERE e.k IN (new.{}, 'none') ORDER BY e.rowid",
      fmt::join(results, ", "), name, kHiddenKey);
  return script;
}

Result<TriggerReplay> TriggerReplay::open(const ReplayScript& script, sqlite3* connection) {
  TriggerReplay replay;
  PTWOP_TRY(replay.database_, open_scratch(script.schema));
  sqlite3* const database = replay.database_.get();
  sqlite3_limit(database, SQLITE_LIMIT_LENGTH, sqlite3_limit(connection, SQLITE_LIMIT_LENGTH, -1));
  PTWOP_TRY(replay.begin_, sql::prepare(database, "BEGIN"));
  PTWOP_TRY(replay.insert_, sql::prepare(database, script.insert));
  PTWOP_TRY(replay.entries_, sql::prepare(database, script.entries));
  PTWOP_TRY(replay.rollback_, sql::prepare(database, "ROLLBACK"));
  return replay;
}

Result<std::vector<Cells>> TriggerReplay::entries_for(const Cells& row) {
  PTWOP_CHECK(run_statement(begin_.get()));
  std::vector<Cells> entries;
  Result<void> done = run_with(insert_.get(), row);
  if (done)
    done = run_statement(entries_.get(), [&entries](sqlite3_stmt* entry) {
      entries.push_back(cells_of(entry));
      return true;
    });
  const bool is_fault = !done && !is_refusal(database_.get(), done.error());
  if (!sqlite3_get_autocommit(database_.get())) PTWOP_CHECK(run_statement(rollback_.get()));
  if (is_fault) return done.error();
  return entries;
}

}  // namespace ptwop::tables
