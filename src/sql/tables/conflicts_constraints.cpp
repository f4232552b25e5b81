// The part of ConflictSearch that scans the tables for rows that break a constraint.
#include "sql/tables/conflicts.h"

#include <fmt/format.h>

#include "base/parsing.h"
#include "sql/tables/derivation.h"
#include "sql/tables/own_schema.h"

namespace ptwop::tables {

Result<void> ConflictSearch::find_broken_constraints() {
  if (!wants("check") && !wants("not_null") && !wants("foreign_key")) return {};
  std::map<std::string_view, const Definition*> known;
  for (const auto& [prefix, table] : schema_->tables) known[table.sql] = &table;
  PTWOP_TRY(const auto objects, read_objects(connection_));
  for (const SchemaObject& object : objects) {
    if (!(schema_->own ? is_replicated(object) : object.type == "table")) continue;
    if (filter_.table && object.name != *filter_.table) continue;
    const auto same = known.find(object.sql);
    PTWOP_TRY(const Definition table,
              same != known.end() ? *same->second
                                  : describe_table(object.sql, schema_->own ? SchemaKind::own
                                                                            : SchemaKind::shared));
    PTWOP_CHECK(find_failed_checks(table));
    if (wants("foreign_key")) PTWOP_CHECK(find_dangling_rows(table));
  }
  if (is_full())
    found_.push_back(
        {.kind = "more", .detail = "The list ends here. Correct some rows, or select one kind."});
  return {};
}

Result<void> ConflictSearch::add_rows(const Definition& table, std::string_view condition,
                                      Conflict conflict) {
  if (!wants(conflict.kind) || is_full()) return {};
  conflict.table = table.name();
  const auto key = key_in(table);
  const std::string select =
      fmt::format("SELECT {} FROM {} WHERE {} AND {}", table.key_list(),
                  sql::quote_name(table.name()), key ? table.key_condition() : "1", condition);
  auto found = run_with(connection_, select, key.value_or(Cells()), [&](sqlite3_stmt* row) {
    conflict.key = cells_of(row);
    bytes_ += sizeof conflict + conflict.detail.size();
    for (const Bytes& cell : conflict.key) bytes_ += sizeof(Bytes) + cell.size();
    found_.push_back(conflict);
    return !is_full();
  });
  if (found || found.error().code != Code::invalid_params) return found;
  conflict.key.clear();
  conflict.detail += " cannot be evaluated. " + found.error().message;
  found_.push_back(std::move(conflict));
  return {};
}

Result<void> ConflictSearch::find_failed_checks(const Definition& table) {
  const auto& [name, columns, constraints, options] = table.text;
  for (size_t part = 0; part < columns.size() + constraints.size(); ++part) {
    const bool is_column = part < columns.size();
    const auto terms = terms_of(is_column ? columns[part] : constraints[part - columns.size()]);
    for (size_t i = 0; i + 1 < terms.size(); ++i) {
      if (!terms[i].is({"check"})) continue;
      const bool is_relaxed = i > 0 && name_of(terms[i - 1]).starts_with(kRelaxedName);
      PTWOP_CHECK(add_rows(
          table, fmt::format("NOT {}", terms[i + 1].source),
          {.kind = is_relaxed ? "not_null" : "check",
           .column = is_column ? name_of(terms.front()) : "",
           .detail = is_relaxed ? "NOT NULL" : std::string(text_of(Terms(terms).subspan(i, 2)))}));
    }
  }
  return {};
}

// PRAGMA foreign_key_check names rows only by rowid, which not every table has.
Result<void> ConflictSearch::find_dangling_rows(const Definition& table) {
  struct ForeignKey {
    std::string parent, columns, has_values, matches;
    bool has_parent = true;
  };
  constexpr const char* kKeyColumns =
      "SELECT f.id, f.\"table\", f.\"from\", p.name FROM pragma_foreign_key_list(?) f"
      " LEFT JOIN sqlite_schema t ON t.type = 'table' AND t.name = f.\"table\" COLLATE NOCASE"
      " LEFT JOIN pragma_table_info(t.name) p"
      " ON iif(f.\"to\" IS NULL, p.pk = f.seq + 1, p.name = f.\"to\" COLLATE NOCASE)";
  PTWOP_TRY(const auto rows, read_rows(connection_, kKeyColumns, table.name()));
  std::map<int, ForeignKey> keys;
  for (const TextRow& row : rows) {
    const std::string &from = row[2], &to = row[3];
    ForeignKey& key = keys[parse_integer<int>(row[0]).value_or(0)];
    const std::string child = sql::quote_name(table.name()) + '.' + sql::quote_name(from);
    key.parent = row[1];
    key.columns += (key.columns.empty() ? "" : ", ") + from;
    key.has_values += fmt::format(" AND {} IS NOT NULL", child);
    key.matches += fmt::format(" AND ptwop_parent.{} = +{}", sql::quote_name(to), child);
    key.has_parent &= !to.empty();
  }
  for (const auto& [id, key] : keys) {
    const std::string lacks_parent =
        fmt::format("NOT EXISTS (SELECT 1 FROM {} ptwop_parent WHERE 1{})",
                    sql::quote_name(key.parent), key.matches);
    PTWOP_CHECK(add_rows(
        table, (key.has_parent ? lacks_parent : "1") + key.has_values,
        {.kind = "foreign_key", .column = key.columns, .detail = "REFERENCES " + key.parent}));
  }
  return {};
}

}  // namespace ptwop::tables
