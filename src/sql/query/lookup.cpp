#include "sql/query/lookup.h"

#include <algorithm>
#include <span>
#include <tuple>

#include "sql/sqlite/statement.h"

namespace ptwop::query {
namespace {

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

}  // namespace

std::string ChannelColumns::name(int column) const {
  if (column == kKey) return std::string(type->place_word());
  if (column == kTime) return "time_ms";
  return column == order_column() ? "log_order" : path(column);
}

Lookup choose_lookup(const ChannelColumns& columns, const SqlText& query,
                     sqlite3_index_info* info) {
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
  return ScanPlan{path, std::move(ranges), lookup.backwards, lookup.order == Lookup::Order::path};
}

}  // namespace ptwop::query
