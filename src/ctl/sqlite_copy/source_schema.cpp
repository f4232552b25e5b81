#include "ctl/sqlite_copy/source_schema.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>

#include "ctl/sql/text.h"
#include "ctl/values.h"
#include "sql/sqlite/json_database.h"

namespace ptwop::ctl {
namespace {

constexpr std::string_view kCopiedTablesSql =
    "(SELECT l.name, l.strict, s.sql FROM pragma_table_list l JOIN sqlite_schema s USING (name) "
    "WHERE l.schema = 'main' AND s.type = 'table' AND l.type IN ('table', 'virtual') "
    "AND l.name NOT LIKE 'sqlite~_%' ESCAPE '~') t";

struct SourceColumn {
  std::string name, type;
  int64_t key_position = 0;  ///< From 1; 0 if it is not in the primary key.
};
struct SourceIndex {
  std::vector<std::string> terms;
  bool is_key = false, is_binary = true, has_expression = false;
};
struct SourceTable {
  std::string sql;
  std::vector<SourceColumn> columns;
  std::map<std::string, SourceIndex> indexes;
};
using SourceTables = std::map<std::string, SourceTable>;

bool is_builtin_collation(const std::string& name) {
  const std::string folded = lower(name);
  return folded == "nocase" || folded == "rtrim";
}

Result<void> read_source_columns(CopySource& source, SourceTables& tables) {
  // In a table that is not strict, the type ANY would convert text to numbers.
  const std::string sql = fmt::format(
      "SELECT t.name, iif(c.cid = 0, t.sql, ''), c.name, iif(t.strict AND c.type = 'ANY', '', "
      "c.type), c.pk FROM {}, pragma_table_xinfo(t.name) c WHERE c.hidden != 1 ORDER BY 1, c.cid",
      kCopiedTablesSql);
  return source.query(sql, {}, [&](const std::vector<json::Value>& row) -> Result<void> {
    SourceTable& table = tables[row.at(0).text];
    table.sql += row.at(1).text;
    table.columns.push_back({row.at(2).text, row.at(3).text, row.at(4).integer});
    return {};
  });
}

Result<void> read_source_indexes(CopySource& source, SourceTables& tables) {
  const std::string sql = fmt::format(
      "SELECT t.name, l.name, l.origin = 'pk', c.name, c.coll FROM {}, pragma_index_list(t.name) "
      "l, pragma_index_xinfo(l.name) c WHERE c.key ORDER BY 1, 2, c.seqno",
      kCopiedTablesSql);
  return source.query(sql, {}, [&](const std::vector<json::Value>& row) -> Result<void> {
    const auto table = tables.find(row.at(0).text);
    if (table == tables.end()) return {};  // It is new, and the feed will report that.
    SourceIndex& index = table->second.indexes[row.at(1).text];
    const std::string& column = row.at(3).text;
    const bool is_binary = !is_builtin_collation(row.at(4).text);
    index.is_key = row.at(2).integer != 0;
    index.is_binary &= is_binary;
    index.has_expression |=
        std::ranges::count(table->second.columns, column, &SourceColumn::name) == 0;
    index.terms.push_back(sql_quoted_name(column) + " COLLATE " +
                          (is_binary ? "BINARY" : row[4].text));
    return {};
  });
}

Result<CopyDefinition> copy_definition(const std::string& name, const SourceTable& table) {
  // No pragma tells a column's collation. The statement fails if it names a function of the daemon.
  PTWOP_TRY(sql::JsonDatabase scratch, sql::JsonDatabase::open(":memory:"));
  const bool is_parsed = table.sql.starts_with("CREATE TABLE") && scratch.run(table.sql).ok();
  const bool has_key_index =
      std::ranges::any_of(table.indexes, [](const auto& index) { return index.second.is_key; });
  std::vector<std::string> parts;
  std::map<int64_t, std::string> key;
  for (const SourceColumn& column : table.columns) {
    // A key that has an index is not the rowid, and so can hold any value.
    const bool must_not_be_rowid =
        column.key_position > 0 && has_key_index && lower(column.type) == "integer";
    std::string& part = parts.emplace_back(sql_quoted_name(column.name));
    if (!column.type.empty())
      part += ' ' + sql_quoted_name(must_not_be_rowid ? "INT" : column.type);
    const std::string collation = is_parsed ? scratch.collation(name, column.name) : "";
    if (is_builtin_collation(collation)) part += " COLLATE " + collation;
    if (column.key_position > 0)
      key[column.key_position] =
          sql_quoted_name(column.name) + (has_key_index ? " COLLATE BINARY" : "");
  }
  std::vector<std::string> key_terms;
  key_terms.reserve(key.size());
  for (const auto& [position, term] : key) key_terms.push_back(term);
  if (!key.empty()) parts.push_back(fmt::format("PRIMARY KEY ({})", fmt::join(key_terms, ", ")));
  CopyDefinition copy{name, fmt::format("{}", fmt::join(parts, ", ")), {}};
  for (const auto& [index_name, index] : table.indexes)
    if (!index.has_expression && !(index.is_key && index.is_binary))
      copy.indexes.insert(fmt::format("{}", fmt::join(index.terms, ", ")));
  return copy;
}

}  // namespace

Result<std::vector<CopyDefinition>> read_definitions(CopySource& source, bool with_virtual_tables) {
  SourceTables tables;
  PTWOP_CHECK(read_source_columns(source, tables));
  PTWOP_CHECK(read_source_indexes(source, tables));
  std::vector<CopyDefinition> copies;
  for (const auto& [name, table] : tables) {
    if (!with_virtual_tables && table.sql.starts_with("CREATE VIRTUAL")) continue;
    PTWOP_TRY(CopyDefinition copy, copy_definition(name, table));
    copies.push_back(std::move(copy));
  }
  return copies;
}

}  // namespace ptwop::ctl
