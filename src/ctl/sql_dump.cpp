#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "base/bytes.h"
#include "ctl/render.h"
#include "ctl/sql_characters.h"
#include "ctl/sql_shell.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// So much SQL between BEGIN and COMMIT: what it changes fits into one transaction of a channel.
constexpr size_t kDumpedAtOnce = 128 << 10;

/// With \r and NUL by their numbers: the first would not outlast an editor, the second no parser.
std::string literal(const json::Value& value) {
  if (value.is(json::Kind::null)) return "NULL";
  if (value.is(json::Kind::object)) return "x'" + hex(raw_text(value)) + "'";
  if (!value.is(json::Kind::string)) return to_json(value);
  std::string out = "'";
  for (const char c : value.text) {
    if (c == '\'')
      out += "''";
    else if (c == '\r' || c == '\0')
      out += fmt::format("'||char({})||'", static_cast<int>(c));
    else
      out += c;
  }
  return out + "'";
}

struct Dumped {
  std::string sql, kind, rowid;  ///< `rowid`: how it is called there; "": it has none.
  std::vector<std::string> columns, after;
};

json::Value list_of(json::Value value) {
  json::Value out;
  out.kind = json::Kind::array;
  out.items.push_back(std::move(value));
  return out;
}

std::string rowid_of(const Dumped& table, bool without) {
  for (const std::string_view name : {"rowid", "_rowid_", "oid"})
    if (!without && std::ranges::none_of(table.columns, [&](const std::string& column) {
          return lower(column) == name;
        }))
      return std::string(name);
  return "";
}

}  // namespace

int SqlShell::dump(std::span<const std::string> words, const SqlPiece& piece) {
  int code = kDone;
  const std::string only = words.empty() ? "" : lower(words[0]);
  const auto line = [&](const std::string& sql) {
    out_.line(out_.terminal() ? clean_lines(sql) : sql);
  };
  const auto schema = rows_of(
      "select s.type, s.name, s.tbl_name, s.sql, t.type, t.wr from sqlite_schema s left join "
      "pragma_table_list t on t.name = s.name and t.schema = 'main' where s.sql is not null and "
      "s.name not like 'sqlite~_%' escape '~' order by s.rowid",
      nullptr, code);
  if (!schema) return code;
  std::map<std::string, Dumped> tables;
  std::vector<std::string> names, last;
  for (const json::Value& row : schema->items) {
    const auto& cells = row.items;
    const std::string table = cells[2].text, sql = for_script(cells[3].text) + ';';
    if (!only.empty() && lower(table) != only) continue;
    if (cells[0].text == "index") {
      tables[table].after.push_back(sql);
    } else if (cells[0].text != "table") {
      last.push_back(sql);
    } else if (cells[4].text != "shadow") {  // those its virtual table makes by itself
      Dumped& its = tables[table];
      its.sql = sql;
      its.kind = cells[4].text;
      names.push_back(table);
      const json::Value name = list_of(text_value(table));
      const auto columns = rows_of("select name from pragma_table_info(?)", &name, code);
      if (!columns) return code;
      for (const json::Value& column : columns->items) its.columns.push_back(column.items[0].text);
      its.rowid = rowid_of(its, cells[5].integer != 0);
    }
  }
  if (!only.empty() && names.empty() && last.empty())
    return mistake(piece.line, fmt::format("There is no table {}.", words[0]));

  // What is referred to comes first.
  std::vector<std::string> ordered;
  std::set<std::string> seen;
  const std::function<bool(const std::string&)> visit = [&](const std::string& table) {
    if (!tables.contains(table) || !seen.insert(table).second) return true;
    const json::Value name = list_of(text_value(table));
    const auto parents = rows_of("select \"table\" from pragma_foreign_key_list(?)", &name, code);
    if (!parents) return false;
    for (const json::Value& row : parents->items)
      if (!visit(row.items[0].text)) return false;
    ordered.push_back(table);
    return true;
  };
  for (const std::string& table : names)
    if (!visit(table)) return code;

  line("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;");
  std::string at;
  bool changed = false;
  size_t written = 0;
  for (const std::string& name : ordered) {
    const Dumped& its = tables[name];
    line(its.sql);
    for (const std::string& sql : its.after) line(sql);  // a full table's index may be too large
    const bool keep_rowid =
        its.kind == "virtual" && lower(its.sql).find("rtree") == std::string::npos;
    std::vector<std::string> columns;
    columns.reserve(its.columns.size());
    for (const std::string& column : its.columns) columns.push_back(sql_quoted_name(column));
    std::string into = "INSERT INTO " + sql_quoted_name(name);
    if (keep_rowid) into += fmt::format("(rowid,{})", fmt::join(columns, ","));
    const std::string by = its.rowid.empty() ? "0" : its.rowid;
    const std::string select =
        fmt::format("select {},{} from {}", by, fmt::join(columns, ","), sql_quoted_name(name));
    int64_t after = 0;
    for (bool more = true, first = true; more; first = false) {
      const std::string where = its.rowid.empty() ? " limit -1 offset ?"
                                : first           ? " order by 1"
                                                  : fmt::format(" where {} > ? order by 1", by);
      const json::Value from = list_of(integer_value(after));
      const auto answer =
          session_.ask(select + where, where.ends_with(" 1") && first ? nullptr : &from);
      if (!answer || !answer->ok) return failed(answer, {}, "What was printed is not all.");
      const std::string now(member_text(answer->body, "at"));
      changed = changed || (!at.empty() && now != at);
      at = now;
      for (const json::Value& row : member(answer->body, "rows").items) {
        std::string insert = into + " VALUES(";
        for (size_t i = keep_rowid ? 0 : 1; i < row.items.size(); ++i)
          insert += (insert.ends_with('(') ? "" : ",") + literal(row.items[i]);
        line(insert + ");");
        written += insert.size();
        if (written > kDumpedAtOnce) {
          line("COMMIT;\nBEGIN TRANSACTION;");
          written = 0;
        }
        after = its.rowid.empty() ? after + 1 : row.items[0].integer;
      }
      more = member_true(answer->body, "more");
      if (!out_.flush()) return kFailed;
    }
  }
  // Ids that were given are not given again.
  const bool counts = std::ranges::any_of(ordered, [&](const std::string& name) {
    return lower(tables[name].sql).find("autoincrement") != std::string::npos;
  });
  if (counts) {
    const auto given = rows_of("select name, seq from sqlite_sequence order by 1", nullptr, code);
    if (!given) return code;
    for (const json::Value& row : given->items)
      if (tables.contains(row.items[0].text))
        line(
            fmt::format("DELETE FROM sqlite_sequence WHERE name={0};\nINSERT INTO sqlite_sequence "
                        "VALUES({0},{1});",
                        literal(row.items[0]), literal(row.items[1])));
  }
  for (const std::string& sql : last) line(sql);
  line("COMMIT;");
  if (!changed) return kDone;
  return mistake(piece.line,
                 "Others wrote meanwhile: what was printed is not all of one moment. Dump it again "
                 "when it is quiet.");
}

}  // namespace ptwop::ctl
