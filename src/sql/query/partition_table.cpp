// A SQLite virtual table that combines one table from all partitions of a `sql` channel. It passes
// the query's conditions on to each partition.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>

#include "ipld/cid.h"
#include "sql/query/condition.h"
#include "sql/query/partitions.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/virtual_table.h"

namespace ptwop::query {
namespace {

constexpr int kAddedColumns = 1;  ///< Columns added before the table's own: only `partition`.
/// Remote partitions among this many next ones are queried in parallel.
constexpr size_t kPrefetchPartitions = 8;
/// The largest IN list that is passed on to a partition. With a larger one, all rows are read.
constexpr size_t kListValuesMax = 20'000, kListBytesMax = 256 << 10;

using sql::quote_name;

/// A scan that xBestIndex has planned.
struct Plan {
  uint64_t used = 0;
  std::vector<Condition> conditions;
  std::string order;
  bool counts = false;  ///< The query reads nothing from the rows: their number is enough.
};

/// The values that a condition compares with.
struct Operand {
  struct Freeing {
    void operator()(sqlite3_value* value) const { sqlite3_value_free(value); }
  };
  std::vector<std::unique_ptr<sqlite3_value, Freeing>> values;
  bool too_large = false, has_number = false, may_match_numeric_text = false;

  /// Copies the values from xFilter's argument. Returns SQLite's result code.
  int read(const Condition& condition, sqlite3_value* argument) {
    size_t bytes = 0;
    const int code = condition.each_value(argument, [&](sqlite3_value* value) {
      const sql::Value given = sql::Value::of(value);
      bytes += given.bytes.size();
      too_large |= condition.is_list && (values.size() == kListValuesMax || bytes > kListBytesMax);
      has_number |= given.is_number();
      may_match_numeric_text |= condition.may_match_numeric_text(value);
      if (!too_large) values.emplace_back(sqlite3_value_dup(value));
    });
    return std::ranges::all_of(values, [](const auto& copy) { return copy != nullptr; })
               ? code
               : SQLITE_NOMEM;
  }
};

/// A query for one partition.
struct PartitionQuery {
  std::string sql;
  std::vector<sqlite3_value*> args;
};

/// A WHERE term that holds for every row that may satisfy the condition; it appends its arguments.
std::string term_for(const sqldb::TableKind::Column& column, const Condition& condition,
                     const Operand& operand, std::vector<sqlite3_value*>& args) {
  const bool keeps_text = column.affinity == "TEXT" || column.affinity == "BLOB";
  if (operand.too_large || column.affinity.empty() ||
      (column.affinity == "TEXT" && operand.has_number))
    return "1";
  const std::string name =
      fmt::format("t.{} COLLATE {}", quote_name(column.name), condition.collation);
  const bool widened = keeps_text && operand.may_match_numeric_text;
  if (widened && !operand.has_number) return fmt::format("{} < '{}'", name, kAfterNumericText);
  std::string marks;
  for (const auto& value : operand.values) {
    marks += marks.empty() ? "?" : ",?";
    args.push_back(value.get());
  }
  std::string term =
      fmt::format("{} {} ({})", name, condition.is_list ? "IN" : condition.comparison, marks);
  if (!widened) return term;
  return fmt::format("({} OR {} >= '' AND {} < '{}')", term, name, name, kAfterNumericText);
}

/// Returns the column's quoted name. A column named "partition" is renamed, because the added first
/// column has that name.
std::string declared_name(const sqldb::TableKind::Column& column) {
  return quote_name(lower(column.name) == "partition" ? column.name + ":1" : column.name);
}

struct PartitionTable : sqlite3_vtab {
  PartitionedTable its;
  std::deque<Plan> plans;

  const sqldb::TableKind::Column& column(int number) const {
    return its.columns[static_cast<size_t>(number - kAddedColumns)];
  }

  /// Builds the query for one partition. It may return more rows than the conditions allow
  /// (condition.h). Column names are qualified, so that a column that was dropped meanwhile causes
  /// an error and is not read as a string.
  PartitionQuery query_for(const sqldb::TableKind& kind, const Plan& plan,
                           const std::vector<Operand>& operands) const {
    PartitionQuery out;
    out.sql = plan.counts ? "SELECT count(*)" : "SELECT " + (kind.row.empty() ? "NULL" : kind.row);
    for (size_t i = 0; i < its.columns.size() && !plan.counts; ++i) {
      const std::string& name = its.columns[i].name;
      const bool used = plan.used >> std::min<size_t>(i + size_t{kAddedColumns}, 63) & 1;
      out.sql += used && kind.has(name) ? ", t." + quote_name(name) : ", NULL";
    }
    out.sql += fmt::format(" FROM {} AS t WHERE 1", quote_name(its.table));
    for (size_t i = 0; i < operands.size(); ++i) {
      const Condition& condition = plan.conditions[i];
      if (condition.column < kAddedColumns) continue;
      const sqldb::TableKind::Column& declared = column(condition.column);
      const sqldb::TableKind::Column* const own = kind.find(declared.name);
      if (!own)
        out.sql += " AND 0";
      else if (own->affinity == declared.affinity)
        out.sql += " AND " + term_for(*own, condition, operands[i], out.args);
    }
    out.sql += plan.order;
    return out;
  }

  int declare(sqlite3* connection) const {
    std::string columns = its.partitions->hidden() ? "partition TEXT HIDDEN" : "partition TEXT";
    for (const sqldb::TableKind::Column& column : its.columns)
      columns += fmt::format(", {} {} COLLATE {}", declared_name(column), column.affinity,
                             column.collation);
    return sqlite3_declare_vtab(connection, fmt::format("CREATE TABLE x({})", columns).c_str());
  }

  int best_index(sqlite3_index_info* info) {
    const QueryContext& context = its.partitions->context();
    Plan plan{.used = info->colUsed,
              .counts = info->colUsed >> kAddedColumns == 0 && !context.reads_rowid};
    double rows = 1e6, cost = 1e6;
    std::string description;
    bool has_list = false;
    for (int i = 0; i < info->nConstraint; ++i) {
      const int number = info->aConstraint[i].iColumn;
      const bool of_partition = number < kAddedColumns;
      const std::string name = of_partition ? "partition" : column(number).name;
      const auto condition = Condition::offered(info, i, name, context.text);
      if (!condition) continue;
      const bool equal = condition->is_equality();
      if (of_partition && (!equal || condition->collation != "binary")) continue;
      // One list only, so that a partition's query stays within SQLite's limit on parameters.
      if (!of_partition && condition->is_list && std::exchange(has_list, true)) continue;
      plan.counts &= of_partition;
      plan.conditions.push_back(*condition);
      condition->request(info, static_cast<int>(plan.conditions.size()));
      description +=
          fmt::format("{}{}{}", description.empty() ? "" : " ", name, condition->comparison);
      rows /= equal ? 1000 : 4;
      if (of_partition || its.indexed_columns.contains(lower(name))) cost /= equal ? 10'000 : 4;
    }
    // ORDER BY needs no sort if it is by `partition`, or if there is a single partition and the
    // first sort column is indexed.
    const int first = info->nOrderBy > 0 ? info->aOrderBy[0].iColumn : -1;
    if (its.sources.size() > 1) {
      info->orderByConsumed = info->nOrderBy == 1 && first == 0 && !info->aOrderBy[0].desc;
    } else if (first >= kAddedColumns && its.indexed_columns.contains(lower(column(first).name))) {
      for (int i = 0; i < info->nOrderBy; ++i) {
        const auto& [number, backwards] = info->aOrderBy[i];
        if (number < kAddedColumns) break;
        plan.order += fmt::format("{}t.{} COLLATE {}{}", i > 0 ? ", " : " ORDER BY ",
                                  quote_name(column(number).name), column(number).collation,
                                  backwards ? " DESC" : "");
        info->orderByConsumed = i + 1 == info->nOrderBy;
      }
      if (!info->orderByConsumed) plan.order.clear();
    }
    info->estimatedRows = std::max<sqlite3_int64>(1, static_cast<sqlite3_int64>(rows));
    info->estimatedCost = std::max(cost, 1.0) * 2;
    info->idxNum = static_cast<int>(plans.size());
    plans.push_back(std::move(plan));
    info->idxStr = sqlite3_mprintf("%s", description.empty() ? "all" : description.c_str());
    info->needToFreeIdxStr = 1;
    return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
  }
};

struct PartitionCursor : sqlite3_vtab_cursor {
  const Plan* plan = nullptr;
  std::vector<Operand> operands;  ///< One for each condition of `plan`.
  std::deque<size_t> remaining;   ///< The partitions that are still to be read.
  size_t current = 0;
  std::string current_sql;
  std::unique_ptr<Rows> rows;  ///< The result of `current_sql` on the partition `current`.
  /// Queries already sent to upcoming remote partitions.
  std::map<size_t, std::unique_ptr<Rows>> prefetched;
  /// If the plan only counts: how many of the partition's rows are left to return.
  uint64_t counted_rows = 0;
  bool has_row = false;  ///< The cursor is on a row.

  const PartitionTable& table() const { return *static_cast<const PartitionTable*>(pVtab); }

  /// Fills `remaining` with the partitions that the conditions on `partition` allow. Leaves it
  /// empty if a condition matches no row.
  void choose_partitions() {
    const auto& all = table().its.sources;
    std::optional<std::set<size_t>> named;
    remaining.clear();
    for (size_t i = 0; i < operands.size(); ++i) {
      const Operand& operand = operands[i];
      if (operand.too_large) continue;
      if (operand.values.empty()) return;
      if (plan->conditions[i].column >= kAddedColumns || operand.has_number) continue;
      named.emplace();
      for (const auto& value : operand.values) {
        const std::string_view name = sql::Value::of(value.get()).bytes;
        const auto found = std::ranges::lower_bound(
            all, name, {}, [](const auto& one) { return std::string_view(one.first); });
        if (found != all.end() && found->first == name)
          named->insert(static_cast<size_t>(found - all.begin()));
      }
    }
    if (named) return remaining.assign(named->begin(), named->end());
    for (size_t i = 0; i < all.size(); ++i) remaining.push_back(i);
  }

  /// Removes the first partition from `remaining` and starts to read it.
  Result<void> start_next_partition() {
    const PartitionedTable& its = table().its;
    const size_t columns = plan->counts ? 1 : 1 + its.columns.size();
    // Query the upcoming remote partitions in parallel.
    for (size_t i = 0; i < std::min(remaining.size(), kPrefetchPartitions); ++i) {
      const auto& [partition, kind] = its.sources[remaining[i]];
      if (its.partitions->is_local(partition) || prefetched.contains(remaining[i])) continue;
      auto [sql, args] = table().query_for(its.kinds[kind], *plan, operands);
      PTWOP_TRY(auto begun, its.partitions->rows(partition, std::move(sql), columns));
      PTWOP_CHECK(begun->begin(args));
      prefetched[remaining[i]] = std::move(begun);
    }
    const bool same_partition = rows && remaining.front() == current;
    current = remaining.front();
    remaining.pop_front();
    if (auto begun = prefetched.extract(current); !begun.empty()) {
      rows = std::move(begun.mapped());
      return {};
    }
    const auto& [partition, kind] = its.sources[current];
    auto [sql, args] = table().query_for(its.kinds[kind], *plan, operands);
    if (!same_partition || sql != current_sql) {
      PTWOP_TRY(rows, its.partitions->rows(partition, sql, columns));
      current_sql = std::move(sql);
    }
    return rows->begin(args);
  }

  /// Advances within the current partition. Returns false at its end.
  Result<bool> next_row() {
    if (counted_rows == 0) {
      PTWOP_TRY(const bool more, rows->next());
      if (!more || !plan->counts) return more;
      counted_rows = static_cast<uint64_t>(std::max<int64_t>(rows->value(0).integer, 0));
      if (counted_rows == 0) return false;
    }
    --counted_rows;
    return true;
  }

  int filter(size_t number, sqlite3_value** values) {
    plan = &table().plans[number];
    operands.clear();
    prefetched.clear();
    counted_rows = 0;
    has_row = false;
    for (const Condition& condition : plan->conditions)
      if (const int code = operands.emplace_back().read(condition, *values++)) return code;
    choose_partitions();
    return next();
  }

  /// Advances to the next row, moving on to later partitions as needed.
  int next() {
    QueryContext& context = table().its.partitions->context();
    for (;;) {
      if (has_row) {
        const auto more = next_row();
        if (!more) return context.fail_with(more.error());
        has_row = *more;
        if (has_row) return SQLITE_OK;
      }
      if (remaining.empty()) return SQLITE_OK;
      if (context.late()) return SQLITE_INTERRUPT;
      if (const auto started = start_next_partition(); !started)
        return context.fail_with(started.error());
      has_row = true;
    }
  }

  bool at_end() const { return !has_row; }

  int column(sqlite3_context* to, int which) const {
    if (which < kAddedColumns)
      sql::Value::of_text(table().its.sources[current].first).set_result(to);
    else if (!plan->counts)
      rows->value(which - kAddedColumns + 1).set_result(to);  // Value 0 identifies the row.
    return SQLITE_OK;
  }

  /// SQLite uses this to recognise rows that an earlier branch of an OR found, or that a RIGHT JOIN
  /// matched. Rows without a rowid are identified by their values: rows that are equal in all
  /// columns that the query reads satisfy the same conditions, so they need not be told apart.
  int64_t rowid() const {
    const PartitionedTable& its = table().its;
    const sql::Value row = plan->counts ? sql::Value() : rows->value(0);
    if (its.sources.size() == 1 && row.is_integer()) return row.integer;
    ipld::CborWriter identity;
    sqldb::write_value(identity.unsigned_integer(current), row);
    if (!plan->counts && !row.is_integer())
      for (int i = 1; i <= std::ssize(its.columns); ++i)
        sqldb::write_value(identity, rows->value(i));
    return static_cast<int64_t>(read_be64(ipld::sha256(identity.out())));
  }
};

/// A view's computed columns have no affinity, but every column of a virtual table has one. This
/// creates `name` as a view over the virtual table `source` that strips the affinity from those
/// columns. Returns false, and creates nothing, if there are no such columns, or if the query uses
/// both `*` and the hidden column `partition`, because a view cannot have hidden columns.
bool add_view(sqlite3* connection, const std::string& name, const std::string& source,
              const PartitionedTable& table) {
  QueryContext& context = table.partitions->context();
  const bool hides_partition = table.partitions->hidden() && context.text.has_star;
  if ((hides_partition && context.text.names_partition) ||
      std::ranges::none_of(table.columns, [](const auto& one) { return one.affinity.empty(); }))
    return false;
  std::string columns = hides_partition ? "" : "partition";
  for (const sqldb::TableKind::Column& column : table.columns)
    columns += fmt::format("{0}{1}{2} AS {2}", columns.empty() ? "" : ", ",
                           column.affinity.empty() ? "+" : "", declared_name(column));
  const std::string create = fmt::format("CREATE VIEW {} AS SELECT {} FROM {}", quote_name(name),
                                         columns, quote_name(source));
  context.trusted = true;
  const int code = sql::run_script(connection, create.c_str());
  context.trusted = false;
  return code == SQLITE_OK;
}

}  // namespace

void add_table(sqlite3* connection, const std::string& name, PartitionedTable table) {
  // The authorizer reports a column named ROWID like the rowid.
  const bool has_rowid =
      (table.sources.size() == 1 && table.kinds[0].has_rowid()) ||
      std::ranges::any_of(table.columns, [](const auto& one) { return one.name == "ROWID"; });
  if (!has_rowid) table.partitions->context().without_rowid.insert(name);
  const std::string source = "sqlite_rows of " + name;  // no channel or table has such a name
  const std::string& module = add_view(connection, name, source, table) ? source : name;
  sql::add_virtual_table<PartitionCursor>(connection, module, PartitionTable{{}, std::move(table)});
}

}  // namespace ptwop::query
