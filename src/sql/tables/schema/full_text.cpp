#include "sql/tables/schema/full_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

#include "ipld/cid.h"

namespace ptwop::tables {
namespace {

constexpr const char* kTryFunction = "ptwop_try";

/// Its arguments are a query and the query's parameters. Returns the query's value, or NULL if it
/// fails on them. Derivation has no journal, so it could not undo a trigger that fails.
void try_query(sqlite3_context* to, int count, sqlite3_value** arguments) {
  sqlite3* const connection = sqlite3_context_db_handle(to);
  const auto query = sql::prepare(connection, count > 0 ? Value::of(*arguments).bytes : "");
  if (!query) return sqlite3_result_error(to, query.error().message.c_str(), -1);
  int code = SQLITE_OK;
  for (int i = 1; i < count && code == SQLITE_OK; ++i)
    code = sqlite3_bind_value(query->get(), i, arguments[i]);
  if (code == SQLITE_OK) code = sqlite3_step(query->get());
  if (code == SQLITE_ROW)
    sqlite3_result_value(to, sqlite3_column_value(query->get(), 0));
  else if (code != SQLITE_ERROR && code != SQLITE_TOOBIG)
    sqlite3_result_error_code(to, code);
}

/// Makes an expression refer to `row`. The plus removes a table's affinity, which triggers lack.
std::string for_row(std::string_view expression, std::string_view row) {
  return replace_new(expression, [row](const std::string& column) {
    return fmt::format("+{}.{}", row, sql::quote_name(column));
  });
}

/// The same, but the result cannot fail.
std::string try_for_row(const FullText& index, std::string_view expression, std::string_view row) {
  if (is_plain_value(expression)) return for_row(expression, row);
  std::vector<std::string> columns;
  const std::string query =
      "SELECT " + replace_new(expression, [&](const std::string& name) {
        auto column = std::ranges::find(columns, name);
        if (column == columns.end()) column = columns.insert(column, name);
        const std::string& collation = index.collations.at(lower(name));
        const std::string parameter = fmt::format("?{}", column - columns.begin() + 1);
        return collation == "BINARY" ? parameter
                                     : fmt::format("({} COLLATE {})", parameter, collation);
      });
  std::string call = fmt::format("{}({}", kTryFunction, text_literal(query));
  for (const std::string& column : columns)
    call += fmt::format(", {}.{}", row, sql::quote_name(column));
  return call + ')';
}

/// The state of the SQL function that writes a row's entries to an index with a replay. Its
/// arguments are a command or NULL, and the replay's inputs.
struct ReplayWriter {
  TriggerReplay replay;
  std::string insert;  ///< Its parameters are the command, the rowid and the columns.

  Result<void> write(sqlite3* connection, std::span<sqlite3_value* const> arguments) {
    Cells row;
    for (sqlite3_value* const value : arguments.subspan(1))
      row.push_back(encode_cell(Value::of(value)));
    PTWOP_TRY(auto entries, replay.entries_for(row));
    for (Cells& entry : entries) {
      entry.insert(entry.begin(), {encode_cell(Value::of(arguments[0])), row[0]});
      PTWOP_CHECK(run_with(connection, insert, entry));
    }
    return {};
  }
};

/// Derivation rejects a row for SQLITE_ERROR, so a fault of this device must keep its own code.
int sqlite_code_of(const Error& error) {
  if (error.code == Code::invalid_params) return SQLITE_ERROR;
  if (error.code == Code::corrupt) return SQLITE_CORRUPT;
  return error.code == Code::timed_out ? SQLITE_INTERRUPT : SQLITE_NOMEM;
}

std::string writer_name(const FullText& index) {
  return "ptwop_index_" + hex(ipld::sha256(index.object.name));
}

Result<void> add_writer(sqlite3* connection, const FullText& index) {
  if (!index.replay) return {};
  std::string columns, values;
  for (const std::string& column : index.columns) {
    columns += ", " + sql::quote_name(column);
    values += ", ?";
  }
  PTWOP_TRY(TriggerReplay replay, TriggerReplay::open(*index.replay, connection));
  auto writer = std::make_unique<ReplayWriter>(ReplayWriter{
      std::move(replay), fmt::format("INSERT INTO {0} ({0}, rowid{1}) VALUES (?, ?{2})",
                                     sql::quote_name(index.object.name), columns, values)});
  const auto call = [](sqlite3_context* to, int count, sqlite3_value** arguments) {
    const auto done = static_cast<ReplayWriter*>(sqlite3_user_data(to))
                          ->write(sqlite3_context_db_handle(to), {arguments, arguments + count});
    if (done) return;
    sqlite3_result_error(to, done.error().message.c_str(), -1);
    sqlite3_result_error_code(to, sqlite_code_of(done.error()));
  };
  const auto destroy = [](void* state) { delete static_cast<ReplayWriter*>(state); };
  return sql::checked(connection,
                      sqlite3_create_function_v2(connection, writer_name(index).c_str(),
                                                 static_cast<int>(index.replay->inputs.size()) + 1,
                                                 SQLITE_UTF8 | SQLITE_DIRECTONLY, writer.release(),
                                                 call, nullptr, nullptr, destroy));
}

/// Returns the statement that adds `row`, or runs a command for it. `from` may name its table.
std::string insert_for(const FullText& index, std::string_view row, std::string_view from = {},
                       std::string_view command = "NULL") {
  if (index.replay)
    return fmt::format("SELECT {}({}, {}.{}) {};", writer_name(index), command, row,
                       fmt::join(index.replay->inputs, fmt::format(", {}.", row)), from);
  std::string columns, values;
  for (size_t i = 0; i < index.columns.size(); ++i) {
    columns += ", " + sql::quote_name(index.columns[i]);
    values += ", " + try_for_row(index, index.values[i], row);
  }
  return fmt::format("INSERT INTO {0} ({0}, rowid{1}) SELECT {2}, {3}.{4}{5} {6} WHERE {7};",
                     sql::quote_name(index.object.name), columns, command, row, kHiddenKey, values,
                     from, try_for_row(index, index.condition, row));
}

std::string from_source(const FullText& index) {
  return fmt::format("FROM {} AS new", sql::quote_name(index.source));
}

Result<void> add_temp_trigger(sqlite3* connection, const FullText& index, std::string_view when,
                              std::string_view body) {
  return execute(connection, fmt::format("CREATE TEMP TRIGGER {} {} ON {} BEGIN {} END",
                                         sql::quote_name(std::string(when) + index.object.name),
                                         when, sql::quote_name(index.source), body));
}

/// Whether `query`, whose parameter is a rowid, has a row for one of `rowids`.
Result<bool> finds_any(sqlite3* connection, std::string_view query,
                       const std::set<int64_t>& rowids) {
  PTWOP_TRY(const sql::Statement statement, sql::prepare(connection, query));
  for (const int64_t rowid : rowids) {
    PTWOP_TRY(const auto row, first_row(statement.get(), {encode_cell(Value::of_integer(rowid))}));
    if (row) return true;
  }
  return false;
}

/// Returns a query that has a row if the index differs from its source at the rowid ?1, or
/// anywhere.
std::string difference_query(const FullText& index, bool covers_all, bool may_lack_rows) {
  const char* const relation = covers_all ? ">=" : "=";
  std::string stored =
      fmt::format("SELECT * FROM {} WHERE id {} ?1", sql::quote_name(index.row_table()), relation);
  if (index.source.empty()) return stored;
  const std::string derived =
      fmt::format("SELECT new.{0}, {1} {2} WHERE new.{0} {3} ?1 AND ({4})", kHiddenKey,
                  for_row(fmt::format("{}", fmt::join(index.values, ", ")), "new"),
                  from_source(index), relation, for_row(index.condition, "new"));
  return fmt::format("SELECT 1 WHERE EXISTS ({0} EXCEPT {1}) OR {2:d} AND EXISTS ({1} EXCEPT {0})",
                     stored, derived, !may_lack_rows);
}

/// Whether the index differs from its replay at one of `rowids`. With external content, only a
/// missing row is a difference.
Result<bool> differs_from_replay(sqlite3* connection, const FullText& index,
                                 const std::set<int64_t>& rowids, bool may_lack_rows) {
  PTWOP_TRY(TriggerReplay replay, TriggerReplay::open(*index.replay, connection));
  PTWOP_TRY(const sql::Statement source,
            sql::prepare(connection, fmt::format("SELECT {} {} WHERE {} = ?",
                                                 fmt::join(index.replay->inputs, ", "),
                                                 from_source(index), kHiddenKey)));
  PTWOP_TRY(const sql::Statement indexed,
            sql::prepare(connection, fmt::format("SELECT * FROM {} WHERE id = ?",
                                                 sql::quote_name(index.row_table()))));
  for (const int64_t rowid : rowids) {
    const Cells key{encode_cell(Value::of_integer(rowid))};
    PTWOP_TRY(const auto stored, first_row(indexed.get(), key));
    if (stored ? !index.has_content : may_lack_rows) continue;
    PTWOP_TRY(const auto row, first_row(source.get(), key));
    PTWOP_TRY(const auto entries, row ? replay.entries_for(*row) : std::vector<Cells>());
    if (!stored != entries.empty()) return true;
    if (stored && !std::ranges::equal(std::span(*stored).subspan(1), entries[0])) return true;
  }
  return false;
}

/// See check_texts().
Result<bool> has_other_texts(sqlite3* connection, const FullText& index,
                             const std::set<int64_t>* rowids, bool may_lack_rows) {
  const bool covers_all = !rowids || index.source.empty();
  if (!covers_all && rowids->empty()) return false;
  if (!index.replay) {
    const std::set<int64_t> lowest{INT64_MIN};
    return finds_any(connection, difference_query(index, covers_all, may_lack_rows),
                     covers_all ? lowest : *rowids);
  }
  std::set<int64_t> all;
  if (covers_all)
    PTWOP_CHECK(
        execute(connection,
                fmt::format("SELECT id FROM {} UNION SELECT {} {}",
                            sql::quote_name(index.row_table()), kHiddenKey, from_source(index)),
                [&all](sqlite3_stmt* row) {
                  all.insert(sqlite3_column_int64(row, 0));
                  return true;
                }));
  return differs_from_replay(connection, index, covers_all ? all : *rowids, may_lack_rows);
}

}  // namespace

Result<void> add_full_text_function(sqlite3* connection) {
  return sql::add_function(connection, kTryFunction, -1, SQLITE_DIRECTONLY, nullptr, try_query);
}

Result<void> fill_full_text(sqlite3* connection, const FullText& index) {
  if (index.source.empty()) return {};
  PTWOP_CHECK(add_writer(connection, index));
  return execute(connection, insert_for(index, "new", from_source(index)));
}

Result<void> maintain_full_text(sqlite3* connection, const FullText& index) {
  if (index.source.empty()) return {};
  PTWOP_CHECK(add_writer(connection, index));
  const std::string add = insert_for(index, "new");
  const std::string remove = index.has_content
                                 ? fmt::format("DELETE FROM {} WHERE rowid = old.{};",
                                               sql::quote_name(index.object.name), kHiddenKey)
                                 : insert_for(index, "old", {}, "'delete'");
  PTWOP_CHECK(add_temp_trigger(connection, index, "AFTER INSERT", add));
  PTWOP_CHECK(add_temp_trigger(connection, index, "AFTER DELETE", remove));
  return add_temp_trigger(connection, index, "AFTER UPDATE", remove + add);
}

Result<std::vector<std::string>> read_full_text_settings(sqlite3* connection,
                                                         const std::string& name) {
  PTWOP_TRY(
      const auto rows,
      read_rows(connection, fmt::format("SELECT quote(k), quote(v) FROM {} WHERE k != 'version'",
                                        sql::quote_name(name + "_config"))));
  std::vector<std::string> statements;
  statements.reserve(rows.size());
  for (const TextRow& row : rows)
    statements.push_back(fmt::format("REPLACE INTO {0} ({0}, rank) VALUES ({1}, {2})",
                                     sql::quote_name(name), row[0], row[1]));
  return statements;
}

// FTS5 cannot remove a setting. The others do not affect results.
Result<void> reset_rank(sqlite3* connection, const FullText& index) {
  const std::string& name = index.object.name;
  PTWOP_TRY(const bool has_rank,
            sql::finds_row(connection, fmt::format("SELECT 1 FROM {} WHERE k = 'rank'",
                                                   sql::quote_name(name + "_config"))));
  if (!has_rank) return {};
  return execute(connection, fmt::format("INSERT INTO {0} ({0}, rank) VALUES ('rank', 'bm25()')",
                                         sql::quote_name(name)));
}

Result<void> check_texts(sqlite3* connection, const FullText& index,
                         const std::set<int64_t>* rowids, bool may_lack_rows) {
  if (!index.has_content) return {};
  PTWOP_TRY(const bool differs, has_other_texts(connection, index, rowids, may_lack_rows));
  if (!differs) return {};
  return fail(
      Code::invalid_params,
      "The rows of the FTS5 table {} do not replicate, so each device builds it with its "
      "INSERT trigger. {}, so nothing was written. Write the text to an ordinary table, and "
      "let an AFTER INSERT trigger copy it with the same rowid. Create the triggers again after "
      "a rebuild of that table.",
      index.object.name,
      index.has_trigger() ? "That would give other rows" : "It has rows and no such trigger");
}

Result<void> check_indexed(sqlite3* connection, const FullText& index,
                           const std::set<int64_t>& rowids) {
  if (index.has_content || rowids.empty()) return {};
  PTWOP_TRY(
      const bool differs,
      index.replay
          ? differs_from_replay(connection, index, rowids, false)
          : finds_any(connection,
                      fmt::format("SELECT 1 {} WHERE new.{} = ?1 AND ({}) AND NOT EXISTS "
                                  "(SELECT 1 FROM {} WHERE id = ?1)",
                                  from_source(index), kHiddenKey, for_row(index.condition, "new"),
                                  sql::quote_name(index.row_table())),
                      rowids));
  if (!differs) return {};
  return fail(
      Code::invalid_params,
      "A trigger removes a row from the FTS5 table {}, but each device would index it again "
      "with the INSERT trigger. Nothing was written. Give that trigger a WHEN that "
      "leaves out such rows.",
      index.object.name);
}

}  // namespace ptwop::tables
