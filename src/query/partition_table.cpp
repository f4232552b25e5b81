#include "query/partition_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>

#include "ipld/cid.h"
#include "query/condition.h"
#include "query/partitions.h"
#include "sql/statement.h"

namespace ptwop::query {
namespace {

constexpr int kInFront = 1;  ///< Columns that no partition has: its name.
/// So many daemons are asked at a time.
constexpr size_t kAhead = 8;
/// The largest IN list that is passed on to a partition. With a larger one, all rows are read.
constexpr size_t kListValuesMax = 20'000, kListBytesMax = 256 << 10;

using sql::quoted;

/// What SQLite will ask.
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

  /// Copies them from xFilter's argument. Returns SQLite's result code.
  int read(const Condition& condition, sqlite3_value* argument) {
    size_t bytes = 0;
    const int code = condition.each_value(argument, [&](sqlite3_value* value) {
      const sqldb::Value given = sqldb::Value::of(value);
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
std::string term_for(const sqldb::Kind::Column& column, const Condition& condition,
                     const Operand& operand, std::vector<sqlite3_value*>& args) {
  const bool keeps_text = column.affinity == "TEXT" || column.affinity == "BLOB";
  if (operand.too_large || column.affinity.empty() ||
      (column.affinity == "TEXT" && operand.has_number))
    return "1";
  const std::string name = fmt::format("t.{} COLLATE {}", quoted(column.name), condition.collation);
  const bool widened = keeps_text && operand.may_match_numeric_text;
  if (widened && !operand.has_number) return fmt::format("{} < '{}'", name, kAfterNumericText);
  std::string marks;
  for (const auto& value : operand.values) {
    marks += marks.empty() ? "?" : ",?";
    args.push_back(value.get());
  }
  const std::string term =
      fmt::format("{} {} ({})", name, condition.is_list ? "IN" : condition.comparison, marks);
  if (!widened) return term;
  return fmt::format("({} OR {} >= '' AND {} < '{}')", term, name, name, kAfterNumericText);
}

/// "partition" is taken by the column in front.
std::string declared_name(const sqldb::Kind::Column& column) {
  return quoted(lower(column.name) == "partition" ? column.name + ":1" : column.name);
}

struct PartitionTable : sqlite3_vtab {
  explicit PartitionTable(const TableInAll& all) : sqlite3_vtab{}, its(all) {}

  const TableInAll& its;
  std::deque<Plan> plans;

  const sqldb::Kind::Column& column(int number) const {
    return its.columns[static_cast<size_t>(number - kInFront)];
  }
  PartitionQuery query_for(const sqldb::Kind& kind, const Plan& plan,
                           const std::vector<Operand>& operands) const;

  static int connect(sqlite3* connection, void* aux, int, const char* const*, sqlite3_vtab** out,
                     char**);
  static int disconnect(sqlite3_vtab* table) {
    delete static_cast<PartitionTable*>(table);
    return SQLITE_OK;
  }
  static int best_index(sqlite3_vtab* table, sqlite3_index_info* info);
};

struct PartitionCursor : sqlite3_vtab_cursor {
  const Plan* plan = nullptr;
  std::vector<Operand> operands;  ///< One for each of its conditions.
  std::deque<size_t> places;      ///< The partitions that are still to be read.
  size_t place = 0;
  std::string question;
  std::unique_ptr<Rows> rows;  ///< Of `place`, asked so.
  /// Of the next ones that are elsewhere.
  std::map<size_t, std::unique_ptr<Rows>> ahead;
  uint64_t alike = 0;  ///< Rows that follow this one and are like it.
  bool going = false;  ///< Within them.

  const PartitionTable& table() const { return *static_cast<const PartitionTable*>(pVtab); }
  void choose_places();
  Result<void> ask_next();
  Result<bool> next_row();
  int go_on();

  static int open(sqlite3_vtab*, sqlite3_vtab_cursor** out) {
    *out = new PartitionCursor{};
    return SQLITE_OK;
  }
  static int close(sqlite3_vtab_cursor* cursor) {
    delete static_cast<PartitionCursor*>(cursor);
    return SQLITE_OK;
  }
  static int filter(sqlite3_vtab_cursor* cursor, int plan, const char*, int count,
                    sqlite3_value** values);
  static int next(sqlite3_vtab_cursor* cursor) {
    return static_cast<PartitionCursor*>(cursor)->go_on();
  }
  static int eof(sqlite3_vtab_cursor* cursor) {
    return !static_cast<PartitionCursor*>(cursor)->going;
  }
  static int column(sqlite3_vtab_cursor* cursor, sqlite3_context* to, int which);
  static int row_number(sqlite3_vtab_cursor* cursor, sqlite3_int64* out);
};

int PartitionTable::connect(sqlite3* connection, void* aux, int, const char* const*,
                            sqlite3_vtab** out, char**) {
  const TableInAll& its = *static_cast<const TableInAll*>(aux);
  std::string columns = its.partitions->hidden() ? "partition TEXT HIDDEN" : "partition TEXT";
  for (const sqldb::Kind::Column& column : its.columns)
    columns +=
        fmt::format(", {} {} COLLATE {}", declared_name(column), column.affinity, column.collation);
  const int code =
      sqlite3_declare_vtab(connection, fmt::format("CREATE TABLE x({})", columns).c_str());
  if (code == SQLITE_OK) *out = new PartitionTable(its);
  return code;
}

int PartitionTable::best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  PartitionTable& self = *static_cast<PartitionTable*>(vtab);
  const TableInAll& its = self.its;
  const Moment& moment = its.partitions->moment();
  Plan plan{.used = info->colUsed, .counts = info->colUsed >> kInFront == 0 && !moment.reads_rowid};
  double rows = 1e6, cost = 1e6;
  std::string said;
  bool has_list = false;
  for (int i = 0; i < info->nConstraint; ++i) {
    const int column = info->aConstraint[i].iColumn;
    const bool of_partition = column < kInFront;
    const std::string name = of_partition ? "partition" : self.column(column).name;
    const auto condition = Condition::offered(info, i, name, moment.text);
    if (!condition) continue;
    const bool equal = condition->is_equality();
    if (of_partition && (!equal || condition->collation != "binary")) continue;
    // One list only, so that a partition's query stays within SQLite's limit on parameters.
    if (!of_partition && condition->is_list && std::exchange(has_list, true)) continue;
    plan.counts &= of_partition;
    plan.conditions.push_back(*condition);
    condition->request(info, static_cast<int>(plan.conditions.size()));
    said += fmt::format("{}{}{}", said.empty() ? "" : " ", name, condition->comparison);
    rows /= equal ? 1000 : 4;
    if (of_partition || its.looked_up.contains(lower(name))) cost /= equal ? 10'000 : 4;
  }
  // In its order, where an index has that, or all partitions in theirs.
  const int first = info->nOrderBy > 0 ? info->aOrderBy[0].iColumn : -1;
  if (its.places.size() > 1) {
    info->orderByConsumed = info->nOrderBy == 1 && first == 0 && !info->aOrderBy[0].desc;
  } else if (first >= kInFront && its.looked_up.contains(lower(self.column(first).name))) {
    for (int i = 0; i < info->nOrderBy; ++i) {
      const auto& [number, backwards] = info->aOrderBy[i];
      if (number < kInFront) break;
      plan.order += fmt::format("{}t.{} COLLATE {}{}", i > 0 ? ", " : " ORDER BY ",
                                quoted(self.column(number).name), self.column(number).collation,
                                backwards ? " DESC" : "");
      info->orderByConsumed = i + 1 == info->nOrderBy;
    }
    if (!info->orderByConsumed) plan.order.clear();
  }
  info->estimatedRows = std::max<sqlite3_int64>(1, static_cast<sqlite3_int64>(rows));
  info->estimatedCost = std::max(cost, 1.0) * 2;
  info->idxNum = static_cast<int>(self.plans.size());
  self.plans.push_back(std::move(plan));
  info->idxStr = sqlite3_mprintf("%s", said.empty() ? "all" : said.c_str());
  info->needToFreeIdxStr = 1;
  return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
}

/// It may find more rows than the conditions allow (condition.h). Column names are qualified, so
/// that one which was dropped meanwhile is an error and not a string.
PartitionQuery PartitionTable::query_for(const sqldb::Kind& kind, const Plan& plan,
                                         const std::vector<Operand>& operands) const {
  PartitionQuery out;
  out.sql = plan.counts ? "SELECT count(*)" : "SELECT " + (kind.row.empty() ? "NULL" : kind.row);
  for (size_t i = 0; i < its.columns.size() && !plan.counts; ++i) {
    const std::string& name = its.columns[i].name;
    const bool used = plan.used >> std::min<size_t>(i + size_t{kInFront}, 63) & 1;
    out.sql += used && kind.has(name) ? ", t." + quoted(name) : ", NULL";
  }
  out.sql += fmt::format(" FROM {} AS t WHERE 1", quoted(its.table));
  for (size_t i = 0; i < operands.size(); ++i) {
    const Condition& condition = plan.conditions[i];
    if (condition.column < kInFront) continue;
    const sqldb::Kind::Column& declared = column(condition.column);
    const sqldb::Kind::Column* const own = kind.find(declared.name);
    if (!own)
      out.sql += " AND 0";
    else if (own->affinity == declared.affinity)
      out.sql += " AND " + term_for(*own, condition, operands[i], out.args);
  }
  out.sql += plan.order;
  return out;
}

/// The partitions that the conditions on `partition` allow; none if a condition matches no row.
void PartitionCursor::choose_places() {
  const auto& all = table().its.places;
  std::optional<std::set<size_t>> named;
  places.clear();
  for (size_t i = 0; i < operands.size(); ++i) {
    const Operand& operand = operands[i];
    if (operand.too_large) continue;
    if (operand.values.empty()) return;
    if (plan->conditions[i].column >= kInFront || operand.has_number) continue;
    named.emplace();
    for (const auto& value : operand.values) {
      const std::string_view name = sqldb::Value::of(value.get()).bytes;
      const auto found = std::ranges::lower_bound(
          all, name, {}, [](const auto& one) { return std::string_view(one.first); });
      if (found != all.end() && found->first == name)
        named->insert(static_cast<size_t>(found - all.begin()));
    }
  }
  if (named) return places.assign(named->begin(), named->end());
  for (size_t i = 0; i < all.size(); ++i) places.push_back(i);
}

/// Starts to read the first of `places`, and removes it there.
Result<void> PartitionCursor::ask_next() {
  const TableInAll& its = table().its;
  const size_t columns = plan->counts ? 1 : 1 + its.columns.size();
  // Those that others have are asked at the same time.
  for (size_t i = 0; i < std::min(places.size(), kAhead); ++i) {
    const auto& [partition, kind] = its.places[places[i]];
    if (its.partitions->is_here(partition) || ahead.contains(places[i])) continue;
    auto [sql, args] = table().query_for(its.kinds[kind], *plan, operands);
    PTWOP_TRY(auto begun, its.partitions->rows(partition, std::move(sql), columns));
    PTWOP_CHECK(begun->begin(args));
    ahead[places[i]] = std::move(begun);
  }
  const bool again = rows && places.front() == place;
  place = places.front();
  places.pop_front();
  if (auto begun = ahead.extract(place); !begun.empty()) {
    rows = std::move(begun.mapped());
    return {};
  }
  const auto& [partition, kind] = its.places[place];
  auto [sql, args] = table().query_for(its.kinds[kind], *plan, operands);
  if (!again || sql != question) {
    PTWOP_TRY(rows, its.partitions->rows(partition, sql, columns));
    question = std::move(sql);
  }
  return rows->begin(args);
}

/// Of this partition.
Result<bool> PartitionCursor::next_row() {
  if (alike == 0) {
    PTWOP_TRY(const bool more, rows->next());
    if (!more || !plan->counts) return more;
    alike = static_cast<uint64_t>(std::max<int64_t>(rows->value(0).integer, 0));
    if (alike == 0) return false;
  }
  --alike;
  return true;
}

/// To the next row, which may be another partition's.
int PartitionCursor::go_on() {
  Moment& moment = table().its.partitions->moment();
  const auto failed = [&](const Error& why) {
    moment.failed = why;
    return SQLITE_ERROR;
  };
  for (;;) {
    if (going) {
      const auto more = next_row();
      if (!more) return failed(more.error());
      going = *more;
      if (going) return SQLITE_OK;
    }
    if (places.empty()) return SQLITE_OK;
    if (moment.late()) return SQLITE_INTERRUPT;
    if (const auto asked = ask_next(); !asked) return failed(asked.error());
    going = true;
  }
}

int PartitionCursor::filter(sqlite3_vtab_cursor* base, int plan, const char*, int,
                            sqlite3_value** values) {
  PartitionCursor& self = *static_cast<PartitionCursor*>(base);
  const PartitionTable& table = self.table();
  self.plan = &table.plans[static_cast<size_t>(plan)];
  self.operands.clear();
  self.ahead.clear();
  self.alike = 0;
  self.going = false;
  for (const Condition& condition : self.plan->conditions)
    if (const int code = self.operands.emplace_back().read(condition, *values++)) return code;
  self.choose_places();
  return self.go_on();
}

int PartitionCursor::column(sqlite3_vtab_cursor* base, sqlite3_context* to, int which) {
  const PartitionCursor& self = *static_cast<PartitionCursor*>(base);
  if (which < kInFront) {
    const std::string& name = self.table().its.places[self.place].first;
    sqlite3_result_text64(to, name.data(), name.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    return SQLITE_OK;
  }
  if (!self.plan->counts) self.rows->value(which - kInFront + 1).answer(to);  // behind the row's
  return SQLITE_OK;
}

/// SQLite uses this to recognise rows that an earlier branch of an OR found, or that a RIGHT JOIN
/// matched. Rows without a rowid are identified by their values: rows that are equal in all columns
/// that the query reads satisfy the same conditions, so they need not be told apart.
int PartitionCursor::row_number(sqlite3_vtab_cursor* base, sqlite3_int64* out) {
  const PartitionCursor& self = *static_cast<PartitionCursor*>(base);
  const TableInAll& its = self.table().its;
  const sqldb::Value row = self.plan->counts ? sqldb::Value() : self.rows->value(0);
  if (its.places.size() == 1 && row.type == SQLITE_INTEGER) {
    *out = row.integer;
    return SQLITE_OK;
  }
  ipld::CborWriter identity;
  row.write(identity.unsigned_integer(self.place));
  if (!self.plan->counts && row.type != SQLITE_INTEGER)
    for (int i = 1; i <= std::ssize(its.columns); ++i) self.rows->value(i).write(identity);
  *out = static_cast<sqlite3_int64>(read_be64(ipld::sha256(identity.out())));
  return SQLITE_OK;
}

const sqlite3_module kPartitionModule = [] {
  sqlite3_module module{};
  module.xConnect = PartitionTable::connect;
  module.xDisconnect = PartitionTable::disconnect;
  module.xBestIndex = PartitionTable::best_index;
  module.xOpen = PartitionCursor::open;
  module.xClose = PartitionCursor::close;
  module.xFilter = PartitionCursor::filter;
  module.xNext = PartitionCursor::next;
  module.xEof = PartitionCursor::eof;
  module.xColumn = PartitionCursor::column;
  module.xRowid = PartitionCursor::row_number;
  return module;
}();

/// A virtual table cannot declare a column without affinity, which an expression in a view has. So
/// `name` becomes a view of the table `source` that removes the affinity again. Returns false if
/// that is not needed, or not possible: a view cannot leave `partition` out of `*`.
bool add_view(sqlite3* connection, const std::string& name, const std::string& source,
              const TableInAll& table) {
  Moment& moment = table.partitions->moment();
  const bool hides_partition = table.partitions->hidden() && moment.text.has_star;
  if ((hides_partition && moment.text.names_partition) ||
      std::ranges::none_of(table.columns, [](const auto& one) { return one.affinity.empty(); }))
    return false;
  std::string columns = hides_partition ? "" : "partition";
  for (const sqldb::Kind::Column& column : table.columns)
    columns += fmt::format("{0}{1}{2} AS {2}", columns.empty() ? "" : ", ",
                           column.affinity.empty() ? "+" : "", declared_name(column));
  const std::string create =
      fmt::format("CREATE VIEW {} AS SELECT {} FROM {}", quoted(name), columns, quoted(source));
  moment.trusted = true;
  const int code = sqlite3_exec(connection, create.c_str(), nullptr, nullptr, nullptr);
  moment.trusted = false;
  return code == SQLITE_OK;
}

}  // namespace

void add_table(sqlite3* connection, const std::string& name, std::unique_ptr<TableInAll> table) {
  // The authorizer reports a column named ROWID like the rowid.
  const bool has_rowid =
      (table->places.size() == 1 && table->kinds[0].has_rowid()) ||
      std::ranges::any_of(table->columns, [](const auto& one) { return one.name == "ROWID"; });
  if (!has_rowid) table->partitions->moment().without_rowid.insert(name);
  const std::string source = "sqlite_rows of " + name;  // no channel or table has such a name
  const std::string& module = add_view(connection, name, source, *table) ? source : name;
  sqlite3_create_module_v2(connection, module.c_str(), &kPartitionModule, table.release(),
                           [](void* its) { delete static_cast<TableInAll*>(its); });
}

}  // namespace ptwop::query
