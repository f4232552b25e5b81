#include "sql/query/channel_table.h"

#include <fmt/format.h>

#include <deque>
#include <vector>

#include "access/identity.h"
#include "ipld/dag_json.h"
#include "sql/query/lookup.h"
#include "sql/sqlite/statement.h"
#include "types/doc_index.h"

namespace ptwop::query {
namespace {

struct Table : sqlite3_vtab, ChannelColumns {
  engine::ChannelRef channel;
  uint32_t state_number = 0;  ///< ChannelView::state in the store snapshot of the query.
  QueryContext* context = nullptr;
  std::deque<Lookup> lookups;
};

struct Cursor : sqlite3_vtab_cursor {
  std::optional<ChannelScan> scan;
  std::vector<ScannedRow> rows;  ///< Empty at the end of the scan.
  size_t at = 0;

  const Table& table() const { return *static_cast<const Table*>(pVtab); }
  std::string key() const { return table().type->place_name(rows[at].key); }
  int fail_with(const Error& error) const {
    if (table().context->late()) return SQLITE_INTERRUPT;
    table().context->failed = error;
    return SQLITE_ERROR;
  }
  int read_batch() {
    rows.clear();
    at = 0;
    auto batch = scan->next_batch();
    if (!batch) return fail_with(batch.error());
    rows = std::move(*batch);
    return SQLITE_OK;
  }
};

struct Aux {
  engine::ChannelRef channel;
  QueryContext* context;
  std::vector<UnindexedPath> paths;
};

Result<void> read_layout(Table& table) {
  const engine::StoreReader& store = *table.context->store;
  const uint32_t number = table.channel->number;
  PTWOP_CHECK(engine::check_joined(store, number));
  PTWOP_TRY(const auto moved, engine::partition_number(store, number, ""));
  table.state_number = moved.value_or(number);
  const engine::StateView state(store, number);
  PTWOP_TRY(table.paths, types::doc_indexed(state));
  table.indexed = static_cast<int>(table.paths.size());
  PTWOP_TRY(table.indexes_have_nulls, types::doc_indexes_have_nulls(state));
  return {};
}

int connect(sqlite3* connection, void* aux, int, const char* const*, sqlite3_vtab** out, char**) {
  const Aux& its = *static_cast<Aux*>(aux);
  auto table = std::make_unique<Table>();
  table->channel = its.channel;
  table->type = its.channel->type.load();
  table->context = its.context;
  if (const auto read = read_layout(*table); !read) {
    its.context->failed = read.error();
    return SQLITE_ERROR;
  }
  std::string columns = columns_of(*table->type, table->paths);
  for (const auto& [path, hidden] : its.paths) {
    // HIDDEN without a type would give the column numeric affinity.
    columns += fmt::format(", {} BLOB{}", sql::quote_name(path), hidden ? " HIDDEN" : "");
    table->paths.push_back(path);
  }
  if (table->is_log()) columns += ", log_order TEXT HIDDEN";
  const int code =
      sqlite3_declare_vtab(connection, fmt::format("CREATE TABLE x({})", columns).c_str());
  if (code == SQLITE_OK) *out = table.release();
  return code;
}

int disconnect(sqlite3_vtab* table) {
  delete static_cast<Table*>(table);
  return SQLITE_OK;
}

int best_index(sqlite3_vtab* vtab, sqlite3_index_info* info) {
  Table& table = *static_cast<Table*>(vtab);
  info->idxNum = static_cast<int>(table.lookups.size());
  table.lookups.push_back(choose_lookup(table, table.context->text, info));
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
  auto plan = plan_scan(table, lookup, operands,
                        engine::StateView(*table.context->store, table.state_number));
  if (!plan) return cursor.fail_with(plan.error());
  cursor.scan.emplace(*table.context, *table.channel, table.state_number, std::move(*plan));
  return cursor.read_batch();
}

int next(sqlite3_vtab_cursor* base) {
  Cursor& cursor = *static_cast<Cursor*>(base);
  return ++cursor.at < cursor.rows.size() ? SQLITE_OK : cursor.read_batch();
}

int eof(sqlite3_vtab_cursor* base) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  return cursor.at >= cursor.rows.size();
}

int column(sqlite3_vtab_cursor* base, sqlite3_context* to, int which) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  const auto& [key, shown] = cursor.rows[cursor.at];
  if (which == kKey) {
    sql::Value::of_text(cursor.key()).set_result(to);
  } else if (which == cursor.table().order_column()) {
    sql::Value::of_text(log_order_of(key)).set_result(to);
  } else if (which == kValue && cursor.table().type->is_sum()) {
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
    const auto cell = types::doc_cell(shown.value, cursor.table().path(which));
    if (!cell) return SQLITE_ERROR;
    QueryContext& context = *cursor.table().context;
    context.has_read_paths = true;
    if (*cell != types::Cell()) context.unseen_paths.erase(cursor.table().path(which));
    sql::Value::of(*cell).set_result(to);
  }
  return SQLITE_OK;
}

/// Returns a hash of the key as the rowid. SQLite uses it to drop rows that several branches of an
/// OR find.
int row_number(sqlite3_vtab_cursor* base, sqlite3_int64* out) {
  const Cursor& cursor = *static_cast<Cursor*>(base);
  *out = static_cast<sqlite3_int64>(read_be64(ipld::sha256(cursor.key())));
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
  for (const std::string& path : indexed) columns += ", " + sql::quote_name(path);
  return columns;
}

void add_table(sqlite3* connection, const std::string& name, const engine::ChannelRef& channel,
               QueryContext& context, std::vector<UnindexedPath> paths) {
  sqlite3_create_module_v2(connection, name.c_str(), &kModule,
                           new Aux{channel, &context, std::move(paths)},
                           [](void* aux) { delete static_cast<Aux*>(aux); });
}

}  // namespace ptwop::query
