#include "sql/query/partitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/json.h"
#include "ipld/cid.h"
#include "sql/databases/databases.h"
#include "sql/remote/served_rows.h"
#include "sql/sqlite/statement.h"

namespace ptwop::query {
namespace {

/// Limits on `differs`: partitions listed per entry, and definitions listed per table.
constexpr size_t kPartitionsNamed = 10, kKindsNamed = 20;
/// Table descriptions are requested for this many partitions at a time.
constexpr size_t kRequestsInFlight = 16;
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

/// Returns a hash of the partition's table and view definitions, or nothing if `name` is not a
/// view.
Result<Bytes> schema_if_view(Partitions& all, const std::string& partition,
                             const std::string& name) {
  std::string query = fmt::format(
      "SELECT sql FROM sqlite_schema WHERE type IN ('table', 'view') AND "
      "EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'view' AND hex(lower(name)) = upper('{}'))",
      hex(lower(name)));
  PTWOP_TRY(const auto rows, all.rows(partition, std::move(query), 1));
  PTWOP_CHECK(rows->begin({}));
  for (Bytes schema;;) {
    PTWOP_TRY(const bool more, rows->next());
    if (!more) return schema;
    schema = Bytes(ipld::sha256(schema.append(rows->value(0).bytes)));
  }
}

/// Sets the affinity and collation of a view's columns. SQLite has no interface that reports them,
/// so they are found by comparisons that read no row of the view. These are plain queries, which
/// any daemon that serves the partition can run.
Result<void> probe_view(Partitions& all, const std::string& partition, const std::string& view,
                        std::span<sqldb::TableKind::Column> columns) {
  std::string query;
  for (const sqldb::TableKind::Column& column : columns) {
    query += query.empty() ? "SELECT " : ", ";
    query +=
        fmt::format(kColumnProbe, fmt::format("SELECT t.{} FROM {} AS t WHERE 0",
                                              sql::quote_name(column.name), sql::quote_name(view)));
  }
  PTWOP_TRY(const auto rows, all.rows(partition, std::move(query), 2 * columns.size()));
  PTWOP_CHECK(rows->begin({}));
  PTWOP_TRY(const bool found, rows->next());
  if (!found) return sqldb::malformed_response();
  for (int next = 0; sqldb::TableKind::Column & column : columns) {
    const std::string_view affinity = rows->value(next++).bytes;
    if (affinity != "NUM" || column.affinity != "INT")
      column.affinity = affinity;  // INT and NUM compare alike
    column.collation = rows->value(next++).bytes;
    if (!column.is_valid()) return sqldb::malformed_response();
  }
  return {};
}

/// Completes `kind` if `name` is a view in the partition. `by_schema` holds earlier results, so
/// that partitions with the same schema are probed once.
Result<void> complete_view(Partitions& all, const std::string& partition, const std::string& name,
                           sqldb::TableKind& kind, std::map<Bytes, sqldb::TableKind>& by_schema) {
  PTWOP_TRY(const Bytes schema, schema_if_view(all, partition, name));
  if (schema.empty()) return {};
  if (!by_schema.contains(schema)) {
    kind.row.clear();  // some builds of SQLite accept a view's rowid, and return NULL
    for (std::span rest(kind.columns); !rest.empty();) {
      const size_t count = std::min(kColumnsProbedAtOnce, rest.size());
      PTWOP_CHECK(probe_view(all, partition, name, rest.first(count)));
      rest = rest.subspan(count);
    }
    by_schema[schema] = kind;
  }
  kind = by_schema[schema];
  return {};
}

/// Appends one entry of `differs`. `kind` is null for partitions that lack the table.
void append_difference(std::string& out, const std::string& table, const sqldb::TableKind* kind,
                       const std::vector<std::string>& partitions) {
  if (!out.empty()) out += ',';
  json::Writer w(out);
  w.object().key("table").string(table).key("columns");
  if (kind) {
    w.array();
    for (const sqldb::TableKind::Column& column : kind->columns) w.string(column.name);
    w.end_array();
  } else {
    w.null();
  }
  const auto named = std::span(partitions).first(std::min(partitions.size(), kPartitionsNamed));
  w.members("partitions", named, "count", partitions.size()).end_object();
}

}  // namespace

Result<std::shared_ptr<sql::Connection>> Partitions::open(const std::string& partition) {
  std::erase_if(open_, [](const auto& item) { return item.second.expired(); });
  std::weak_ptr<sql::Connection>& its = open_[partition];
  if (auto there = its.lock()) return there;
  std::shared_ptr<const sql::Pages> pages = derived_;
  if (!pages) {
    PTWOP_TRY(pages, sqldb::stored_pages(context_.store, channel_->number, partition));
  }
  auto made = std::make_shared<sql::Connection>(context_.clock, false, true);
  PTWOP_CHECK(made->begin(std::move(pages), false));
  its = made;
  return made;
}

Result<std::unique_ptr<Rows>> Partitions::rows(const std::string& partition, std::string sql,
                                               size_t columns) {
  if (!is_local(partition))
    return {std::make_unique<RemoteRows>(remote_, partition, std::move(sql), columns)};
  PTWOP_TRY(auto connection, open(partition));
  PTWOP_TRY(auto statement, connection->prepare_query(sql, bounds_));
  return {std::make_unique<LocalRows>(std::move(connection), std::move(statement))};
}

Result<void> Partitions::find_all() {
  if (!names_.empty()) return {};
  if (channel_->is_derived()) {
    if (!context_.databases) return {};
    const auto& note_waiting = context_.databases->ports().wait;
    note_waiting(true);
    auto view = context_.databases->current_view(channel_, context_.until_ms, context_.late);
    note_waiting(false);
    if (!view) return context_.late() ? sql::sqlite_error(nullptr, SQLITE_INTERRUPT) : view.error();
    if (!context_.allows_stale) {
      PTWOP_TRY(refused_, tables::ChangedTables::find(**view));
    }
    derived_ = std::move(*view);
    names_ = {"main"};
    return {};
  }
  PTWOP_TRY(names_, sqldb::local_partitions(*context_.store, channel_->number));
  if (!context_.forwarding) return {};
  PTWOP_TRY(const std::vector<std::string> others,
            sqldb::remote_partitions(*context_.store, channel_->number));
  remote_names_.insert(others.begin(), others.end());
  // A local copy that has received nothing would read as an empty partition.
  for (const std::string& name : names_) {
    PTWOP_TRY(const bool is_here, sqldb::has_arrived(*context_.store, *channel_, name));
    if (!is_here) remote_names_.insert(name);
  }
  names_.insert(names_.end(), others.begin(), others.end());
  std::ranges::sort(names_);
  return {};
}

Result<void> Partitions::each_kind(const std::string& table, const UseKind& use) {
  PTWOP_CHECK(find_all());
  const Bytes request =
      ipld::CborWriter().array(3).text("table").text(table).boolean(context_.stale).take();
  std::map<std::string, sqldb::Forwarding::PendingResponse> pending;
  std::map<Bytes, sqldb::TableKind> views;
  for (size_t i = 0, next = 0; i < names_.size(); ++i) {
    if (context_.late()) return sql::sqlite_error(nullptr, SQLITE_INTERRUPT);
    for (; next < std::min(names_.size(), i + kRequestsInFlight); ++next)
      if (!is_local(names_[next])) pending[names_[next]] = remote_.send(names_[next], request);
    const std::string& name = names_[i];
    if (is_local(name)) {
      PTWOP_TRY(const auto its, open(name));
      PTWOP_TRY(auto kind, sqldb::kind_of(*its, bounds_, table));
      if (kind) PTWOP_CHECK(complete_view(*this, name, table, *kind, views));
      use(name, kind, {});
      continue;
    }
    PTWOP_TRY(const auto response, remote_.wait(pending.extract(name).mapped()));
    if (!response && !context_.allows_stale) return partition_unreachable(name);
    if (!response) {
      omitted_.insert(name);
      continue;
    }
    std::set<std::string> indexed;
    ipld::CborReader in(response->bytes);
    auto kind = sqldb::read_kind(in, indexed);
    if (!in.ok() || !in.at_end()) return sqldb::malformed_response();
    if (kind && indexed.empty())  // views have no index
      PTWOP_CHECK(complete_view(*this, name, table, *kind, views));
    use(name, kind, indexed);
  }
  return {};
}

Result<bool> Partitions::add_table(sqlite3* connection, const std::string& name,
                                   const std::string& table) {
  PartitionedTable all{this, table};
  std::vector<std::vector<std::string>> of_kind;
  std::vector<std::set<std::string>> indexed;
  std::vector<std::string> without;
  const auto note = [&](const std::string& partition, const std::optional<sqldb::TableKind>& kind,
                        const std::set<std::string>& columns) {
    if (!kind) return without.push_back(partition);
    const auto known = std::ranges::find(all.kinds, *kind);
    const size_t number = static_cast<size_t>(known - all.kinds.begin());
    if (known == all.kinds.end()) {
      all.kinds.push_back(*kind);
      of_kind.emplace_back();
      indexed.emplace_back();
    }
    of_kind[number].push_back(partition);
    indexed[number].insert(columns.begin(), columns.end());
    all.sources.emplace_back(partition, number);
  };
  PTWOP_CHECK(each_kind(table, note));
  if (all.kinds.empty()) return false;
  if (derived_) {
    PTWOP_TRY(const auto its, open("main"));
    PTWOP_CHECK(refused_.check(*its, "SELECT * FROM " + sql::quote_name(table), bounds_));
  }

  const auto most = std::ranges::max_element(of_kind, {}, &std::vector<std::string>::size);
  const size_t usual = static_cast<size_t>(most - of_kind.begin());
  sqldb::TableKind whole = all.kinds[usual];
  for (size_t i = 0; i < all.kinds.size(); ++i) {
    if (i == usual) continue;
    for (const sqldb::TableKind::Column& column : all.kinds[i].columns)
      if (!whole.has(column.name)) whole.columns.push_back(column);
    if (i < kKindsNamed) append_difference(differences_, table, &all.kinds[i], of_kind[i]);
  }
  if (!without.empty()) append_difference(differences_, table, nullptr, without);
  all.columns = std::move(whole.columns);
  const auto first =
      std::ranges::find_if(*most, [this](const std::string& its) { return is_local(its); });
  if (first == most->end()) {
    all.indexed_columns = std::move(indexed[usual]);
  } else {
    PTWOP_TRY(const auto its, open(*first));
    PTWOP_TRY(all.indexed_columns, sqldb::indexed_columns(*its, bounds_, table));
  }
  query::add_table(connection, name, std::move(all));
  return true;
}

}  // namespace ptwop::query
