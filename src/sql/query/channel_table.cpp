#include "sql/query/channel_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <span>
#include <tuple>
#include <utility>

#include "access/identity.h"
#include "ipld/dag_json.h"
#include "sql/query/channel_scan.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/virtual_table.h"

namespace ptwop::query {
namespace {

/// Column numbers. The paths follow from kFirstPath on, and then a log's `log_order`.
enum ChannelColumn { kKey, kValue, kWriter, kTime, kFirstPath };

struct ChannelColumns {
  const types::Type* type = nullptr;
  std::vector<std::string> paths;
  int indexed = 0;  ///< The number of leading `paths` that have an index.
  bool indexes_have_nulls = false;

  const std::string& path(int column) const {
    return paths[static_cast<size_t>(column - kFirstPath)];
  }
  bool is_log() const { return type->has(types::Feature::sequence); }
  /// The column whose order is exactly that of the store's keys.
  int order_column() const { return is_log() ? kFirstPath + static_cast<int>(paths.size()) : kKey; }
  /// Returns the name of a column that lookups can use.
  std::string name(int column) const {
    if (column == kKey) return std::string(type->place_word());
    if (column == kTime) return "time_ms";
    return column == order_column() ? "log_order" : path(column);
  }
};

struct Lookup {
  int column = kKey;  ///< kKey, or the path whose index is read.
  /// Each holds one equality, or any number of bounds. A log's key includes its time.
  std::vector<Condition> on_key, on_path;
  /// The order that SQLite relies on. Rows with equal values follow their keys.
  enum class Order : uint8_t { none, key, path } order = Order::none;
  bool backwards = false;
  bool without_nulls = false;  ///< The query has `path IS NOT NULL`.
};

bool has_equality(const std::vector<Condition>& conditions) {
  return !conditions.empty() && conditions[0].is_equality();
}

/// The conditions that select a lookup's entries in the state or in its index.
const std::vector<Condition>& leading(const Lookup& lookup) {
  return lookup.column == kKey ? lookup.on_key : lookup.on_path;
}

/// Returns the first equality on one of the `wanted` columns, or else all their bounds.
std::vector<Condition> conditions_on(const std::vector<int>& wanted, const ChannelColumns& columns,
                                     const SqlText& query, sqlite3_index_info* info) {
  std::vector<Condition> bounds;
  for (const int column : wanted)
    for (int i = 0; i < info->nConstraint; ++i) {
      if (info->aConstraint[i].iColumn != column) continue;
      auto condition = Condition::offered(info, i, columns.name(column), query);
      if (!condition || condition->collation != "binary") continue;
      if (condition->is_equality()) return {std::move(*condition)};
      // A log's ids do not sort like its keys.
      if (column != kKey || !columns.is_log()) bounds.push_back(std::move(*condition));
    }
  return bounds;
}

/// Returns the order of the lookup that satisfies the whole ORDER BY, if there is one.
Lookup::Order order_for(const Lookup& lookup, const ChannelColumns& columns,
                        const sqlite3_index_info& info) {
  using enum Lookup::Order;
  if (info.nOrderBy == 0) return none;
  int matched = 0;
  const auto take = [&](int column) {
    const bool matches = matched < info.nOrderBy && info.aOrderBy[matched].iColumn == column &&
                         info.aOrderBy[matched].desc == info.aOrderBy[0].desc;
    matched += matches;
    return matches;
  };
  const bool by_path = lookup.column != kKey && take(lookup.column);
  if (by_path && lookup.on_path.empty() && !columns.indexes_have_nulls) return none;
  // The index entries of a single value are in the order of their keys.
  const bool one_value = has_equality(lookup.on_path) && !lookup.on_path[0].is_list;
  if (lookup.column != kKey && !by_path && !(one_value && columns.is_log())) return none;
  if (columns.is_log()) take(kTime);
  // No two rows are equal in the order column, so later terms have no effect.
  if (!take(columns.order_column()) && matched < info.nOrderBy) return none;
  return by_path ? path : key;
}

void report_lookup(const Lookup& lookup, const ChannelColumns& columns, sqlite3_index_info* info) {
  int argument = 0;
  for (const Condition& condition : lookup.on_key) condition.request(info, ++argument);
  for (const Condition& condition : lookup.on_path) condition.request(info, ++argument);
  info->orderByConsumed = lookup.order != Lookup::Order::none;
  const std::vector<Condition>& conditions = leading(lookup);
  const bool bounded = !conditions.empty(), equal = has_equality(conditions);
  const int column = bounded ? conditions[0].column : lookup.column;
  const int each = column == kKey || column == columns.order_column() ? 1 : 20;  // rows per value
  const int values = equal && conditions[0].is_list ? 25 : 1;  // as SQLite guesses
  info->estimatedRows = equal ? each * values : bounded ? 10'000 : 1'000'000;
  info->estimatedCost = static_cast<double>(info->estimatedRows);
  const char* const extent = equal ? "=" : bounded ? " in a range" : ": all";
  info->idxStr = sqlite3_mprintf("%s%s", columns.name(column).c_str(), extent);
  info->needToFreeIdxStr = 1;
}

using AddRanges = std::function<void(KeyRanges&, const Condition&, sqlite3_value*)>;

/// Returns the parts of `all` that may satisfy every condition.
Result<KeyRanges> narrowed(KeyRange all, const std::vector<Condition>& conditions,
                           sqlite3_value** operands, const AddRanges& add) {
  KeyRanges ranges{std::move(all)};
  for (const Condition& condition : conditions) {
    KeyRanges matching;
    const int code = condition.each_value(
        *operands++, [&](sqlite3_value* value) { add(matching, condition, value); });
    if (code != SQLITE_OK) return sql::sqlite_error(nullptr, code);
    ranges = intersection(ranges, std::move(matching));
  }
  return ranges;
}

/// For xBestIndex: chooses how the table finds its rows, in the order of the keys or through one
/// index. Fills in the outputs of `info` except idxNum.
Lookup choose_lookup(const ChannelColumns& columns, const QueryContext& context,
                     sqlite3_index_info* info) {
  const SqlText& query = context.text;
  const bool groups = sqlite3_vtab_distinct(info) != 0;  // GROUP BY or DISTINCT
  std::vector<int> in_key{kKey};
  if (columns.is_log()) in_key = {kKey, columns.order_column(), kTime};
  const std::vector<Condition> on_key = conditions_on(in_key, columns, query, info);
  const auto merit = [](const Lookup& one) {
    return std::tuple(has_equality(leading(one)), !leading(one).empty(),
                      one.order != Lookup::Order::none);
  };
  Lookup best{.on_key = on_key};
  best.order = order_for(best, columns, *info);
  for (int i = 0; i < columns.indexed && !has_equality(on_key); ++i) {
    Lookup other{.column = kFirstPath + i};
    other.on_path = conditions_on({other.column}, columns, query, info);
    if (has_equality(other.on_path)) other.on_key = on_key;
    other.order = order_for(other, columns, *info);
    if (other.order == Lookup::Order::path && (groups || !context.may_end_early))
      other.order = Lookup::Order::none;
    if (merit(other) > merit(best)) best = std::move(other);
  }
  best.backwards = best.order != Lookup::Order::none && info->aOrderBy[0].desc;
  best.without_nulls = std::ranges::any_of(
      std::span(info->aConstraint, static_cast<size_t>(info->nConstraint)), [&](const auto& one) {
        return one.usable && one.iColumn == best.column &&
               one.op == SQLITE_INDEX_CONSTRAINT_ISNOTNULL;
      });
  report_lookup(best, columns, info);
  return best;
}

/// For xFilter: returns the scan that finds the rows for these operands.
Result<ScanPlan> plan_scan(const ChannelColumns& columns, const Lookup& lookup,
                           sqlite3_value** operands, const types::StateReader& state) {
  const auto add_keys = [&](KeyRanges& to, const Condition& condition, sqlite3_value* value) {
    if (condition.column == kKey) return add_key_ranges(to, *columns.type, condition, value);
    to.push_back(condition.column == kTime ? time_range(condition, value)
                                           : log_order_range(condition, value));
  };
  ScanPlan by_key{.backwards = lookup.backwards};
  PTWOP_TRY(by_key.ranges, narrowed({}, lookup.on_key, operands, add_keys));
  if (lookup.column == kKey) return by_key;

  operands += lookup.on_key.size();
  const std::string& path = columns.path(lookup.column);
  // A number may also equal texts, and the entries of several values are not in key order.
  if (lookup.order == Lookup::Order::key && lookup.on_path[0].may_match_numeric_text(*operands)) {
    PTWOP_TRY(const auto texts,
              types::scan_keys(state, types::Space::index, numeric_text_range(path), 1));
    if (!texts.empty()) return by_key;
  }
  const auto add_entries = [&](KeyRanges& to, const Condition& condition, sqlite3_value* value) {
    add_index_ranges(to, path, condition, value, by_key.ranges);
  };
  PTWOP_TRY(KeyRanges ranges, narrowed(index_range(path, !lookup.without_nulls), lookup.on_path,
                                       operands, add_entries));
  return ScanPlan{path, std::move(ranges), lookup.backwards, lookup.order == Lookup::Order::path,
                  std::move(by_key.ranges)};
}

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
    lookups.push_back(choose_lookup(*this, context, info));
    return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
  }
};

struct Cursor : sqlite3_vtab_cursor {
  std::optional<ChannelScan> scan;
  std::vector<ScannedRow> rows;  ///< Empty at the end of the scan.
  size_t at = 0;
  /// The last writer that was shown. Encoding one takes longer than reading a row.
  std::optional<list::PublicKey> last_writer;
  std::string last_did;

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

  int column(sqlite3_context* to, int which) {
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
      if (std::exchange(last_writer, shown.writer) != shown.writer)
        last_did = access::did_from(*shown.writer);
      sql::Value::of_text(last_did).set_result(to);
    } else if (which == kTime && shown.writer) {
      sqlite3_result_int64(to, static_cast<sqlite3_int64>(shown.time_ms));
    } else if (which >= kFirstPath) {
      const auto cell = types::doc_cell(shown.value, table().path(which));
      if (!cell) return SQLITE_ERROR;
      QueryContext& context = table().context;
      context.has_read_paths = true;
      if (!std::holds_alternative<std::monostate>(*cell))
        context.note_value(table().path(which), *cell);
      sql::Value::of(*cell).set_result(to);
    }
    return SQLITE_OK;
  }

  /// A hash of the key. SQLite uses it to drop rows that several branches of an OR find.
  int64_t rowid() const { return static_cast<int64_t>(read_be64(ipld::sha256(place()))); }
};

}  // namespace

void QueryContext::note_value(const std::string& path, const types::Cell& cell) {
  if (unseen_paths.empty() && lacking_numbers.empty()) return;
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
