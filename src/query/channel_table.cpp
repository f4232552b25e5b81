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

constexpr size_t kBatchRows = 256;  ///< Rows read from the store in one batch.
constexpr size_t kBatchBytes = 256 << 10;
constexpr size_t kRowBytes = 128;  ///< Estimated memory overhead of a buffered row.
/// Limit on the bytes of rows that must be sorted together.
constexpr size_t kSortBytesMax = 64 << 20;
/// Column numbers. The columns from kIndexed on are document paths, the indexed ones first.
enum Column { kKey, kValue, kWriter, kTime, kIndexed };

/// How a query finds rows: by conditions on the key or on one indexed path.
struct Lookup {
  int column = kKey;
  std::vector<Condition> conditions;  ///< One equality, or any number of bounds.
  bool ordered = false;               ///< Rows must come in the order of the column.
  bool backwards = false;

  bool by_equality() const { return !conditions.empty() && conditions[0].is_equality(); }
};

struct Table : sqlite3_vtab {
  engine::ChannelRef channel;
  uint32_t state_number = 0;  ///< ChannelView::state in the store snapshot of the query.
  const types::Type* type = nullptr;
  QueryContext* context = nullptr;
  std::vector<std::string> paths;
  int indexed = 0;  ///< The number of leading `paths` that have an index.
  std::deque<Lookup> lookups;
  const std::string& path(int column) const {
    return paths[static_cast<size_t>(column - kIndexed)];
  }
  /// Returns the name of the key column or of a path column.
  std::string name(int column) const {
    return std::string(column == kKey ? type->place_word() : path(column));
  }
  bool has_index(int column) const { return column >= kIndexed && column < kIndexed + indexed; }
  /// Whether the store orders the rows by the keys that clients see.
  bool in_order() const { return type->place_name("x") == "x"; }
};

struct Cursor : sqlite3_vtab_cursor {
  struct Row {
    std::string place;
    types::VisibleValue shown;
  };
  /// A key range of the store that is still to be scanned.
  struct Range {
    types::Space space = types::Space::state;  ///< Space::index for a scan of a path's index.
    Bytes from, until;
    bool without_value = false;  ///< Return only the documents that have no value at `path`.
  };
  std::deque<Range> ranges;
  std::string path;      ///< The indexed path, if the scan uses one.
  bool ordered = false;  ///< Rows must be sorted by the scanned column.
  bool backwards = false;
  std::vector<Row> rows;
  size_t at = 0;

  const Table& table() const { return *static_cast<const Table*>(pVtab); }
  Result<void> read_batch(const engine::StateView& state);
  Result<void> sort(size_t from);
  int fill();
};

/// Reads the next batch of the first range, and appends the rows that are visible to clients.
Result<void> Cursor::read_batch(const engine::StateView& state) {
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
    // An index key may hold a rounded value. Entries with the same rounded value must be read in
    // one batch, so that they can be sorted by their exact values.
    const bool together = indexed && ordered && !stored.empty() && types::doc_index_rounds(key) &&
                          value_of(key) == value_of(stored.back().first);
    all = together || (stored.size() < kBatchRows && bytes < kBatchBytes);
    too_many = together && bytes > kSortBytesMax;
    if (!all || too_many) return false;
    bytes += key.size() + value.size() + kRowBytes;
    stored.push_back({Bytes(key), Bytes(value)});
    return true;
  };
  if (range.until.empty() || range.from < range.until)
    PTWOP_CHECK(state.scan(range.space, range.from, range.until, backwards, visit));
  const Error larger =
      fail(Code::too_large, "Sorting the documents with nearly equal values at " + path +
                                " needs more than 64 MiB. Remove the ORDER BY.");
  if (too_many) return larger;
  bytes = 0;
  std::optional<size_t> run;  // start of the rows that still need sorting
  for (size_t i = 0; i < stored.size(); ++i) {
    auto& [key, value] = stored[i];
    const bool rounds = indexed && ordered && types::doc_index_rounds(key);
    const bool continues = rounds && i > 0 && value_of(key) == value_of(stored[i - 1].first);
    if (!continues && run) PTWOP_CHECK(sort(*std::exchange(run, {})));
    // Documents can be far larger than their index entries.
    if (!continues && bytes >= kBatchBytes) {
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
    PTWOP_TRY(auto shown, its.type->show(state, row, value, its.context->wall_ms));
    if (!shown) continue;
    bytes += shown->value.size() + kRowBytes;
    if (bytes > kSortBytesMax) return larger;
    if (range.without_value) {
      PTWOP_TRY(const types::Cell cell, types::doc_cell(shown->value, path));
      if (cell != types::Cell()) continue;
    }
    rows.push_back({its.type->place_name(row), std::move(*shown)});
  }
  if (run) PTWOP_CHECK(sort(*run));
  if (all) ranges.pop_front();
  return {};
}

/// Sorts the buffered rows from index `from` on by their value at `path`.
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

/// Refills the buffer if the cursor has passed its end. It stays empty at the end of the scan.
int Cursor::fill() {
  if (at < rows.size()) return SQLITE_OK;
  rows.clear();
  at = 0;
  QueryContext& context = *table().context;
  const engine::ChannelView& channel = *table().channel;
  engine::StateView state(*context.store, table().state_number, engine::ReadMode::any,
                          engine::first_shown(channel, context.wall_ms));
  state.omit_gone(*table().type, context.wall_ms, [&context] { return context.late(); });
  while (rows.empty() && !ranges.empty()) {
    if (context.late()) return SQLITE_INTERRUPT;
    if (const auto read = read_batch(state); !read) {
      if (context.late()) return SQLITE_INTERRUPT;
      context.failed = read.error();
      return SQLITE_ERROR;
    }
  }
  return SQLITE_OK;
}

struct Aux {
  engine::ChannelRef channel;
  QueryContext* context;
  std::vector<UnindexedPath> paths;
};

int connect(sqlite3* connection, void* aux, int, const char* const*, sqlite3_vtab** out, char**) {
  const Aux& its = *static_cast<Aux*>(aux);
  auto table = std::make_unique<Table>();
  table->channel = its.channel;
  table->type = its.channel->type.load();
  table->context = its.context;
  const auto joined = engine::check_joined(*its.context->store, its.channel->number);
  const auto moved = joined ? engine::partition_number(*its.context->store, its.channel->number, "")
                            : joined.error();
  if (!moved) {
    its.context->failed = moved.error();
    return SQLITE_ERROR;
  }
  table->state_number = moved->value_or(its.channel->number);
  auto indexed = types::doc_indexed(engine::StateView(*its.context->store, its.channel->number));
  if (!indexed) {
    its.context->failed = indexed.error();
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
    auto condition = Condition::offered(info, i, table.name(column), table.context->text);
    if (!condition || condition->collation != "binary") continue;
    if (condition->is_equality()) return {.column = column, .conditions = {std::move(*condition)}};
    if (column != kKey || table.in_order()) lookup.conditions.push_back(std::move(*condition));
  }
  return lookup;
}

int best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  Table& table = *static_cast<Table*>(vtab);
  // Use the first column with an equality condition, or else the first with any bound.
  Lookup lookup = lookup_by(table, kKey, info);
  for (int column = kIndexed; table.has_index(column) && !lookup.by_equality(); ++column)
    if (Lookup other = lookup_by(table, column, info);
        lookup.conditions.empty() || other.by_equality())
      lookup = std::move(other);
  int argument = 0;
  for (const Condition& condition : lookup.conditions) condition.request(info, ++argument);
  const bool bounded = argument > 0, equal = lookup.by_equality();
  const int order = info->nOrderBy == 1 ? info->aOrderBy[0].iColumn : -1;
  if (!bounded) lookup.column = table.has_index(order) ? order : +kKey;
  const bool by_key = lookup.column == kKey;
  lookup.ordered = order == lookup.column && (!by_key || table.in_order());
  lookup.backwards = lookup.ordered && info->aOrderBy[0].desc;
  info->orderByConsumed = lookup.ordered;
  const int each = by_key ? 1 : 20;  // estimated documents per indexed value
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
  const bool by_key = lookup.column == kKey;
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
  if (!by_key && lookup.conditions.empty()) cursor.ranges.push_back({.without_value = true});
  for (auto& [from, until] : ranges)
    cursor.ranges.push_back(
        {by_key ? types::Space::state : types::Space::index, std::move(from), std::move(until)});
  if (cursor.backwards) std::ranges::reverse(cursor.ranges);
  return cursor.fill();
}

int next(sqlite3_vtab_cursor* base) {
  Cursor& cursor = *static_cast<Cursor*>(base);
  ++cursor.at;
  return cursor.fill();
}

int eof(sqlite3_vtab_cursor* base) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  return cursor.at >= cursor.rows.size();
}

void set_text_result(sqlite3_context* to, std::string_view text) {
  sqlite3_result_text64(to, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

int column(sqlite3_vtab_cursor* base, sqlite3_context* to, int which) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  const auto& [place, shown] = cursor.rows[cursor.at];
  if (which == kKey) {
    set_text_result(to, place);
  } else if (which == kValue && cursor.table().type->is_sum()) {
    sqlite3_result_int64(to, ipld::CborReader(shown.value).integer());
  } else if (which == kValue) {
    std::string json;
    if (!ipld::append_json_from_cbor(json, shown.value)) return SQLITE_ERROR;
    set_text_result(to, json);
  } else if (which == kWriter && shown.writer) {
    set_text_result(to, access::did_from(*shown.writer));
  } else if (which == kTime && shown.writer) {
    sqlite3_result_int64(to, static_cast<sqlite3_int64>(shown.time_ms));
  } else if (which >= kIndexed) {
    const auto cell = types::doc_cell(shown.value, cursor.table().path(which));
    if (!cell) return SQLITE_ERROR;
    QueryContext& context = *cursor.table().context;
    context.has_read_paths = true;
    if (*cell != types::Cell()) context.unseen_paths.erase(cursor.table().path(which));
    if (const auto* whole = std::get_if<int64_t>(&*cell)) sqlite3_result_int64(to, *whole);
    if (const auto* real = std::get_if<double>(&*cell)) sqlite3_result_double(to, *real);
    if (const auto* text = std::get_if<std::string>(&*cell)) set_text_result(to, *text);
  }
  return SQLITE_OK;
}

/// Returns a hash of the key as the rowid. SQLite uses it to drop rows that several branches of an
/// OR find.
int row_number(sqlite3_vtab_cursor* base, sqlite3_int64* out) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  *out = static_cast<sqlite3_int64>(read_be64(ipld::sha256(cursor.rows[cursor.at].place)));
  return SQLITE_OK;
}

/// There is no xCreate, so the table exists under the module's name, and CREATE VIRTUAL TABLE
/// cannot use the module.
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
               QueryContext& context, std::vector<UnindexedPath> paths) {
  sqlite3_create_module_v2(connection, name.c_str(), &kModule,
                           new Aux{channel, &context, std::move(paths)},
                           [](void* aux) { delete static_cast<Aux*>(aux); });
}

}  // namespace ptwop::query
