#include "query/partitions.h"

#include <algorithm>

#include "base/json.h"
#include "query/partition_table.h"
#include "query/view_columns.h"
#include "sql/statement.h"
#include "sqldb/pages.h"

namespace ptwop::query {
namespace {

/// Of those that have a table of another kind.
constexpr size_t kPartitionsNamed = 10, kKindsNamed = 20;
/// So many daemons are asked at a time.
constexpr size_t kAskedAtOnce = 16;

/// `columns`: null where there is no such table.
void append_difference(std::string& out, const std::string& table, const sqldb::Kind* kind,
                       const std::vector<std::string>& partitions) {
  if (!out.empty()) out += ',';
  json::Writer w(out);
  w.object().key("table").string(table).key("columns");
  if (kind) {
    w.array();
    for (const sqldb::Kind::Column& column : kind->columns) w.string(column.name);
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
  PTWOP_TRY(auto pages, sqldb::stored_pages(moment_.store, channel_->number, partition));
  auto made = std::make_shared<sql::Connection>(moment_.clock, false, true);
  PTWOP_CHECK(made->begin(std::move(pages), false));
  its = made;
  return made;
}

Result<std::unique_ptr<Rows>> Partitions::rows(const std::string& partition, std::string sql,
                                               size_t columns) {
  if (!is_here(partition))
    return std::unique_ptr<Rows>(
        std::make_unique<RowsElsewhere>(far_, partition, std::move(sql), columns));
  PTWOP_TRY(auto connection, open(partition));
  PTWOP_TRY(auto statement, connection->question(sql, bounds_));
  return std::unique_ptr<Rows>(
      std::make_unique<RowsHere>(std::move(connection), std::move(statement)));
}

Result<void> Partitions::find_all() {
  if (!names_.empty()) return {};
  PTWOP_TRY(names_, sqldb::partitions_in(*moment_.store, channel_->number));
  if (!moment_.elsewhere) return {};
  PTWOP_TRY(const std::vector<std::string> others,
            sqldb::partitions_elsewhere(*moment_.store, channel_->number));
  elsewhere_.insert(others.begin(), others.end());
  names_.insert(names_.end(), others.begin(), others.end());
  std::ranges::sort(names_);
  return {};
}

Result<void> Partitions::each_kind(const std::string& table, const UseKind& use) {
  PTWOP_CHECK(find_all());
  const Bytes question =
      ipld::CborWriter().array(3).text("table").text(table).boolean(moment_.stale).take();
  std::map<std::string, sqldb::Elsewhere::Waiting> asked;
  ViewColumns view(table);
  for (size_t i = 0, next = 0; i < names_.size(); ++i) {
    if (moment_.late()) return sql::said(nullptr, SQLITE_INTERRUPT);
    for (; next < std::min(names_.size(), i + kAskedAtOnce); ++next)
      if (!is_here(names_[next])) asked[names_[next]] = far_.ask(names_[next], question);
    const std::string& name = names_[i];
    const auto prepare = [&](std::string sql, size_t columns) {
      return rows(name, std::move(sql), columns);
    };
    if (is_here(name)) {
      PTWOP_TRY(const auto its, open(name));
      PTWOP_TRY(auto kind, sqldb::kind_of(*its, bounds_, table));
      if (kind) PTWOP_CHECK(view.complete(*kind, prepare));
      use(name, kind, {});
      continue;
    }
    PTWOP_TRY(const auto answer, far_.wait(asked.extract(name).mapped()));
    if (!answer && !moment_.stale) return nobody_has(name);
    if (!answer) continue;  // what can be seen now will do
    std::set<std::string> found_by;
    ipld::CborReader in(answer->bytes);
    auto kind = sqldb::read_kind(in, found_by);
    if (!in.ok() || !in.at_end()) return sqldb::no_sense();
    if (kind && found_by.empty())
      PTWOP_CHECK(view.complete(*kind, prepare));  // views have no index
    use(name, kind, found_by);
  }
  return {};
}

Result<bool> Partitions::add_table(sqlite3* connection, const std::string& name,
                                   const std::string& table) {
  auto aux = std::make_unique<TableInAll>();
  aux->partitions = this;
  aux->table = table;
  std::vector<std::vector<std::string>> of_kind;
  std::vector<std::set<std::string>> found_by;
  std::vector<std::string> without;
  PTWOP_CHECK(
      each_kind(table, [&](const std::string& partition, const std::optional<sqldb::Kind>& kind,
                           const std::set<std::string>& columns) {
        if (!kind) return without.push_back(partition);
        const auto known = std::ranges::find(aux->kinds, *kind);
        const size_t number = static_cast<size_t>(known - aux->kinds.begin());
        if (known == aux->kinds.end()) {
          aux->kinds.push_back(*kind);
          of_kind.emplace_back();
          found_by.emplace_back();
        }
        of_kind[number].push_back(partition);
        found_by[number].insert(columns.begin(), columns.end());
        aux->places.emplace_back(partition, number);
      }));
  if (aux->kinds.empty()) return false;

  const auto most = std::ranges::max_element(of_kind, {}, &std::vector<std::string>::size);
  const size_t usual = static_cast<size_t>(most - of_kind.begin());
  aux->columns = aux->kinds[usual].columns;
  sqldb::Kind whole = aux->kinds[usual];
  for (size_t i = 0; i < aux->kinds.size(); ++i) {
    if (i == usual) continue;
    for (const sqldb::Kind::Column& column : aux->kinds[i].columns)
      if (!whole.has(column.name)) whole.columns.push_back(column);
    if (i < kKindsNamed) append_difference(differences_, table, &aux->kinds[i], of_kind[i]);
  }
  if (!without.empty()) append_difference(differences_, table, nullptr, without);
  aux->columns = std::move(whole.columns);
  const auto first =
      std::ranges::find_if(*most, [this](const std::string& its) { return is_here(its); });
  if (first == most->end()) {
    aux->looked_up = std::move(found_by[usual]);
  } else {
    PTWOP_TRY(const auto its, open(*first));
    PTWOP_TRY(aux->looked_up, sqldb::looked_up(*its, bounds_, table));
  }
  query::add_table(connection, name, std::move(aux));
  return true;
}

}  // namespace ptwop::query
