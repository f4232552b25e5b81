// The shell's .dump, which prints a script that recreates the database in this shell or in sqlite3,
// and `ptwopctl dump` of a table.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/json.h"
#include "ctl/bulk/table_rows.h"
#include "ctl/csv/reload_check.h"
#include "ctl/remarks.h"
#include "ctl/render.h"
#include "ctl/sql/characters.h"
#include "ctl/sql/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "sql/sqlite/hidden_rows.h"
#include "sql/sqlite/journals.h"

namespace ptwop::ctl {
namespace {

/// The most SQL in one transaction of a dump, if each row also counts the names of its columns. As
/// operations of a `tables` channel, it is at most five times as large.
constexpr size_t kDumpTransactionBytes = 128 << 10;
/// What a definition counts besides its text, because it takes longer than a row.
constexpr size_t kDefinitionBytes = 2 << 10;
/// A `tables` channel writes at most 900 KiB of a row at once, and SQLite 1 MiB in all.
constexpr size_t kInsertBytesMax = 890 << 10, kRowBytesMax = 1 << 20;
constexpr size_t kSelectedColumnsMax = 2000, kTableNameBytesMax = 200;
constexpr std::string_view kNotDumped = "Nothing was dumped.";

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

/// Text with more control characters than this is written in hex. Each `||char(N)||` deepens the
/// expression, and SQLite limits the depth.
constexpr ptrdiff_t kControlCharactersMax = 100;

/// SQLite rounds some decimal numbers wrongly. Powers of two scale an integer without rounding.
std::string exact_real(double real) {
  constexpr int kDigits = std::numeric_limits<double>::digits, kStepMax = 62;
  int exponent = 0;
  const double fraction = std::frexp(real, &exponent);
  std::string out =
      fmt::format("CAST({} AS REAL)", static_cast<int64_t>(std::ldexp(fraction, kDigits)));
  exponent -= kDigits;
  for (int left = std::abs(exponent); left > 0; left -= kStepMax)
    out += fmt::format("{}{}", exponent > 0 ? '*' : '/', int64_t{1} << std::min(left, kStepMax));
  return out;
}

bool is_hidden_control(char c) {
  return static_cast<unsigned char>(c) < ' ' && c != '\n' && c != '\t';
}

/// Control characters are written by number: an editor would change CR, and NUL ends a statement.
std::string sql_text_literal(std::string_view text) {
  if (!valid_utf8(text) || std::ranges::count_if(text, is_hidden_control) > kControlCharactersMax)
    return "CAST(x'" + hex(text) + "' AS TEXT)";
  std::string out = "'";
  for (const char c : text) {
    if (is_hidden_control(c))
      out += fmt::format("'||char({})||'", static_cast<int>(c));
    else
      out.append(c == '\'' ? 2 : 1, c);
  }
  return out + "'";
}

/// Like sql_select_marked(), for sql_literal().
std::string sql_select_for_literal(std::string_view column) {
  // A real arrives as SQLite's own literal if that reads back the same, and else as a number.
  return fmt::format(
      "iif(typeof({0}) = 'real' AND abs({0}) < 9e999 AND CAST(quote({0}) AS REAL) = {0}, "
      "'r'||quote({0}), {1})",
      column, sql_select_marked(column));
}

/// Returns the SQL literal for a value that was selected with sql_select_for_literal().
std::string sql_literal(const json::Value& selected) {
  if (selected.is(json::Kind::null)) return "NULL";
  if (selected.is(json::Kind::real)) return exact_real(selected.real);
  if (!selected.is(json::Kind::string) && !selected.is(json::Kind::object))
    return to_json(selected);
  const std::string marked = selected.is(json::Kind::string) ? selected.text : raw_text(selected);
  const std::string_view value = std::string_view(marked).substr(marked.empty() ? 0 : 1);
  if (marked.starts_with('b')) return "x'" + hex(value) + "'";
  return marked.starts_with('r') ? std::string(value) : sql_text_literal(value);
}

/// Whether an FTS5 table of `schema` reads its rows from `table`. SQLite takes such a table for a
/// shadow table if it has a shadow table's name.
bool is_external_content(std::span<const json::Value> schema, const std::string& table) {
  return std::ranges::any_of(schema, [&](const json::Value& row) {
    return lower(sql_fts5_content(row.items[3].text).value_or("")) == table;
  });
}

/// Whether the dump of the table `only`, or of all tables, has this row of kDumpedSchemaSql.
bool is_dumped(const json::Value& row, std::span<const json::Value> schema,
               const std::string& only) {
  const std::string table = lower(row.items[2].text);
  if (lower(row.items[1].text).starts_with("sqlite_")) return false;
  if (!only.empty() && table != only) return false;
  const bool is_shadow = row.items[4].integer != 0;  // A virtual table creates these itself.
  return !is_shadow || is_external_content(schema, table);
}

/// Takes a result of for_script(). Returns "" if the definition can be dumped.
std::string_view why_not_dumpable(const std::string& sql) {
  if (sql.empty()) return "its definition is not UTF-8";
  if (sql_fts5_content(sql) == "") return "a contentless FTS5 table does not keep its rows";
  return "";
}

bool is_fts5_with_text(std::string_view sql) {
  return sql_module(sql) == "fts5" && !sql_fts5_content(sql);
}

/// New names for the tables that lost a conflict, because a `tables` channel reserves theirs.
std::map<std::string, std::string> names_for_displaced(std::span<const json::Value> schema,
                                                       const std::string& only) {
  constexpr std::string_view kDisplaced = "_displaced_";
  constexpr size_t kSuffixBytes = kDisplaced.size() + 8;
  std::map<std::string, std::string> names;
  for (const json::Value& row : schema) {
    const std::string& old = row.items[1].text;
    const size_t at = old.rfind(kDisplaced);
    if (row.items[0].text != "table" || at == old.npos || at + kSuffixBytes != old.size() ||
        !from_hex(old.substr(at + kDisplaced.size())))
      continue;
    std::string name =
        old.size() < kTableNameBytesMax ? old.substr(0, at) : std::to_string(names.size());
    name += "_recovered_" + old.substr(at + kDisplaced.size());
    while (std::ranges::count(schema, name, [](auto& one) { return one.items[1].text; }))
      name += '_';
    if (only.empty() || only == lower(old))
      warn(fmt::format("{} lost a conflict, so the dump names it {}.", old, name));
    names[lower(old)] = name;
  }
  return names;
}

/// The approximate size of a value that was selected with sql_select_for_literal().
size_t stored_bytes(const json::Value& cell) {
  return 9 + (cell.is(json::Kind::object) ? raw_text(cell).size() : cell.text.size());
}

/// Updates can make a row of a `tables` channel too large for one INSERT. If its `bytes` say so,
/// replaces the largest `values` with empty ones, and returns what follows SET to restore each.
std::vector<std::string> defer_values(std::vector<std::string>& values, const json::Value& row,
                                      ImportColumns columns, size_t bytes) {
  if (bytes <= kInsertBytesMax) return {};
  std::vector<std::string> key, updates;
  std::multimap<size_t, size_t, std::greater<>> by_size;
  for (size_t i = 0; i < columns.size(); ++i)
    if (columns[i].key > 0)
      key.push_back(sql_quoted_name(columns[i].name) + '=' + values[i]);
    else
      by_size.emplace(stored_bytes(row.items[i]), i);
  for (auto next = by_size.begin(); next != by_size.end() && bytes > kInsertBytesMax; ++next) {
    const auto [size, i] = *next;
    updates.push_back(fmt::format("{}={} WHERE {}", sql_quoted_name(columns[i].name), values[i],
                                  fmt::join(key, " AND ")));
    values[i] = !columns[i].required ? "NULL" : values[i].starts_with('x') ? "x''" : "''";
    bytes -= size;
  }
  return updates;
}

}  // namespace

struct SqlShell::DumpedTable {
  std::string name, sql;
  std::string rowid;  ///< A name for it in queries; "" if there is none to keep.
  bool rowid_is_column = false;
  std::vector<std::string> indexes;
};

struct SqlShell::DumpProgress {
  bool is_crdt = false;                        ///< The channel has the type `tables`.
  bool may_split = true;                       ///< Into several transactions.
  std::map<std::string, std::string> renamed;  ///< By lower-case name.
  std::optional<std::string> at;               ///< The position that the last query read.
  std::string problem;                         ///< Why the output is unusable, if it is.
  size_t bytes = 0;                            ///< Counted since the last BEGIN.
};

/// The definitions that a dump prints.
struct SqlShell::DumpPlan {
  std::vector<DumpedTable> tables;
  std::vector<std::string> last;  ///< Views and triggers, and what must follow all rows.
  bool has_sequences = false;
};

int SqlShell::check_no_hidden_rows(const std::string& table, size_t line,
                                   std::string_view outcome) {
  const json::Value name = text_list({table});
  PTWOP_TRY(const auto rows,
            rows_of(fmt::format("{} AND (?1 = '' OR table_name = ?1 COLLATE NOCASE OR EXISTS ("
                                "SELECT 1 FROM pragma_table_list WHERE name = ?1 COLLATE NOCASE "
                                "AND type IN ('view', 'virtual'))) LIMIT 1",
                                sql::kHiddenRowsSql),
                    &name));
  if (rows.empty()) return kDone;
  return report_error(
      line, sql::hidden_rows_refusal(session_.channel(), clean(rows[0].items[0].text), outcome));
}

int SqlShell::dump(std::span<const std::string> arguments, const SqlPiece& piece) {
  std::vector<std::string> words(arguments.begin(), arguments.end());
  bool omits_hidden = omit_hidden_;
  if (std::erase(words, "omit_hidden=true") > 0) omits_hidden = true;
  if (std::erase(words, "omit_hidden=false") > 0) omits_hidden = false;
  if (words.size() > 1)
    return report_error(piece.line, "Usage: .dump [TABLE] [omit_hidden=true]", kUsage);
  const std::string only = words.empty() ? "" : lower(words[0]);
  const auto info =
      session_.call("channel.info", object_value({{"channel", text_value(session_.channel())}}));
  if (!info || !info->ok) return failed(info, {}, "");
  if (const std::string_view type = member_text(info->body, "type");
      !type.empty() && !has_feature(info->body, "tables"))
    return report_error(
        piece.line,
        fmt::format("A {} channel has no SQL to dump. Use ptwopctl dump, with --sqlite FILE for a "
                    "SQLite file.",
                    clean(type)));
  DumpProgress progress{.is_crdt = member_text(info->body, "type") == "tables"};
  std::vector<json::Value> schema;
  int code = each_row(std::string(kDumpedSchemaSql), "", progress,
                      [&](const json::Value& row) { schema.push_back(row); });
  if (code != kDone) return code;
  if (progress.is_crdt) progress.renamed = names_for_displaced(schema, only);
  DumpPlan plan;
  code = plan_dump(schema, only, piece.line, progress, plan);
  if (code != kDone) return code;
  if (!only.empty() && plan.tables.empty() && plan.last.empty())
    return report_error(piece.line, fmt::format("There is no table {}.", words[0]));

  // Later changes make the dump fail anyway, so one check suffices.
  if (progress.is_crdt && !omits_hidden) code = check_no_hidden_rows(only, piece.line, kNotDumped);
  if (code != kDone) return code;

  print_sql("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;");
  code = dump_tables(plan.tables, info->body, progress);
  if (code == kDone && plan.has_sequences) code = dump_sequences(plan.tables);
  if (code == kDone && only.empty()) code = dump_header_fields();
  if (code != kDone) return code;
  for (const std::string& sql : plan.last) print_dumped(sql, kDefinitionBytes, progress);
  if (progress.is_crdt) code = dump_indexed_text(plan.tables, progress);
  if (code != kDone) return code;
  print_sql("COMMIT;");
  return progress.problem.empty() ? kDone : report_error(piece.line, progress.problem);
}

/// Fills `plan` from the rows of kDumpedSchemaSql. `only` is a table's lower-case name, or "".
int SqlShell::plan_dump(std::span<const json::Value> schema, const std::string& only, size_t line,
                        const DumpProgress& progress, DumpPlan& plan) {
  // Hidden rowids differ between the replicas of a `tables` channel, but FTS5 may refer to them.
  const bool omits_rowids = progress.is_crdt && std::ranges::none_of(schema, [](const auto& row) {
                              return is_fts5_with_text(row.items[3].text);
                            });
  std::map<std::string, std::vector<std::string>> indexes;
  for (const json::Value& row : schema) {
    const auto& cells = row.items;
    const std::string &type = cells[0].text, &name = cells[1].text;
    if (name == "sqlite_sequence") plan.has_sequences = true;
    if (!is_dumped(row, schema, only)) continue;
    std::string sql = for_script(cells[3].text);
    if (const std::string_view why = why_not_dumpable(sql); !why.empty())
      return report_error(line, fmt::format("{} cannot be dumped: {}. Copy the database with "
                                            "`ptwopctl sql export CHANNEL FILE`.",
                                            sql_quoted_name(name), why));
    if (progress.is_crdt) {
      const int code = undo_merge_effects(sql, type == "table" ? name : "", progress);
      if (code != kDone) return code;
      if (sql_fts5_content(sql))  // Its rowids may change, like the hidden ones.
        plan.last.push_back(
            fmt::format("INSERT INTO {0}({0}) VALUES('rebuild');", sql_quoted_name(name)));
    }
    if (type == "table") {
      const bool rowid_is_column = cells[6].integer != 0;
      const bool keeps_rowid = rowid_is_column || !omits_rowids;
      plan.tables.push_back({name, sql, keeps_rowid ? cells[5].text : "", rowid_is_column, {}});
    } else if (type == "index") {
      indexes[lower(cells[2].text)].push_back(sql_terminated(sql));
    } else {
      plan.last.push_back(sql_terminated(sql));
    }
  }
  for (DumpedTable& table : plan.tables) table.indexes = std::move(indexes[lower(table.name)]);
  return kDone;
}

// Only a migration may write the local state of a channel with `schema=own`. The other rows stay
// outside it, because they would become seeds.
int SqlShell::dump_tables(std::span<const DumpedTable> tables, const json::Value& channel,
                          DumpProgress& progress) {
  const bool has_own_schema = has_feature(channel, "own_schema");
  const std::string_view journal = member_text(channel, "journal");
  const auto is_local = [&](const std::string& name) {
    const bool is_chosen_journal = !journal.empty() && name == journal;
    return has_own_schema && (is_chosen_journal || std::ranges::count(sql::kJournals, name) > 0);
  };
  for (const bool local : {false, true}) {
    if (local && has_own_schema)
      print_sql(fmt::format("COMMIT;\n{};\nBEGIN TRANSACTION;", kMigrationPragma));
    for (const DumpedTable& table : tables) {
      if (local != is_local(lower(table.name))) continue;
      if (const int code = dump_table(table, progress); code != kDone) return code;
    }
  }
  return kDone;
}

// A `tables` channel accepts an index's text only after its trigger, and fills the index by itself
// at each commit from then on.
int SqlShell::dump_indexed_text(std::span<const DumpedTable> tables, DumpProgress& progress) {
  progress.may_split = false;
  for (const DumpedTable& table : tables) {
    if (!is_fts5_with_text(table.sql)) continue;
    print_sql(fmt::format("DELETE FROM {};", sql_quoted_name(table.name)));
    if (const int code = dump_rows(table, progress); code != kDone) return code;
  }
  return kDone;
}

/// Changes a definition of a `tables` channel so that it loads with its rows. `table` is the table
/// that it defines, if any.
int SqlShell::undo_merge_effects(std::string& sql, const std::string& table,
                                 const DumpProgress& progress) {
  const std::string old = std::exchange(sql, {});
  const std::vector<std::string_view> tokens = sql_tokens(old);
  const char* copied = old.data();
  const auto replace = [&](std::string_view token, const std::string& text) {
    sql.append(std::exchange(copied, token.end()), token.begin()).append(text);
  };
  for (size_t i = 1; i < tokens.size(); ++i) {
    const std::string name = sql_unquoted(tokens[i]), before = lower(std::string(tokens[i - 1]));
    if (const auto other = progress.renamed.find(lower(name));
        other != progress.renamed.end() && tokens[i][0] != '\'')
      replace(tokens[i], sql_quoted_name(other->second));
    // A table with a constraint of this name cannot be altered.
    else if (before == "constraint" && name.starts_with("ptwop_not_null "))
      replace(tokens[i], sql_quoted_name(name.substr(name.find('_') + 1)));
    if (table.empty() || before != "check" || tokens[i] != "(") continue;
    size_t last = i;
    for (int depth = 1; depth > 0 && last + 1 < tokens.size();) {
      ++last;
      depth += tokens[last] == "(" ? 1 : tokens[last] == ")" ? -1 : 0;
    }
    const std::string_view condition(tokens[i].begin(), tokens[last].end());
    const auto broken = session_.query_even_if_behind(
        fmt::format("select 1 from {} where not {} limit 1", sql_quoted_name(table), condition));
    if (!broken || (!broken->ok && !says(broken, Code::invalid_params)))
      return failed(broken, {}, "");
    // A condition can also fail on a row. A name is missing if the open transaction has defined it.
    if (broken->ok ? member(broken->body, "rows").items.empty()
                   : member_text(broken->body, "message").find("no such ") != old.npos)
      continue;
    replace(tokens[i], "(1 OR ");
    warn(fmt::format(
        "merged rows of {} break CHECK {}, so the dump disables it. To keep it, correct "
        "the rows that ptwop_conflicts lists, and dump again.",
        table, condition));
  }
  sql.append(copied, old.data() + old.size());
  return kDone;
}

/// Prints a statement that counts `more` bytes beyond its text, in a new transaction if necessary.
void SqlShell::print_dumped(const std::string& sql, size_t more, DumpProgress& progress) {
  if (progress.may_split && progress.bytes > 0 &&
      progress.bytes + sql.size() + more > kDumpTransactionBytes) {
    print_sql("COMMIT;\nBEGIN TRANSACTION;");
    progress.bytes = 0;
  }
  progress.bytes += sql.size() + more;
  print_sql(sql);
}

int SqlShell::dump_table(const DumpedTable& table, DumpProgress& progress) {
  print_dumped(sql_terminated(table.sql), kDefinitionBytes, progress);
  // Create indexes before the rows, because indexing a full table may exceed the transaction size
  // limit.
  for (const std::string& sql : table.indexes) print_dumped(sql, kDefinitionBytes, progress);
  const std::string module = sql_module(table.sql), name = sql_quoted_name(table.name);
  if (module == "fts5vocab") return kDone;  // a view of an FTS5 table, with no rows of its own
  if (module == "fts5") {
    PTWOP_TRY(const auto settings,
              rows_of(fmt::format("select quote(k), quote(v) from {} where k != 'version'",
                                  sql_quoted_name(table.name + "_config"))));
    for (const json::Value& row : settings)
      print_sql(fmt::format("INSERT INTO {0}({0},rank) VALUES({1},{2});", name, row.items[0].text,
                            row.items[1].text));
  }
  if (const auto content = sql_fts5_content(table.sql); content && progress.is_crdt) {
    // It fails with columnsize=0, which hides what the index holds.
    const auto partial = session_.query_even_if_behind(
        fmt::format("select 1 where (select count(*) from {}) < (select count(*) from {})",
                    sql_quoted_name(table.name + "_docsize"), sql_quoted_name(*content)));
    if (partial && partial->ok && !member(partial->body, "rows").items.empty())
      warn(fmt::format(
          "{} leaves out some rows of {}, but in plain SQLite this dump indexes them all. For an "
          "exact copy, use `ptwopctl sql export`.",
          table.name, *content));
  }
  return progress.is_crdt && !module.empty() ? kDone : dump_rows(table, progress);
}

/// A page comes from the cursor of the one before, or else from a new query. There is no cursor
/// inside a transaction, and it expires if the output is read slowly.
int SqlShell::each_row(const std::string& select, const std::string& rowid, DumpProgress& progress,
                       const std::function<void(const json::Value& row)>& visit) {
  int64_t count = 0, previous = 0;
  json::Value page = object_value();
  for (bool more = true; more;) {
    const std::string sql =
        rowid.empty() ? fmt::format("{} limit -1 offset {}", select, count)
        : count == 0  ? fmt::format("{} order by {}", select, rowid)
                      : fmt::format("{0} where {1} > {2} order by {1}", select, rowid, previous);
    if (open_) {
      PTWOP_TRY(page, page_of(sql));
    } else {
      const bool continues = page.find("cursor") != nullptr;
      auto answer =
          continues ? session_.next_page(page) : session_.query_even_if_behind(sql, nullptr, true);
      if (continues && says(answer, Code::not_found))
        answer = session_.query_even_if_behind(sql, nullptr, true);
      if (!answer || !answer->ok) return failed(answer, {}, "The output is incomplete.");
      page = std::move(answer->body);
    }
    // A cursor's later pages have no `at`: they come from the snapshot of the first.
    const json::Value* const at = page.find("at");
    if (at && std::exchange(progress.at, at->text).value_or(at->text) != at->text)
      progress.problem =
          "The database changed during the dump, so the output is not a consistent "
          "snapshot. Dump it again while there are no writes.";
    if (page.find("omitted")) progress.problem = omitted_partitions(page);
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

int SqlShell::export_table(const std::string& table, std::optional<CsvStyle> style, bool is_crdt) {
  PTWOP_TRY(const auto columns, describe(table));
  if (columns.empty())
    return report_error(
        0, fmt::format("There is no table {}. To list the tables, run: ptwopctl sql {} .tables",
                       clean(table), shell_quoted(session_.channel())));
  const auto check_complete = [&](std::string_view outcome) {
    return is_crdt && !omit_hidden_ ? check_no_hidden_rows(table, 0, outcome) : kDone;
  };
  if (const int code = check_complete(kNotDumped); code != kDone) return code;
  json::Value headings{.kind = json::Kind::array};
  std::vector<bool> padded;
  std::vector<std::string> names, selected;
  for (const ImportColumn& column : columns) {
    names.push_back(column.name);
    headings.items.push_back(text_value(column.name));
    padded.push_back(trimmed_cell(column.name) != column.name);
    selected.push_back(sql_select_marked(sql_quoted_name(column.name)));
  }
  if (style) out_.write(csv_.format_row(headings, *style, padded));
  ReloadCheck reload(ReloadCheck::Target::new_table, std::move(names));
  uint64_t rows = 0;
  const auto print = [&](json::Value row) {
    for (json::Value& cell : row.items) cell = dumped_value(cell);
    ++rows;
    for (size_t i = 0; style && i < columns.size(); ++i) reload.add(rows, i, row.items[i]);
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
  if (const auto warning = reload.warning(); warning && code == kDone) warn(*warning);
  if (code != kDone) return code;
  if (!progress.problem.empty()) return report_error(0, progress.problem);
  // A row may have become hidden between the first check and the query.
  return check_complete("The output may be incomplete.");
}

int SqlShell::dump_rows(const DumpedTable& table, DumpProgress& progress) {
  PTWOP_TRY(const auto columns, describe(table.name));
  const auto renamed = progress.renamed.find(lower(table.name));
  const std::string name =
      sql_quoted_name(renamed == progress.renamed.end() ? table.name : renamed->second);
  const std::string module = sql_module(table.sql);
  const std::string rowid = columns.size() < kSelectedColumnsMax ? table.rowid : "";
  const bool hidden_rowid =
      !rowid.empty() && !table.rowid_is_column && !module.starts_with("rtree");
  std::vector<std::string> selected;
  std::string names;
  for (const ImportColumn& column : columns) {
    selected.push_back(sql_select_for_literal(sql_quoted_name(column.name)));
    names += ',' + sql_quoted_name(column.name);
  }
  if (!rowid.empty()) selected.push_back(rowid);

  int64_t previous = 0;
  const auto print = [&](const json::Value& row) {
    const int64_t id = row.items.back().integer;
    // SQLite assigns the next rowid by itself, unlike a `tables` channel. Any other has to be
    // named.
    const bool named = hidden_rowid && (progress.is_crdt || !module.empty() ||
                                        previous == INT64_MAX || id != previous + 1);
    previous = id;
    std::vector<std::string> values;
    for (size_t i = 0; i < columns.size(); ++i) values.push_back(sql_literal(row.items[i]));
    size_t bytes = 0;
    for (const json::Value& cell : row.items) bytes += progress.is_crdt ? stored_bytes(cell) : 0;
    if (bytes > kRowBytesMax + 9 * row.items.size())
      progress.problem = fmt::format(
          "A merged row of {} is larger than 1 MiB, so the dump loads into sqlite3, but into no "
          "channel. Shorten the row, and dump again.",
          clean(table.name));
    const auto updates =
        defer_values(values, row, columns, progress.is_crdt ? bytes + names.size() : 0);
    print_dumped(named ? fmt::format("INSERT INTO {}({}{}) VALUES({},{});", name, rowid, names, id,
                                     fmt::join(values, ","))
                       : fmt::format("INSERT INTO {} VALUES({});", name, fmt::join(values, ",")),
                 names.size(), progress);
    for (const std::string& update : updates)
      print_dumped(fmt::format("UPDATE {} SET {};", name, update), kDumpTransactionBytes, progress);
  };
  return each_row(
      fmt::format("select {} from {}", fmt::join(selected, ","), sql_quoted_name(table.name)),
      rowid, progress, print);
}

/// Dumps sqlite_sequence, so that AUTOINCREMENT does not reuse ids after a reload.
int SqlShell::dump_sequences(std::span<const DumpedTable> tables) {
  PTWOP_TRY(const auto rows, rows_of("select name, quote(seq) from sqlite_sequence order by 1"));
  for (const json::Value& row : rows)
    if (std::ranges::find(tables, row.items[0].text, &DumpedTable::name) != tables.end())
      print_sql(
          fmt::format("DELETE FROM sqlite_sequence WHERE name={0};\nINSERT INTO sqlite_sequence "
                      "VALUES({0},{1});",
                      sql_text_literal(row.items[0].text), row.items[1].text));
  return kDone;
}

int SqlShell::dump_header_fields() {
  for (const std::string_view field : {"user_version", "application_id"}) {
    PTWOP_TRY(const auto rows, rows_of(fmt::format("PRAGMA {}", field)));
    if (const int64_t value = rows[0].items[0].integer; value != 0)
      print_sql(fmt::format("PRAGMA {}={};", field, value));
  }
  return kDone;
}

}  // namespace ptwop::ctl
