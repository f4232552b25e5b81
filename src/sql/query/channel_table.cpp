#include "sql/query/channel_table.h"

#include <fmt/format.h>

#include <deque>
#include <vector>

#include "access/identity.h"
#include "ipld/dag_json.h"
#include "sql/query/lookup.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/virtual_table.h"
#include "types/doc_index.h"

namespace ptwop::query {
namespace {

struct Table : sqlite3_vtab, ChannelColumns {
  Table(engine::ChannelRef its, QueryContext& query, std::vector<UnindexedPath> more)
      : sqlite3_vtab{}, channel(std::move(its)), context(query), unindexed(std::move(more)) {}

  const engine::ChannelRef channel;
  QueryContext& context;
  const std::vector<UnindexedPath> unindexed;
  uint32_t state_number = 0;  ///< ChannelView::state in the store snapshot of the query.
  std::deque<Lookup> lookups;

  Result<void> read_layout() {
    const uint32_t number = channel->number;
    type = channel->type.load();
    PTWOP_CHECK(engine::check_joined(*context.store, number));
    PTWOP_TRY(const auto moved, engine::partition_number(*context.store, number, ""));
    state_number = moved.value_or(number);
    const engine::StateView state(*context.store, number);
    PTWOP_TRY(paths, types::doc_indexed(state));
    indexed = static_cast<int>(paths.size());
    PTWOP_TRY(indexes_have_nulls, types::doc_indexes_have_nulls(state));
    return {};
  }

  int declare(sqlite3* connection) {
    if (const auto read = read_layout(); !read) return context.fail_with(read.error());
    std::string columns = columns_of(*type, paths);
    for (const auto& [pointer, hidden] : unindexed) {
      // HIDDEN without a type would give the column numeric affinity.
      columns += fmt::format(", {} BLOB{}", sql::quote_name(pointer), hidden ? " HIDDEN" : "");
      paths.push_back(pointer);
    }
    if (is_log()) columns += ", log_order TEXT HIDDEN";
    return sqlite3_declare_vtab(connection, fmt::format("CREATE TABLE x({})", columns).c_str());
  }

  int best_index(sqlite3_index_info* info) {
    info->idxNum = static_cast<int>(lookups.size());
    lookups.push_back(choose_lookup(*this, context.text, info));
    return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
  }
};

struct Cursor : sqlite3_vtab_cursor {
  std::optional<ChannelScan> scan;
  std::vector<ScannedRow> rows;  ///< Empty at the end of the scan.
  size_t at = 0;

  const Table& table() const { return *static_cast<const Table*>(pVtab); }
  std::string place() const { return table().type->place_name(rows[at].key); }
  int fail_with(const Error& error) const {
    return table().context.late() ? SQLITE_INTERRUPT : table().context.fail_with(error);
  }
  int read_batch() {
    rows.clear();
    at = 0;
    auto batch = scan->next_batch();
    if (!batch) return fail_with(batch.error());
    rows = std::move(*batch);
    return SQLITE_OK;
  }

  int filter(size_t lookup, sqlite3_value** operands) {
    const Table& its = table();
    auto plan = plan_scan(its, its.lookups[lookup], operands,
                          engine::StateView(*its.context.store, its.state_number));
    if (!plan) return fail_with(plan.error());
    scan.emplace(its.context, *its.channel, its.state_number, std::move(*plan));
    return read_batch();
  }
  int next() { return ++at < rows.size() ? SQLITE_OK : read_batch(); }
  bool at_end() const { return at >= rows.size(); }

  int column(sqlite3_context* to, int which) const {
    const auto& [key, shown] = rows[at];
    if (which == kKey) {
      sql::Value::of_text(place()).set_result(to);
    } else if (which == table().order_column()) {
      sql::Value::of_text(log_order_of(key)).set_result(to);
    } else if (which == kValue && table().type->is_sum()) {
      sqlite3_result_int64(to, ipld::CborReader(shown.value).integer());
    } else if (which == kValue) {
      std::string json;
      if (!ipld::append_json_from_cbor(json, shown.value)) return SQLITE_ERROR;
      sql::Value::of_text(json).set_result(to);
    } else if (which == kWriter && shown.writer) {
      sql::Value::of_text(access::did_from(*shown.writer)).set_result(to);
    } else if (which == kTime && shown.writer) {
      sqlite3_result_int64(to, static_cast<sqlite3_int64>(shown.time_ms));
    } else if (which >= kFirstPath) {
      const auto cell = types::doc_cell(shown.value, table().path(which));
      if (!cell) return SQLITE_ERROR;
      QueryContext& context = table().context;
      context.has_read_paths = true;
      if (*cell != types::Cell()) context.note_value(table().path(which), *cell);
      sql::Value::of(*cell).set_result(to);
    }
    return SQLITE_OK;
  }

  /// A hash of the key. SQLite uses it to drop rows that several branches of an OR find.
  int64_t rowid() const { return static_cast<int64_t>(read_be64(ipld::sha256(place()))); }
};

}  // namespace

void QueryContext::note_value(const std::string& path, const types::Cell& cell) {
  unseen_paths.erase(path);
  if (!std::holds_alternative<std::string>(cell)) lacking_numbers.erase(path);
  if (const auto found = lacking_numbers.find(path); found != lacking_numbers.end())
    found->second = true;
}

std::string columns_of(const types::Type& type, const std::vector<std::string>& indexed) {
  std::string columns = fmt::format("{} TEXT, value {}", type.place_word(),
                                    type.is_sum() ? "INT" : "TEXT, writer TEXT, time_ms INT");
  for (const std::string& path : indexed) columns += ", " + sql::quote_name(path);
  return columns;
}

void add_table(sqlite3* connection, const std::string& name, const engine::ChannelRef& channel,
               QueryContext& context, std::vector<UnindexedPath> paths) {
  sql::add_virtual_table<Cursor>(connection, name, Table(channel, context, std::move(paths)));
}

}  // namespace ptwop::query
