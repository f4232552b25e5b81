#include "query/channel_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <vector>

#include "access/identity.h"
#include "base/limits.h"
#include "ipld/dag_json.h"
#include "types/doc_index.h"
#include "types/keys.h"

namespace ptwop::query {
namespace {

constexpr size_t kRowsAhead = 256;  ///< Are read at a time.
constexpr size_t kBytesAhead = 256 << 10;
constexpr size_t kRowBytes = 128;          ///< What a row takes beside its data.
constexpr size_t kTogetherMax = 64 << 20;  ///< Bytes of rows that have to be put in order.
/// The last ones, from kIndexed on, are the indexed paths.
enum Column { kPlace, kValue, kWriter, kTime, kIndexed };

/// How a question uses a column: a bit for each bound that it gives, in this order, and whether the
/// rows have to be in its order. The column's number stands above them.
enum Use {
  kEqual = 1,
  kFrom = 2,
  kAfter = 4,
  kUpto = 8,
  kBefore = 16,
  kOrdered = 32,
  kBackwards = 64
};
constexpr int kBounds = kEqual | kFrom | kAfter | kUpto | kBefore;
constexpr int kUses[] = {kEqual, kFrom, kAfter, kUpto, kBefore};
constexpr int kColumnShift = 8;

struct Table : sqlite3_vtab {
  engine::ChannelRef channel;
  const types::Type* type = nullptr;
  Moment* moment = nullptr;
  std::vector<std::string> indexed;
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
  table->indexed = std::move(*indexed);
  const std::string declared =
      fmt::format("CREATE TABLE x({})", columns_of(*table->type, table->indexed));
  const int code = sqlite3_declare_vtab(connection, declared.c_str());
  if (code == SQLITE_OK) *out = table.release();
  return code;
}

int disconnect(sqlite3_vtab* table) {
  delete static_cast<Table*>(table);
  return SQLITE_OK;
}

int use_of(int operation) {
  switch (operation) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
      return kEqual;
    case SQLITE_INDEX_CONSTRAINT_GE:
      return kFrom;
    case SQLITE_INDEX_CONSTRAINT_GT:
      return kAfter;
    case SQLITE_INDEX_CONSTRAINT_LE:
      return kUpto;
    case SQLITE_INDEX_CONSTRAINT_LT:
      return kBefore;
    default:
      return 0;
  }
}

int best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  const Table& table = *static_cast<Table*>(vtab);
  const auto bound = [&](int i, int column) {
    const auto& one = info->aConstraint[i];
    const bool usable = one.iColumn == column && one.usable &&
                        std::strcmp(sqlite3_vtab_collation(info, i), "BINARY") == 0;
    return usable && (column != kPlace || table.in_order() || use_of(one.op) == kEqual)
               ? use_of(one.op)
               : 0;
  };
  // The first column that is to equal something, else the first that has any bound.
  int column = kPlace, uses = 0, argument = 0;
  const int columns = kIndexed + static_cast<int>(table.indexed.size());
  for (int one = kPlace; one < columns && !(uses & kEqual); one = std::max(one + 1, +kIndexed)) {
    int its = 0;
    for (int i = 0; i < info->nConstraint; ++i) its |= bound(i, one);
    if (uses == 0 || its & kEqual) column = one, uses = its;
  }
  if (uses & kEqual) uses = kEqual;
  for (const int use : kUses)
    for (int i = 0, used = 0; uses & use && i < info->nConstraint && !used; ++i)
      if (bound(i, column) == use) used = info->aConstraintUsage[i].argvIndex = ++argument;
  const int order = info->nOrderBy == 1 ? info->aOrderBy[0].iColumn : -1;
  if (uses == 0) column = order >= kIndexed ? order : +kPlace;
  if (order == column && (column != kPlace || table.in_order())) {
    info->orderByConsumed = 1;
    uses |= kOrdered | (info->aOrderBy[0].desc ? kBackwards : 0);
  }
  info->idxNum = uses | column << kColumnShift;
  const int one = column == kPlace ? 1 : 20;  // documents that have one value there
  info->estimatedRows = uses & kEqual ? one : uses & kBounds ? 10'000 : 1'000'000;
  info->estimatedCost = static_cast<double>(info->estimatedRows);
  const std::string word(column == kPlace ? table.type->place_word()
                                          : table.indexed[static_cast<size_t>(column - kIndexed)]);
  info->idxStr = sqlite3_mprintf("%s%s", word.c_str(),
                                 uses & kEqual    ? "="
                                 : uses & kBounds ? " in a range"
                                                  : ": all");
  info->needToFreeIdxStr = 1;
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

/// A value that the question compares with; a blob is none that documents have.
types::Cell cell_of(sqlite3_value* value) {
  switch (sqlite3_value_type(value)) {
    case SQLITE_INTEGER:
      return sqlite3_value_int64(value);
    case SQLITE_FLOAT:
      return sqlite3_value_double(value);
    case SQLITE_TEXT:
      if (const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value)))
        return std::string(text, static_cast<size_t>(sqlite3_value_bytes(value)));
      return {};
    default:
      return {};
  }
}

/// Those documents that have something at the path, within the bounds; without any, also the
/// others, which SQLite has before all else.
void look_by_path(Cursor& cursor, int uses, sqlite3_value** values) {
  Cursor::Range range{types::Space::index, types::doc_index_rows(cursor.path)};
  range.until = types::after_prefix(range.from);
  bool none = false;
  for (const int use : kUses) {
    if (!(uses & use)) continue;
    sqlite3_value* const value = *values++;
    none |= sqlite3_value_type(value) == SQLITE_NULL;  // nothing compares with it
    const types::Cell cell = cell_of(value);
    if (cell == types::Cell()) continue;
    const Bytes rows = types::doc_index_rows(cursor.path, cell);
    if (use & (kEqual | kFrom | kAfter)) range.from = std::max(range.from, rows);
    if (use & (kEqual | kUpto | kBefore))
      range.until = std::min(range.until, types::after_prefix(rows));
  }
  if (none) return;
  cursor.ranges.push_back(std::move(range));
  const auto end = cursor.backwards ? cursor.ranges.end() : cursor.ranges.begin();
  if (!(uses & kBounds)) cursor.ranges.insert(end, {.lacking = true});
}

void look_by_place(Cursor& cursor, int uses, sqlite3_value** values) {
  const types::Type& type = *cursor.table().type;
  Cursor::Range range;
  for (const int use : kUses) {
    if (!(uses & use)) continue;
    sqlite3_value* const value = *values++;
    const int kind = sqlite3_value_type(value);
    if (kind == SQLITE_NULL) return;
    if (kind != SQLITE_TEXT) continue;  // a number may equal several texts
    const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
    if (!text) continue;
    const Bytes place(text, static_cast<size_t>(sqlite3_value_bytes(value)));
    const auto row = type.row_named(place);
    if (use == kEqual && !row) return;
    if (!row) continue;
    if (use & (kEqual | kFrom | kAfter)) range.from = std::max(range.from, *row);
    if (use & (kEqual | kUpto | kBefore)) {
      const Bytes after = *row + '\0';
      range.until = range.until.empty() ? after : std::min(range.until, after);
    }
  }
  cursor.ranges.push_back(std::move(range));
}

// SQLite looks at every row once more, so bounds may be wider than what was asked.
int filter(sqlite3_vtab_cursor* base, int uses, const char*, int, sqlite3_value** values) {
  Cursor& cursor = *static_cast<Cursor*>(base);
  cursor.ranges.clear();
  cursor.rows.clear();
  cursor.at = 0;
  cursor.ordered = uses & kOrdered;
  cursor.backwards = uses & kBackwards;
  const int column = uses >> kColumnShift;
  if (column == kPlace) {
    look_by_place(cursor, uses, values);
  } else {
    cursor.path = cursor.table().indexed[static_cast<size_t>(column - kIndexed)];
    look_by_path(cursor, uses, values);
  }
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
    const auto& path = cursor.table().indexed[static_cast<size_t>(which - kIndexed)];
    const auto cell = types::doc_cell(shown.value, path);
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
  for (const std::string& path : indexed) {
    columns += ", \"";
    for (const char c : path) columns.append(c == '"' ? 2 : 1, c);
    columns += '"';
  }
  return columns;
}

void add_table(sqlite3* connection, const std::string& name, const engine::ChannelRef& channel,
               Moment& moment) {
  sqlite3_create_module_v2(connection, name.c_str(), &kModule, new Aux{channel, &moment},
                           [](void* aux) { delete static_cast<Aux*>(aux); });
}

}  // namespace ptwop::query
