#include "query/channel_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <vector>

#include "access/identity.h"
#include "base/limits.h"
#include "ipld/dag_json.h"
#include "query/key_ranges.h"
#include "sql/statement.h"
#include "types/doc_index.h"
#include "types/keys.h"

namespace ptwop::query {
namespace {

constexpr size_t kRowsAhead = 256;  ///< Are read at a time.
constexpr size_t kBytesAhead = 256 << 10;
constexpr size_t kRowBytes = 128;          ///< What a row takes beside its data.
constexpr size_t kTogetherMax = 64 << 20;  ///< Bytes of rows that have to be put in order.
/// The last ones, from kIndexed on, are paths: first those that are indexed.
enum Column { kPlace, kValue, kWriter, kTime, kIndexed };

/// How a query finds rows: by conditions on the key or on one indexed path.
struct Lookup {
  int column = kPlace;
  std::vector<Condition> conditions;  ///< One equality, or any number of bounds.
  bool ordered = false;               ///< Rows must come in the order of the column.
  bool backwards = false;

  bool by_equality() const { return !conditions.empty() && conditions[0].is_equality(); }
};

struct Table : sqlite3_vtab {
  engine::ChannelRef channel;
  const types::Type* type = nullptr;
  Moment* moment = nullptr;
  std::vector<std::string> paths;
  int indexed = 0;  ///< So many of the paths, from the first.
  std::deque<Lookup> lookups;
  const std::string& path(int column) const {
    return paths[static_cast<size_t>(column - kIndexed)];
  }
  /// Of the key, or of a path.
  std::string name(int column) const {
    return std::string(column == kPlace ? type->place_word() : path(column));
  }
  bool has_index(int column) const { return column >= kIndexed && column < kIndexed + indexed; }
  /// Rows are in the order of the names that clients know.
  bool in_order() const { return type->place_name("x") == "x"; }
};

struct Cursor : sqlite3_vtab_cursor {
  struct Row {
    std::string place;
    types::VisibleValue shown;
  };
  /// Rows of the store, one range after the other.
  struct Range {
    types::Space space = types::Space::state;  ///< Or the index of a path.
    Bytes from, until;
    bool lacking = false;  ///< Only documents that have nothing at the path.
  };
  std::deque<Range> ranges;
  std::string path;      ///< That is indexed, where rows are looked for by one.
  bool ordered = false;  ///< By what is there.
  bool backwards = false;
  std::vector<Row> rows;
  size_t at = 0;

  const Table& table() const { return *static_cast<const Table*>(pVtab); }
  Result<void> read_some(const engine::StateView& state);
  Result<void> sort(size_t from);
  int go_on();
};

/// Some of the next rows, as far as clients see them.
Result<void> Cursor::read_some(const engine::StateView& state) {
  const Table& its = table();
  Range& range = ranges.front();
  const bool indexed = range.space == types::Space::index;
  const auto value_of = [](BytesView row) {
    return row.substr(0, row.size() - types::doc_index_id(row).size());
  };
  std::vector<std::pair<Bytes, Bytes>> stored;
  size_t bytes = 0;
  bool all = true, too_many = false;
  const auto visit = [&](BytesView key, BytesView value) {
    // Those that a row cannot tell apart have to be put in order together.
    const bool together = indexed && ordered && !stored.empty() && types::doc_index_rounds(key) &&
                          value_of(key) == value_of(stored.back().first);
    all = together || (stored.size() < kRowsAhead && bytes < kBytesAhead);
    too_many = together && bytes > kTogetherMax;
    if (!all || too_many) return false;
    bytes += key.size() + value.size() + kRowBytes;
    stored.push_back({Bytes(key), Bytes(value)});
    return true;
  };
  if (range.until.empty() || range.from < range.until)
    PTWOP_CHECK(state.scan(range.space, range.from, range.until, backwards, visit));
  const Error larger =
      fail(Code::too_large, "Documents that have nearly the same at " + path +
                                " need more than 64 MiB: ask without their order.");
  if (too_many) return larger;
  bytes = 0;
  std::optional<size_t> run;  // of rows to be put in order
  for (size_t i = 0; i < stored.size(); ++i) {
    auto& [key, value] = stored[i];
    const bool rounds = indexed && ordered && types::doc_index_rounds(key);
    const bool goes_on = rounds && i > 0 && value_of(key) == value_of(stored[i - 1].first);
    if (!goes_on && run) PTWOP_CHECK(sort(*std::exchange(run, {})));
    if (!goes_on && bytes >= kBytesAhead) {  // what a document has is not all in its row
      all = false;
      break;
    }
    if (rounds && !run) run = rows.size();
    (backwards ? range.until : range.from) = key;
    if (!backwards) range.from += '\0';
    Bytes row = key;
    if (indexed) {
      row = types::doc_index_id(key);
      PTWOP_TRY(auto document, state.get(types::Space::state, row));
      if (!document) return types::corrupt_state("doc");
      value = std::move(*document);
    }
    PTWOP_TRY(auto shown, its.type->show(state, row, value, its.moment->wall_ms));
    if (!shown) continue;
    bytes += shown->value.size() + kRowBytes;
    if (bytes > kTogetherMax) return larger;
    if (range.lacking) {
      PTWOP_TRY(const types::Cell cell, types::doc_cell(shown->value, path));
      if (cell != types::Cell()) continue;
    }
    rows.push_back({its.type->place_name(row), std::move(*shown)});
  }
  if (run) PTWOP_CHECK(sort(*run));
  if (all) ranges.pop_front();
  return {};
}

/// The rows from this one on.
Result<void> Cursor::sort(size_t from) {
  std::vector<std::pair<types::Cell, Row>> run;
  for (size_t i = from; i < rows.size(); ++i) {
    PTWOP_TRY(types::Cell cell, types::doc_cell(rows[i].shown.value, path));
    run.push_back({std::move(cell), std::move(rows[i])});
  }
  std::ranges::stable_sort(run, [this](const auto& a, const auto& b) {
    return backwards ? types::cell_less(b.first, a.first) : types::cell_less(a.first, b.first);
  });
  for (size_t i = 0; i < run.size(); ++i) rows[from + i] = std::move(run[i].second);
  return {};
}

/// To the next row that clients see, if there is one.
int Cursor::go_on() {
  if (at < rows.size()) return SQLITE_OK;
  rows.clear();
  at = 0;
  Moment& moment = *table().moment;
  const engine::ChannelView& channel = *table().channel;
  const engine::StateView state(*moment.store, channel.number, engine::ReadMode::any,
                                engine::first_shown(channel, moment.wall_ms));
  while (rows.empty() && !ranges.empty()) {
    if (moment.late()) return SQLITE_INTERRUPT;
    if (const auto read = read_some(state); !read) {
      moment.failed = read.error();
      return SQLITE_ERROR;
    }
  }
  return SQLITE_OK;
}

struct Aux {
  engine::ChannelRef channel;
  Moment* moment;
  std::vector<UnindexedPath> paths;
};

int connect(sqlite3* connection, void* aux, int, const char* const*, sqlite3_vtab** out, char**) {
  const Aux& its = *static_cast<Aux*>(aux);
  auto table = std::make_unique<Table>();
  table->channel = its.channel;
  table->type = its.channel->type.load();
  table->moment = its.moment;
  auto indexed = types::doc_indexed(engine::StateView(*its.moment->store, its.channel->number));
  if (!indexed) {
    its.moment->failed = indexed.error();
    return SQLITE_ERROR;
  }
  table->paths = std::move(*indexed);
  table->indexed = static_cast<int>(table->paths.size());
  std::string columns = columns_of(*table->type, table->paths);
  for (const auto& [path, hidden] : its.paths) {
    // HIDDEN without a type would give the column numeric affinity.
    columns += fmt::format(", {} BLOB{}", sql::quoted(path), hidden ? " HIDDEN" : "");
    table->paths.push_back(path);
  }
  const int code =
      sqlite3_declare_vtab(connection, fmt::format("CREATE TABLE x({})", columns).c_str());
  if (code == SQLITE_OK) *out = table.release();
  return code;
}

int disconnect(sqlite3_vtab* table) {
  delete static_cast<Table*>(table);
  return SQLITE_OK;
}

/// The conditions on a column that narrow its scan.
Lookup lookup_by(const Table& table, int column, sqlite3_index_info* info) {
  Lookup lookup{.column = column};
  for (int i = 0; i < info->nConstraint; ++i) {
    if (info->aConstraint[i].iColumn != column) continue;
    auto condition = Condition::offered(info, i, table.name(column), table.moment->text);
    if (!condition || condition->collation != "binary") continue;
    if (condition->is_equality()) return {.column = column, .conditions = {std::move(*condition)}};
    if (column != kPlace || table.in_order()) lookup.conditions.push_back(std::move(*condition));
  }
  return lookup;
}

int best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  Table& table = *static_cast<Table*>(vtab);
  // The first column that is to equal something, else the first that has any bound.
  Lookup lookup = lookup_by(table, kPlace, info);
  for (int column = kIndexed; table.has_index(column) && !lookup.by_equality(); ++column)
    if (Lookup other = lookup_by(table, column, info);
        lookup.conditions.empty() || other.by_equality())
      lookup = std::move(other);
  int argument = 0;
  for (const Condition& condition : lookup.conditions) condition.request(info, ++argument);
  const bool bounded = argument > 0, equal = lookup.by_equality();
  const int order = info->nOrderBy == 1 ? info->aOrderBy[0].iColumn : -1;
  if (!bounded) lookup.column = table.has_index(order) ? order : +kPlace;
  const bool by_key = lookup.column == kPlace;
  lookup.ordered = order == lookup.column && (!by_key || table.in_order());
  lookup.backwards = lookup.ordered && info->aOrderBy[0].desc;
  info->orderByConsumed = lookup.ordered;
  const int each = by_key ? 1 : 20;  // documents that have one value there
  const int values = equal && lookup.conditions[0].is_list ? 25 : 1;  // as SQLite guesses
  info->estimatedRows = equal ? each * values : bounded ? 10'000 : 1'000'000;
  info->estimatedCost = static_cast<double>(info->estimatedRows);
  info->idxStr = sqlite3_mprintf("%s%s", table.name(lookup.column).c_str(),
                                 equal     ? "="
                                 : bounded ? " in a range"
                                           : ": all");
  info->needToFreeIdxStr = 1;
  info->idxNum = static_cast<int>(table.lookups.size());
  table.lookups.push_back(std::move(lookup));
  return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
}

int open(sqlite3_vtab*, sqlite3_vtab_cursor** out) {
  *out = new Cursor;
  return SQLITE_OK;
}

int close(sqlite3_vtab_cursor* cursor) {
  delete static_cast<Cursor*>(cursor);
  return SQLITE_OK;
}

int filter(sqlite3_vtab_cursor* base, int number, const char*, int, sqlite3_value** operands) {
  Cursor& cursor = *static_cast<Cursor*>(base);
  const Table& table = cursor.table();
  const Lookup& lookup = table.lookups[static_cast<size_t>(number)];
  const bool by_key = lookup.column == kPlace;
  cursor.ranges.clear();
  cursor.rows.clear();
  cursor.at = 0;
  cursor.ordered = lookup.ordered;
  cursor.backwards = lookup.backwards;
  if (!by_key) cursor.path = table.path(lookup.column);
  KeyRanges ranges{by_key ? KeyRange() : index_range(cursor.path)};
  for (const Condition& condition : lookup.conditions) {
    KeyRanges matching;
    const int code = condition.each_value(*operands++, [&](sqlite3_value* value) {
      by_key ? add_key_ranges(matching, *table.type, condition, value)
             : add_index_ranges(matching, cursor.path, condition, value);
    });
    if (code != SQLITE_OK) return code;
    ranges = intersection(ranges, std::move(matching));
  }
  // Documents without a value at the path are not in its index, and sort first.
  if (!by_key && lookup.conditions.empty()) cursor.ranges.push_back({.lacking = true});
  for (auto& [from, until] : ranges)
    cursor.ranges.push_back(
        {by_key ? types::Space::state : types::Space::index, std::move(from), std::move(until)});
  if (cursor.backwards) std::ranges::reverse(cursor.ranges);
  return cursor.go_on();
}

int next(sqlite3_vtab_cursor* base) {
  Cursor& cursor = *static_cast<Cursor*>(base);
  ++cursor.at;
  return cursor.go_on();
}

int eof(sqlite3_vtab_cursor* base) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  return cursor.at >= cursor.rows.size();
}

void give(sqlite3_context* to, std::string_view text) {
  sqlite3_result_text64(to, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

int column(sqlite3_vtab_cursor* base, sqlite3_context* to, int which) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  const auto& [place, shown] = cursor.rows[cursor.at];
  if (which == kPlace) {
    give(to, place);
  } else if (which == kValue && cursor.table().type->is_sum()) {
    sqlite3_result_int64(to, ipld::CborReader(shown.value).integer());
  } else if (which == kValue) {
    std::string json;
    if (!ipld::append_json_from_cbor(json, shown.value)) return SQLITE_ERROR;
    give(to, json);
  } else if (which == kWriter && shown.writer) {
    give(to, access::did_from(*shown.writer));
  } else if (which == kTime && shown.writer) {
    sqlite3_result_int64(to, static_cast<sqlite3_int64>(shown.time_ms));
  } else if (which >= kIndexed) {
    const auto cell = types::doc_cell(shown.value, cursor.table().path(which));
    if (!cell) return SQLITE_ERROR;
    if (const auto* whole = std::get_if<int64_t>(&*cell)) sqlite3_result_int64(to, *whole);
    if (const auto* real = std::get_if<double>(&*cell)) sqlite3_result_double(to, *real);
    if (const auto* text = std::get_if<std::string>(&*cell)) give(to, *text);
  }
  return SQLITE_OK;
}

/// Where a question has an OR, SQLite tells rows that it found twice by this.
int row_number(sqlite3_vtab_cursor* base, sqlite3_int64* out) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  *out = static_cast<sqlite3_int64>(read_be64(ipld::sha256(cursor.rows[cursor.at].place)));
  return SQLITE_OK;
}

/// Without xCreate: the table is there, and no other of its kind can be made.
const sqlite3_module kModule = [] {
  sqlite3_module module{};
  module.xConnect = connect;
  module.xDisconnect = disconnect;
  module.xBestIndex = best_index;
  module.xOpen = open;
  module.xClose = close;
  module.xFilter = filter;
  module.xNext = next;
  module.xEof = eof;
  module.xColumn = column;
  module.xRowid = row_number;
  return module;
}();

}  // namespace

std::string columns_of(const types::Type& type, const std::vector<std::string>& indexed) {
  std::string columns = fmt::format("{} TEXT, value {}", type.place_word(),
                                    type.is_sum() ? "INT" : "TEXT, writer TEXT, time_ms INT");
  for (const std::string& path : indexed) columns += ", " + sql::quoted(path);
  return columns;
}

void add_table(sqlite3* connection, const std::string& name, const engine::ChannelRef& channel,
               Moment& moment, std::vector<UnindexedPath> paths) {
  moment.without_rowid.insert(name);
  sqlite3_create_module_v2(connection, name.c_str(), &kModule,
                           new Aux{channel, &moment, std::move(paths)},
                           [](void* aux) { delete static_cast<Aux*>(aux); });
}

}  // namespace ptwop::query
