// The shell's .dump, which prints a script that recreates the database in this shell or in sqlite3,
// and `ptwopctl dump` of a table.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "ctl/bulk/table_rows.h"
#include "ctl/sql/characters.h"
#include "ctl/sql/literal.h"
#include "ctl/sql/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// A dump starts a new transaction after this many bytes of SQL, to stay below the transaction size
/// limit.
constexpr size_t kDumpTransactionBytes = 128 << 10;

constexpr std::string_view kChanged =
    "The database changed during the dump, so the output is not a consistent snapshot. Dump it "
    "again while there are no writes.";

/// The last two columns are a name for the rowid that no column hides, and whether the rowid is
/// also a declared column (INTEGER PRIMARY KEY).
constexpr std::string_view kDumpedSchemaSql =
    "select s.type, s.name, s.tbl_name, s.sql, t.type = 'shadow',"
    " iif(s.type = 'table' and not t.wr,"
    "  (select column1 from (values ('rowid'), ('_rowid_'), ('oid'))"
    "   where column1 not in (select lower(name) from pragma_table_xinfo(s.name))), null),"
    " iif(s.type = 'table', exists (select 1 from pragma_table_info(s.name) where pk)"
    "  and not exists (select 1 from pragma_index_list(s.name) where origin = 'pk'), 0)"
    " from sqlite_schema s left join pragma_table_list t on t.name = s.name and t.schema = 'main'"
    " where s.sql is not null order by s.rowid";

/// Whether an FTS5 table of `schema` reads its rows from `table`. SQLite takes such a table for a
/// shadow table if it has a shadow table's name.
bool is_external_content(const json::Value& schema, const std::string& table) {
  return std::ranges::any_of(member(schema, "rows").items, [&](const json::Value& row) {
    return lower(sql_fts5_content(row.items[3].text).value_or("")) == table;
  });
}

}  // namespace

struct SqlShell::DumpedTable {
  std::string name, sql;
  std::string rowid;  ///< A name for it in queries; "" if there is none.
  bool rowid_is_column = false;
  std::vector<std::string> indexes;
};

struct SqlShell::DumpProgress {
  std::optional<std::string> at;  ///< The position that the last query read.
  bool changed = false;
  size_t bytes = 0;  ///< Bytes of INSERT statements printed since the last BEGIN.
};

int SqlShell::dump(std::span<const std::string> words, const SqlPiece& piece) {
  int code = kDone;
  const std::string only = words.empty() ? "" : lower(words[0]);
  const auto schema = page_of(kDumpedSchemaSql, nullptr, code, true);
  if (!schema) return code;
  DumpProgress progress{.at = std::string(member_text(*schema, "at"))};
  std::vector<DumpedTable> tables;
  std::map<std::string, std::vector<std::string>> indexes;
  std::vector<std::string> last;  // views and triggers
  bool has_sequences = false;
  for (const json::Value& row : member(*schema, "rows").items) {
    const auto& cells = row.items;
    const std::string &type = cells[0].text, &name = cells[1].text, table = lower(cells[2].text);
    has_sequences = has_sequences || name == "sqlite_sequence";
    if (lower(name).starts_with("sqlite_") || (!only.empty() && table != only)) continue;
    // A virtual table creates its own shadow tables.
    if (cells[4].integer != 0 && !is_external_content(*schema, table)) continue;
    const std::string sql = for_script(cells[3].text);
    if (sql.empty() || sql_fts5_content(sql) == "")
      return report_error(
          piece.line, fmt::format("{} cannot be dumped: {}. Copy the database with `ptwopctl sql "
                                  "export CHANNEL FILE`.",
                                  sql_quoted_name(name),
                                  sql.empty() ? "its definition is not UTF-8"
                                              : "a contentless FTS5 table does not keep its rows"));
    if (type == "table")
      tables.push_back({name, sql, cells[5].text, cells[6].integer != 0, {}});
    else
      (type == "index" ? indexes[table] : last).push_back(sql_terminated(sql));
  }
  if (!only.empty() && tables.empty() && last.empty())
    return report_error(piece.line, fmt::format("There is no table {}.", words[0]));

  print_sql("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;");
  for (DumpedTable& table : tables) {
    table.indexes = std::move(indexes[lower(table.name)]);
    code = dump_table(table, progress);
    if (code != kDone) return code;
  }
  if (has_sequences) code = dump_sequences(tables);
  if (code == kDone && only.empty()) code = dump_header_fields();
  if (code != kDone) return code;
  for (const std::string& sql : last) print_sql(sql);
  print_sql("COMMIT;");
  return progress.changed ? report_error(piece.line, kChanged) : kDone;
}

int SqlShell::dump_table(const DumpedTable& table, DumpProgress& progress) {
  print_sql(sql_terminated(table.sql));
  // Create indexes before the rows, because indexing a full table may exceed the transaction size
  // limit.
  for (const std::string& sql : table.indexes) print_sql(sql);
  const std::string module = sql_module(table.sql), name = sql_quoted_name(table.name);
  if (module == "fts5vocab") return kDone;  // a view of an FTS5 table, with no rows of its own
  int code = kDone;
  if (module == "fts5") {
    const auto settings =
        rows_of(fmt::format("select quote(k), quote(v) from {} where k != 'version'",
                            sql_quoted_name(table.name + "_config")),
                nullptr, code);
    if (!settings) return code;
    for (const json::Value& row : settings->items)
      print_sql(fmt::format("INSERT INTO {0}({0},rank) VALUES({1},{2});", name, row.items[0].text,
                            row.items[1].text));
  }
  return dump_rows(table, progress);
}

/// A page comes from the cursor of the one before, or else from a new query. There is no cursor
/// inside a transaction or with an older daemon, and it expires if the output is read slowly.
int SqlShell::each_row(const std::string& select, const std::string& rowid, DumpProgress& progress,
                       const std::function<void(const json::Value& row)>& visit) {
  int code = kDone;
  int64_t count = 0, previous = 0;
  json::Value page = object_value();
  for (bool more = true; more;) {
    const std::string sql =
        select + (rowid.empty() ? fmt::format(" limit -1 offset {}", count)
                  : count == 0  ? " order by " + rowid
                                : fmt::format(" where {0} > {1} order by {0}", rowid, previous));
    if (open_) {
      auto rows = page_of(sql, nullptr, code);
      if (!rows) return code;
      page = std::move(*rows);
    } else {
      const bool continues = page.find("cursor") != nullptr;
      auto answer = continues ? session_.next_page(page) : session_.query(sql, nullptr, true);
      if (continues && says(answer, Code::not_found)) answer = session_.query(sql, nullptr, true);
      if (!answer || !answer->ok) return failed(answer, {}, "The output is incomplete.");
      page = std::move(answer->body);
    }
    // A cursor's later pages have no `at`: they come from the snapshot of the first.
    if (const json::Value* const at = page.find("at"))
      progress.changed |= std::exchange(progress.at, at->text).value_or(at->text) != at->text;
    for (const json::Value& row : member(page, "rows").items) {
      visit(row);
      previous = row.items.back().integer;
      ++count;
    }
    more = member_true(page, "more");
    if (out_.flush()) continue;
    session_.close_cursor(page);
    return kFailed;
  }
  return kDone;
}

int SqlShell::export_table(const std::string& table, std::optional<CsvStyle> style) {
  const auto described = describe_table(session_, table);
  if (!described || !described->ok) return failed(described, {}, "");
  const std::vector<ImportColumn> columns = table_columns(described->body);
  if (columns.empty())
    return report_error(
        0, fmt::format("There is no table {}. To list the tables, run: ptwopctl sql {} .tables",
                       clean(table), shell_quoted(session_.channel())));
  json::Value headings{.kind = json::Kind::array};
  std::vector<bool> padded;
  std::vector<std::string> selected;
  for (const ImportColumn& column : columns) {
    headings.items.push_back(text_value(column.name));
    padded.push_back(trimmed_cell(column.name) != column.name);
    selected.push_back(sql_select_marked(sql_quoted_name(column.name)));
  }
  if (style) out_.write(csv_.format_row(headings, *style, padded));
  const auto print = [&](json::Value row) {
    for (json::Value& cell : row.items) cell = dumped_value(cell);
    if (style) return out_.write(dumped_csv_row(std::move(row), columns, csv_, *style));
    json::Value object = object_value();
    for (size_t i = 0; i < columns.size(); ++i)
      object.members.push_back({columns[i].name, std::move(row.items[i])});
    out_.line(clean_json(to_json(object)));
  };
  const std::string key = key_list(columns);
  DumpProgress progress;
  const int code =
      each_row(fmt::format("select {} from {}{}{}", fmt::join(selected, ","),
                           sql_quoted_name(table), key.empty() ? "" : " order by ", key),
               "", progress, print);
  return code == kDone && progress.changed ? report_error(0, kChanged) : code;
}

int SqlShell::dump_rows(const DumpedTable& table, DumpProgress& progress) {
  int code = kDone;
  const auto columns = columns_of(table.name, code);
  if (!columns) return code;
  const std::string name = sql_quoted_name(table.name), module = sql_module(table.sql);
  const std::string& rowid = table.rowid;
  const bool hidden_rowid =
      !rowid.empty() && !table.rowid_is_column && !module.starts_with("rtree");
  std::vector<std::string> selected;
  for (const std::string& column : *columns) selected.push_back(sql_select_for_literal(column));
  if (!rowid.empty()) selected.push_back(rowid);

  int64_t previous = 0;
  const auto print = [&](const json::Value& row) {
    const int64_t id = row.items.back().integer;
    // SQLite assigns the next rowid by itself. Any other has to be named.
    const bool named =
        hidden_rowid && (!module.empty() || previous == INT64_MAX || id != previous + 1);
    previous = id;
    std::string insert = named ? fmt::format("INSERT INTO {}({},{}) VALUES({},", name, rowid,
                                             fmt::join(*columns, ","), id)
                               : fmt::format("INSERT INTO {} VALUES(", name);
    for (size_t i = 0; i < columns->size(); ++i)
      insert += (i > 0 ? "," : "") + sql_literal(row.items[i]);
    print_sql(insert + ");");
    progress.bytes += insert.size();
    if (progress.bytes > kDumpTransactionBytes) {
      print_sql("COMMIT;\nBEGIN TRANSACTION;");
      progress.bytes = 0;
    }
  };
  return each_row(fmt::format("select {} from {}", fmt::join(selected, ","), name), rowid, progress,
                  print);
}

/// Dumps sqlite_sequence, so that AUTOINCREMENT does not reuse ids after a reload.
int SqlShell::dump_sequences(std::span<const DumpedTable> tables) {
  int code = kDone;
  const auto rows =
      rows_of("select name, quote(seq) from sqlite_sequence order by 1", nullptr, code);
  if (!rows) return code;
  for (const json::Value& row : rows->items)
    if (std::ranges::find(tables, row.items[0].text, &DumpedTable::name) != tables.end())
      print_sql(
          fmt::format("DELETE FROM sqlite_sequence WHERE name={0};\nINSERT INTO sqlite_sequence "
                      "VALUES({0},{1});",
                      sql_text_literal(row.items[0].text), row.items[1].text));
  return kDone;
}

int SqlShell::dump_header_fields() {
  for (const std::string_view field : {"user_version", "application_id"}) {
    int code = kDone;
    const auto rows = rows_of(fmt::format("PRAGMA {}", field), nullptr, code);
    if (!rows) return code;
    if (const int64_t value = rows->items[0].items[0].integer; value != 0)
      print_sql(fmt::format("PRAGMA {}={};", field, value));
  }
  return kDone;
}

}  // namespace ptwop::ctl
