// Loads the virtual tables of a dump that sqlite3 made. Such a dump copies each one's shadow tables
// and then writes to sqlite_schema. The daemon allows neither, because forged shadow tables can
// damage a database. So the shadow tables load as ordinary tables, and each virtual table is then
// created properly and filled from them.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <bit>
#include <cmath>
#include <utility>

#include "base/bytes.h"
#include "ctl/render.h"
#include "ctl/sql/shell.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Temporary tables for the shadow tables' content. Creating the virtual table needs the original
/// names.
constexpr std::string_view kRowsCopy = R"("ptwopctl rows")", kIndexCopy = R"("ptwopctl index")";

std::string rtree_coordinate(std::string_view bytes, bool integer) {
  const uint32_t bits = read_be32(bytes);
  if (integer) return std::to_string(std::bit_cast<int32_t>(bits));
  const auto real = std::bit_cast<float>(bits);
  if (!std::isfinite(real)) return real < 0 ? "-9e999" : "9e999";
  std::string out;
  json::append_real(out, real);
  return out;
}

/// The cells of an R*Tree node, each as a JSON list of its id and its coordinates. A node has a
/// 2-byte depth and a 2-byte count, then per cell an 8-byte id and 4 bytes per coordinate.
std::vector<std::string> rtree_cells(std::string_view node, size_t coordinates, bool integers) {
  std::vector<std::string> cells;
  const size_t size = 8 + 4 * coordinates;
  const uint64_t count = node.size() < 4 ? 0 : read_be32(node) & 0xffff;
  for (size_t at = 4; cells.size() < count && at + size <= node.size(); at += size) {
    std::string cell = '[' + std::to_string(static_cast<int64_t>(read_be64(node.substr(at))));
    for (size_t i = 0; i < coordinates; ++i)
      cell += ',' + rtree_coordinate(node.substr(at + 8 + 4 * i, 4), integers);
    cells.push_back(cell + ']');
  }
  return cells;
}

}  // namespace

/// Intercepts `PRAGMA writable_schema` and a dump's writes to sqlite_schema, and records the
/// virtual tables to create.
int SqlShell::edit_schema(SqlKind kind, const SqlPiece& piece) {
  if (!open_) return write(piece);  // the daemon refuses it
  if (kind == SqlKind::writable_schema) {
    open_->writable_schema = sql_pragma_flag(piece.text).value_or(false);
    return open_->writable_schema ? kDone : restore_virtual_tables();
  }
  if (!open_->writable_schema) return add(piece);
  const std::vector<std::string_view> tokens = sql_tokens(piece.text);
  if (lower(std::string(tokens[0])) == "create") return kDone;  // sqlite_sequence exists by itself
  // It ends with VALUES('table','NAME','NAME',0,'CREATE VIRTUAL TABLE …').
  constexpr size_t kSqlFromEnd = 2, kNameFromEnd = 8;
  const std::string sql = sql_unquoted(tokens[tokens.size() - kSqlFromEnd]);
  if (tokens.size() <= kNameFromEnd || sql_module(sql).empty()) return add(piece);
  open_->virtual_tables.push_back(
      {sql_unquoted(tokens[tokens.size() - kNameFromEnd]), sql, piece.line});
  return kDone;
}

int SqlShell::restore_virtual_tables() {
  for (const DumpedVirtualTable& table : std::exchange(open_->virtual_tables, {})) {
    const std::string module = sql_module(table.sql);
    int code = kDone;
    if (module == "fts5")
      code = restore_fts5(table);
    else if (module.starts_with("rtree"))
      code = restore_rtree(table);
    else
      open_->transaction.add({table.sql, {}, table.line});
    if (code != kDone) return code;
  }
  return kDone;
}

int SqlShell::restore_fts5(const DumpedVirtualTable& table) {
  const auto queue = [&](std::string sql) {
    open_->transaction.add({std::move(sql), {}, table.line});
  };
  const auto shadow = [&](const char* suffix) { return sql_quoted_name(table.name + suffix); };
  const std::string name = sql_quoted_name(table.name);
  const std::optional<std::string> content = sql_fts5_content(table.sql);
  if (content && content->empty())
    return report_error(
        table.line,
        fmt::format("{} is a contentless FTS5 table, which cannot be rebuilt from a dump. "
                    "Load the SQLite file itself with `ptwopctl sql import CHANNEL FILE`.",
                    name));
  queue(fmt::format("CREATE TABLE {} AS SELECT k, v FROM {} WHERE k != 'version'", kIndexCopy,
                    shadow("_config")));
  if (!content)
    queue(fmt::format("CREATE TABLE {} AS SELECT * FROM {}", kRowsCopy, shadow("_content")));
  for (const char* const suffix : {"_config", "_data", "_idx"})
    queue("DROP TABLE " + shadow(suffix));
  queue("DROP TABLE IF EXISTS " + shadow("_docsize"));
  if (!content) queue("DROP TABLE " + shadow("_content"));
  queue(table.sql);
  queue(fmt::format("INSERT INTO {0}({0}, rank) SELECT * FROM {1}", name, kIndexCopy));
  queue(fmt::format("DROP TABLE {}", kIndexCopy));
  if (content) {
    queue(fmt::format("INSERT INTO {0}({0}) VALUES ('rebuild')", name));
    return kDone;
  }
  PTWOP_TRY(const auto columns, columns_of(table.name));
  queue(fmt::format("INSERT INTO {}(rowid, {}) SELECT * FROM {}", name, fmt::join(columns, ","),
                    kRowsCopy));
  queue(fmt::format("DROP TABLE {}", kRowsCopy));
  return kDone;
}

int SqlShell::restore_rtree(const DumpedVirtualTable& table) {
  const auto queue = [&](std::string sql) {
    open_->transaction.add({std::move(sql), {}, table.line});
  };
  const auto shadow = [&](const char* suffix) { return sql_quoted_name(table.name + suffix); };
  queue(fmt::format("CREATE TABLE {} AS SELECT * FROM {}", kRowsCopy, shadow("_rowid")));
  queue(fmt::format(R"(CREATE INDEX "ptwopctl ids" ON {}(rowid))", kRowsCopy));
  queue(
      fmt::format("CREATE TABLE {} AS SELECT data FROM {} WHERE nodeno IN (SELECT nodeno FROM {})",
                  kIndexCopy, shadow("_node"), kRowsCopy));  // the leaves
  for (const char* const suffix : {"_rowid", "_node", "_parent"})
    queue("DROP TABLE " + shadow(suffix));
  queue(table.sql);

  PTWOP_TRY(const auto columns, columns_of(table.name));
  // rowid, nodeno, auxiliary columns
  PTWOP_TRY(const auto stored, columns_of(table.name + "_rowid"));
  const size_t coordinates = columns.size() + 1 - stored.size();
  std::string values = "?1";
  for (size_t i = 0; i < coordinates; ++i) values += fmt::format(",?{}", i + 2);
  for (size_t i = 2; i < stored.size(); ++i) values += ',' + stored[i];
  const std::string insert = fmt::format("INSERT INTO {} SELECT {} FROM {} WHERE rowid = ?1",
                                         sql_quoted_name(table.name), values, kRowsCopy);
  const bool integers = sql_module(table.sql) == "rtree_i32";
  for (size_t read = 0, more = 1; more != 0;) {
    PTWOP_TRY(const auto page,
              page_of(fmt::format("SELECT data FROM {} WHERE rowid > {}", kIndexCopy, read)));
    for (const json::Value& row : member(page, "rows").items) {
      for (const std::string& cell : rtree_cells(raw_text(row.items[0]), coordinates, integers))
        open_->transaction.add({insert, *json::parse(cell), table.line});
      ++read;
    }
    more = member_true(page, "more") ? 1 : 0;
  }
  for (const std::string_view copy : {kRowsCopy, kIndexCopy})
    queue(fmt::format("DROP TABLE {}", copy));
  return kDone;
}

}  // namespace ptwop::ctl
