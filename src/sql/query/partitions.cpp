#include "sql/query/partitions.h"

#include <algorithm>

#include "base/json.h"
#include "sql/databases/databases.h"
#include "sql/query/partition_table.h"
#include "sql/query/view_columns.h"
#include "sql/sqlite/statement.h"

namespace ptwop::query {
namespace {

/// Limits on `differs`: partitions listed per entry, and definitions listed per table.
constexpr size_t kPartitionsNamed = 10, kKindsNamed = 20;
/// Table descriptions are requested for this many partitions at a time.
constexpr size_t kRequestsInFlight = 16;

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
  w.key("partitions").array();
  for (size_t i = 0; i < std::min(partitions.size(), kPartitionsNamed); ++i)
    w.string(partitions[i]);
  w.end_array().key("count").number(uint64_t{partitions.size()}).end_object();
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
    return std::unique_ptr<Rows>(
        std::make_unique<RemoteRows>(remote_, partition, std::move(sql), columns));
  PTWOP_TRY(auto connection, open(partition));
  PTWOP_TRY(auto statement, connection->prepare_query(sql, bounds_));
  return std::unique_ptr<Rows>(
      std::make_unique<LocalRows>(std::move(connection), std::move(statement)));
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
    derived_ = std::move(*view);
    names_ = {"main"};
    return {};
  }
  PTWOP_TRY(names_, sqldb::local_partitions(*context_.store, channel_->number));
  if (!context_.forwarding) return {};
  PTWOP_TRY(const std::vector<std::string> others,
            sqldb::remote_partitions(*context_.store, channel_->number));
  remote_names_.insert(others.begin(), others.end());
  names_.insert(names_.end(), others.begin(), others.end());
  std::ranges::sort(names_);
  return {};
}

Result<void> Partitions::each_kind(const std::string& table, const UseKind& use) {
  PTWOP_CHECK(find_all());
  const Bytes request =
      ipld::CborWriter().array(3).text("table").text(table).boolean(context_.stale).take();
  std::map<std::string, sqldb::Forwarding::PendingResponse> pending;
  ViewColumns view(table);
  for (size_t i = 0, next = 0; i < names_.size(); ++i) {
    if (context_.late()) return sql::sqlite_error(nullptr, SQLITE_INTERRUPT);
    for (; next < std::min(names_.size(), i + kRequestsInFlight); ++next)
      if (!is_local(names_[next])) pending[names_[next]] = remote_.send(names_[next], request);
    const std::string& name = names_[i];
    const auto prepare = [&](std::string sql, size_t columns) {
      return rows(name, std::move(sql), columns);
    };
    if (is_local(name)) {
      PTWOP_TRY(const auto its, open(name));
      PTWOP_TRY(auto kind, sqldb::kind_of(*its, bounds_, table));
      if (kind) PTWOP_CHECK(view.complete(*kind, prepare));
      use(name, kind, {});
      continue;
    }
    PTWOP_TRY(const auto response, remote_.wait(pending.extract(name).mapped()));
    if (!response && !context_.stale) return partition_unreachable(name);
    if (!response) {
      omitted_.insert(name);
      continue;
    }
    std::set<std::string> indexed;
    ipld::CborReader in(response->bytes);
    auto kind = sqldb::read_kind(in, indexed);
    if (!in.ok() || !in.at_end()) return sqldb::malformed_response();
    if (kind && indexed.empty()) PTWOP_CHECK(view.complete(*kind, prepare));  // views have no index
    use(name, kind, indexed);
  }
  return {};
}

Result<bool> Partitions::add_table(sqlite3* connection, const std::string& name,
                                   const std::string& table) {
  auto aux = std::make_unique<PartitionedTable>();
  aux->partitions = this;
  aux->table = table;
  std::vector<std::vector<std::string>> of_kind;
  std::vector<std::set<std::string>> indexed;
  std::vector<std::string> without;
  PTWOP_CHECK(each_kind(
      table, [&](const std::string& partition, const std::optional<sqldb::TableKind>& kind,
                 const std::set<std::string>& columns) {
        if (!kind) return without.push_back(partition);
        const auto known = std::ranges::find(aux->kinds, *kind);
        const size_t number = static_cast<size_t>(known - aux->kinds.begin());
        if (known == aux->kinds.end()) {
          aux->kinds.push_back(*kind);
          of_kind.emplace_back();
          indexed.emplace_back();
        }
        of_kind[number].push_back(partition);
        indexed[number].insert(columns.begin(), columns.end());
        aux->sources.emplace_back(partition, number);
      }));
  if (aux->kinds.empty()) return false;

  const auto most = std::ranges::max_element(of_kind, {}, &std::vector<std::string>::size);
  const size_t usual = static_cast<size_t>(most - of_kind.begin());
  sqldb::TableKind whole = aux->kinds[usual];
  for (size_t i = 0; i < aux->kinds.size(); ++i) {
    if (i == usual) continue;
    for (const sqldb::TableKind::Column& column : aux->kinds[i].columns)
      if (!whole.has(column.name)) whole.columns.push_back(column);
    if (i < kKindsNamed) append_difference(differences_, table, &aux->kinds[i], of_kind[i]);
  }
  if (!without.empty()) append_difference(differences_, table, nullptr, without);
  aux->columns = std::move(whole.columns);
  const auto first =
      std::ranges::find_if(*most, [this](const std::string& its) { return is_local(its); });
  if (first == most->end()) {
    aux->indexed_columns = std::move(indexed[usual]);
  } else {
    PTWOP_TRY(const auto its, open(*first));
    PTWOP_TRY(aux->indexed_columns, sqldb::indexed_columns(*its, bounds_, table));
  }
  query::add_table(connection, name, std::move(aux));
  return true;
}

}  // namespace ptwop::query
