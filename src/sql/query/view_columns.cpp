#include "sql/query/view_columns.h"

#include <fmt/format.h>

#include <algorithm>

#include "ipld/cid.h"
#include "sql/sqlite/statement.h"

namespace ptwop::query {
namespace {

/// Each comparison opens a temporary table, which takes memory until the statement ends.
constexpr size_t kColumnsProbedAtOnce = 8;

/// `{0}` selects the column and no row. IN compares with the affinity of a compound's last SELECT,
/// and UNION removes duplicates with the collation of its first.
constexpr std::string_view kColumnProbe =
    "CASE WHEN '1.0' IN (SELECT 1 UNION ALL {0}) THEN "
    "iif(9007199254740992.0 IN (SELECT 9007199254740993 UNION ALL {0}), 'REAL', 'NUM') "
    "WHEN '1' IN (SELECT 1 UNION ALL {0}) THEN 'TEXT' "
    "WHEN CAST(1 AS TEXT) IN (SELECT 1 UNION ALL {0}) THEN '' ELSE 'BLOB' END, "
    "CASE (SELECT count(*) FROM ({0} UNION VALUES ('a'), ('A'), ('a '), ('a  '))) "
    "WHEN 2 THEN 'rtrim' WHEN 3 THEN 'nocase' ELSE 'binary' END";

}  // namespace

/// Returns a hash of the partition's table and view definitions, or nothing if `name_` is not a
/// view.
Result<Bytes> ViewColumns::schema_if_view(const Prepare& prepare) const {
  PTWOP_TRY(const auto rows,
            prepare(fmt::format("SELECT sql FROM sqlite_schema WHERE type IN ('table', 'view') AND "
                                "EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'view' AND "
                                "hex(lower(name)) = upper('{}'))",
                                hex(lower(name_))),
                    1));
  PTWOP_CHECK(rows->begin({}));
  for (Bytes schema;;) {
    PTWOP_TRY(const bool more, rows->next());
    if (!more) return schema;
    schema = Bytes(ipld::sha256(schema.append(rows->value(0).bytes)));
  }
}

Result<void> ViewColumns::probe(sqldb::TableKind& kind, size_t first,
                                const Prepare& prepare) const {
  const size_t count = std::min(kColumnsProbedAtOnce, kind.columns.size() - first);
  std::string query;
  for (size_t i = 0; i < count; ++i) {
    query += i == 0 ? "SELECT " : ", ";
    query += fmt::format(kColumnProbe, fmt::format("SELECT t.{} FROM {} AS t WHERE 0",
                                                   sql::quote_name(kind.columns[first + i].name),
                                                   sql::quote_name(name_)));
  }
  PTWOP_TRY(const auto rows, prepare(std::move(query), 2 * count));
  PTWOP_CHECK(rows->begin({}));
  PTWOP_TRY(const bool found, rows->next());
  if (!found) return sqldb::malformed_response();
  for (size_t i = 0; i < count; ++i) {
    sqldb::TableKind::Column& column = kind.columns[first + i];
    const std::string_view affinity = rows->value(static_cast<int>(2 * i)).bytes;
    if (affinity != "NUM" || column.affinity != "INT")
      column.affinity = affinity;  // INT and NUM compare alike
    column.collation = rows->value(static_cast<int>(2 * i + 1)).bytes;
    if (!column.is_valid()) return sqldb::malformed_response();
  }
  return {};
}

Result<void> ViewColumns::complete(sqldb::TableKind& kind, const Prepare& prepare) {
  PTWOP_TRY(const Bytes schema, schema_if_view(prepare));
  if (schema.empty()) return {};
  if (const auto known = by_schema_.find(schema); known != by_schema_.end()) {
    kind = known->second;
    return {};
  }
  kind.row.clear();  // some builds of SQLite accept a view's rowid, and return NULL
  for (size_t first = 0; first < kind.columns.size(); first += kColumnsProbedAtOnce)
    PTWOP_CHECK(probe(kind, first, prepare));
  by_schema_[schema] = kind;
  return {};
}

}  // namespace ptwop::query
