#include "query/partition_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>

#include "ipld/cid.h"
#include "query/partitions.h"
#include "sql/statement.h"

namespace ptwop::query {
namespace {

constexpr int kInFront = 1;  ///< Columns that no partition has: its name.
/// So many daemons are asked at a time.
constexpr size_t kAhead = 8;

using sql::quoted;

/// What SQLite will ask.
struct Plan {
  struct Bound {
    size_t column;
    const char* operation;
    std::string collation;
  };
  uint64_t used = 0;
  std::vector<Bound> bounds;
  std::string order;

  /// No row has anything that is asked for: their number is enough.
  bool counts() const {
    return used >> kInFront == 0 &&
           std::ranges::all_of(bounds, [](const Bound& one) { return one.column < kInFront; });
  }
};

struct PartitionTable : sqlite3_vtab {
  explicit PartitionTable(const TableInAll& all) : sqlite3_vtab{}, its(all) {}

  const TableInAll& its;
  std::deque<Plan> plans;

  std::string question(const Kind& kind, const Plan& plan,
                       const std::vector<sqlite3_value*>& values) const;

  static int connect(sqlite3* connection, void* aux, int, const char* const*, sqlite3_vtab** out,
                     char**);
  static int disconnect(sqlite3_vtab* table) {
    delete static_cast<PartitionTable*>(table);
    return SQLITE_OK;
  }
  static int best_index(sqlite3_vtab* table, sqlite3_index_info* info);
};

struct PartitionCursor : sqlite3_vtab_cursor {
  struct Freeing {
    void operator()(sqlite3_value* value) const { sqlite3_value_free(value); }
  };
  const Plan* plan = nullptr;
  std::vector<std::unique_ptr<sqlite3_value, Freeing>> kept;
  std::vector<sqlite3_value*> values;
  size_t place = 0, next_place = 0, until = 0;
  std::string question;
  std::unique_ptr<Rows> rows;  ///< Of `place`, asked so.
  /// Of the next ones that are elsewhere.
  std::map<size_t, std::unique_ptr<Rows>> ahead;
  uint64_t alike = 0;  ///< Rows that follow this one and are like it.
  bool going = false;  ///< Within them.

  const PartitionTable& table() const { return *static_cast<const PartitionTable*>(pVtab); }
  Result<void> ask(size_t which);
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
  for (const auto& [name, type, collation] : its.columns) {
    const bool taken = lower(name) == "partition";
    columns += fmt::format("{}{} {} COLLATE {}", columns.empty() ? "" : ", ",
                           quoted(taken ? name + ":1" : name), type, collation);
  }
  const int code =
      sqlite3_declare_vtab(connection, fmt::format("CREATE TABLE x({})", columns).c_str());
  if (code == SQLITE_OK) *out = new PartitionTable(its);
  return code;
}

const char* operation_of(int constraint) {
  switch (constraint) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
      return "=";
    case SQLITE_INDEX_CONSTRAINT_GE:
      return ">=";
    case SQLITE_INDEX_CONSTRAINT_GT:
      return ">";
    case SQLITE_INDEX_CONSTRAINT_LE:
      return "<=";
    case SQLITE_INDEX_CONSTRAINT_LT:
      return "<";
    default:
      return nullptr;
  }
}

int PartitionTable::best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  PartitionTable& self = *static_cast<PartitionTable*>(vtab);
  const TableInAll& its = self.its;
  const auto column = [&](int number) -> const Kind::Column& {
    return its.columns[static_cast<size_t>(number - kInFront)];
  };
  const bool can_look_up =
      std::ranges::all_of(its.kinds, [](const Kind& kind) { return !kind.row.empty(); });
  Plan plan{.used = info->colUsed, .bounds = {}, .order = {}};
  double rows = 1e6, cost = 1e6;
  std::string said;
  for (int i = 0; i < info->nConstraint; ++i) {
    const auto& one = info->aConstraint[i];
    const char* const operation = operation_of(one.op);
    if (!one.usable || !operation || one.iColumn < 0 || !can_look_up) continue;
    const bool equal = operation[0] == '=', of_partition = one.iColumn < kInFront;
    if (of_partition && !equal) continue;
    plan.bounds.push_back(
        {static_cast<size_t>(one.iColumn), operation, sqlite3_vtab_collation(info, i)});
    info->aConstraintUsage[i].argvIndex = static_cast<int>(plan.bounds.size());
    const std::string name = of_partition ? "partition" : column(one.iColumn).name;
    said += fmt::format("{}{}{}", said.empty() ? "" : " ", name, operation);
    rows /= equal ? 1000 : 4;
    if (of_partition || its.looked_up.contains(lower(name))) cost /= equal ? 10'000 : 4;
  }
  // In its order, where an index has that, or all partitions in theirs.
  const int first = info->nOrderBy > 0 ? info->aOrderBy[0].iColumn : -1;
  if (its.places.size() > 1) {
    info->orderByConsumed = info->nOrderBy == 1 && first == 0 && !info->aOrderBy[0].desc;
  } else if (first >= kInFront && its.looked_up.contains(lower(column(first).name))) {
    for (int i = 0; i < info->nOrderBy; ++i) {
      const auto& [number, backwards] = info->aOrderBy[i];
      if (number < kInFront) break;
      plan.order +=
          fmt::format("{}{} COLLATE {}{}", i > 0 ? ", " : " ORDER BY ", quoted(column(number).name),
                      column(number).collation, backwards ? " DESC" : "");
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

/// In the words of a partition's own SQLite. It may find more than was asked, since all is looked
/// at once more: there a number and its text are compared as what stands on the other side wants.
std::string PartitionTable::question(const Kind& kind, const Plan& plan,
                                     const std::vector<sqlite3_value*>& values) const {
  std::string out = plan.counts() ? "SELECT count(*)"
                                  : fmt::format("SELECT {}", kind.row.empty() ? "NULL" : kind.row);
  for (size_t i = 0; i < its.columns.size() && !plan.counts(); ++i) {
    const bool used = plan.used >> std::min<size_t>(i + size_t{kInFront}, 63) & 1;
    out += ", ";
    out += used && kind.has(its.columns[i].name) ? quoted(its.columns[i].name) : "NULL";
  }
  out += " FROM " + quoted(its.table);
  const char* word = " WHERE ";
  for (size_t i = 0; i < plan.bounds.size(); ++i) {
    const auto& [number, operation, collation] = plan.bounds[i];
    if (number < size_t{kInFront}) continue;
    const Kind::Column& column = its.columns[number - size_t{kInFront}];
    const int type = sqlite3_value_type(values[i]);
    const bool number_given = type == SQLITE_INTEGER || type == SQLITE_FLOAT;
    if (column.affinity == "TEXT" && number_given) continue;
    const std::string name = kind.has(column.name) ? quoted(column.name) : "NULL";
    out += fmt::format("{}({} {} ?{} COLLATE {}", word, name, operation, i + 1, collation);
    if (column.affinity == "BLOB" && type != SQLITE_NULL)
      out += fmt::format(" OR {} {} ''", name, number_given ? ">=" : "<");
    out += ')';
    word = " AND ";
  }
  return out + plan.order;
}

Result<void> PartitionCursor::ask(size_t which) {
  const TableInAll& its = table().its;
  const size_t columns = plan->counts() ? 1 : 1 + its.columns.size();
  // Those that others have are asked at the same time.
  for (size_t next = which; next < std::min(until, which + kAhead); ++next) {
    const auto& [partition, kind] = its.places[next];
    if (its.partitions->is_here(partition) || ahead.contains(next)) continue;
    PTWOP_TRY(
        auto begun,
        its.partitions->rows(partition, table().question(its.kinds[kind], *plan, values), columns));
    PTWOP_CHECK(begun->begin(values));
    ahead[next] = std::move(begun);
  }
  const bool again = rows && which == place;
  place = which;
  if (auto begun = ahead.extract(which); !begun.empty()) {
    rows = std::move(begun.mapped());
    return {};
  }
  const auto& [partition, kind] = its.places[which];
  std::string now = table().question(its.kinds[kind], *plan, values);
  if (!again || now != question) {
    PTWOP_TRY(rows, its.partitions->rows(partition, now, columns));
    question = std::move(now);
  }
  return rows->begin(values);
}

/// Of this partition.
Result<bool> PartitionCursor::next_row() {
  if (alike == 0) {
    PTWOP_TRY(const bool more, rows->next());
    if (!more || !plan->counts()) return more;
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
    if (next_place >= until) return SQLITE_OK;
    if (moment.late()) return SQLITE_INTERRUPT;
    if (const auto asked = ask(next_place++); !asked) return failed(asked.error());
    going = true;
  }
}

int PartitionCursor::filter(sqlite3_vtab_cursor* base, int plan, const char*, int count,
                            sqlite3_value** values) {
  PartitionCursor& self = *static_cast<PartitionCursor*>(base);
  const PartitionTable& table = self.table();
  self.plan = &table.plans[static_cast<size_t>(plan)];
  self.kept.clear();
  self.values.clear();
  self.ahead.clear();
  self.alike = 0;
  self.going = false;
  self.next_place = 0;
  self.until = table.its.places.size();
  for (int i = 0; i < count; ++i) {
    self.values.push_back(self.kept.emplace_back(sqlite3_value_dup(values[i])).get());
    if (!self.values.back()) return SQLITE_NOMEM;
    const bool of_partition = self.plan->bounds[static_cast<size_t>(i)].column < size_t{kInFront};
    if (!of_partition || sqlite3_value_type(values[i]) != SQLITE_TEXT) continue;
    const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(values[i]));
    if (!text) return SQLITE_NOMEM;
    const std::string name(text, static_cast<size_t>(sqlite3_value_bytes(values[i])));
    const auto& places = table.its.places;
    const auto found = std::ranges::lower_bound(
        places, name, {}, [](const auto& one) { return std::string_view(one.first); });
    self.next_place = static_cast<size_t>(found - places.begin());
    self.until = self.next_place + (found != places.end() && found->first == name ? 1 : 0);
  }
  return self.go_on();
}

int PartitionCursor::column(sqlite3_vtab_cursor* base, sqlite3_context* to, int which) {
  const PartitionCursor& self = *static_cast<PartitionCursor*>(base);
  if (which < kInFront) {
    const std::string& name = self.table().its.places[self.place].first;
    sqlite3_result_text64(to, name.data(), name.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    return SQLITE_OK;
  }
  if (!self.plan->counts()) self.rows->value(which - kInFront + 1).answer(to);  // behind the row's
  return SQLITE_OK;
}

int PartitionCursor::row_number(sqlite3_vtab_cursor* base, sqlite3_int64* out) {
  const PartitionCursor& self = *static_cast<PartitionCursor*>(base);
  const bool counts = self.plan->counts();
  const Value row = self.rows->value(0);
  if (!counts && self.table().its.places.size() == 1 && row.type == SQLITE_INTEGER) {
    *out = row.integer;
    return SQLITE_OK;
  }
  Bytes whole = self.table().its.places[self.place].first + '\0';
  if (counts || row.type == SQLITE_INTEGER)
    whole += std::to_string(counts ? static_cast<int64_t>(self.alike) : row.integer);
  else
    whole += row.bytes;
  *out = static_cast<sqlite3_int64>(read_be64(ipld::sha256(whole)));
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

}  // namespace

void add_table(sqlite3* connection, const std::string& name, std::unique_ptr<TableInAll> table) {
  sqlite3_create_module_v2(connection, name.c_str(), &kPartitionModule, table.release(),
                           [](void* its) { delete static_cast<TableInAll*>(its); });
}

}  // namespace ptwop::query
