#include "sql/sqlite/json_database.h"

#include <sqlite3.h>

#include <cstdlib>

#include "base/json_value.h"

namespace ptwop::sql {
namespace {

constexpr size_t kPreparedStatementsMax = 256;

int wait_for_lock(void* on_long_wait, int attempts) {
  constexpr int kPauseMs = 5, kQuietAttempts = 1000;
  if (attempts == kQuietAttempts && on_long_wait) reinterpret_cast<void (*)()>(on_long_wait)();
  sqlite3_sleep(kPauseMs);
  return 1;
}

int bind_json(sqlite3_stmt* statement, int index, const json::Value* value) {
  using enum json::Kind;
  if (!value || value->is(null)) return sqlite3_bind_null(statement, index);
  if (value->is(boolean)) return sqlite3_bind_int(statement, index, value->boolean ? 1 : 0);
  if (value->is(integer)) return sqlite3_bind_int64(statement, index, value->integer);
  if (value->is(real)) return sqlite3_bind_double(statement, index, value->real);
  if (value->is(out_of_range))
    return sqlite3_bind_double(statement, index, std::strtod(value->text.c_str(), nullptr));
  if (value->is(string))
    return sqlite3_bind_text64(statement, index, value->text.data(), value->text.size(),
                               SQLITE_STATIC, SQLITE_UTF8);
  const json::Value* const encoded = json::member(*value, "/").find("bytes");
  if (const auto bytes = encoded ? from_base64(encoded->text) : std::nullopt)
    return sqlite3_bind_blob64(statement, index, bytes->data(), bytes->size(), SQLITE_TRANSIENT);
  const std::string text = json::to_json(*value);
  return sqlite3_bind_text64(statement, index, text.data(), text.size(), SQLITE_TRANSIENT,
                             SQLITE_UTF8);
}

}  // namespace

void JsonDatabase::Closer::operator()(sqlite3* connection) const { sqlite3_close_v2(connection); }
void JsonDatabase::Closer::operator()(sqlite3_stmt* statement) const {
  sqlite3_finalize(statement);
}

Result<JsonDatabase> JsonDatabase::open(const std::string& path, void (*on_long_wait)()) {
  sqlite3* connection = nullptr;
  const int status = sqlite3_open_v2(path.c_str(), &connection,
                                     SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr);
  JsonDatabase database(connection, path);
  if (status != SQLITE_OK) return database.error();
  database.on_long_wait_ = reinterpret_cast<void*>(on_long_wait);
  sqlite3_busy_handler(connection, wait_for_lock, database.on_long_wait_);
  return database;
}

Error JsonDatabase::error() const {
  return fail(Code::internal, "{}: {}.", path_, sqlite3_errmsg(connection_.get()));
}

Result<sqlite3_stmt*> JsonDatabase::prepare(const std::string& sql) {
  if (const auto known = statements_.find(sql); known != statements_.end())
    return known->second.get();
  if (statements_.size() == kPreparedStatementsMax) statements_.clear();
  sqlite3_stmt* statement = nullptr;
  if (sqlite3_prepare_v2(connection_.get(), sql.c_str(), -1, &statement, nullptr) != SQLITE_OK)
    return error();
  statements_[sql].reset(statement);
  return statement;
}

Result<void> JsonDatabase::run(const std::string& sql, const Arguments& arguments) {
  PTWOP_TRY(sqlite3_stmt* const statement, prepare(sql));
  int status = SQLITE_OK;
  for (size_t i = 0; i < arguments.size() && status == SQLITE_OK; ++i)
    status = bind_json(statement, static_cast<int>(i + 1), arguments[i]);
  while (status == SQLITE_OK || status == SQLITE_ROW) status = sqlite3_step(statement);
  Result<void> outcome = status == SQLITE_DONE ? Result<void>() : error();
  sqlite3_reset(statement);
  return outcome;
}

Result<JsonDatabase::Rows> JsonDatabase::rows(const std::string& sql,
                                              const std::vector<std::string>& arguments) {
  PTWOP_TRY(sqlite3_stmt* const statement, prepare(sql));
  int status = SQLITE_OK;
  for (size_t i = 0; i < arguments.size() && status == SQLITE_OK; ++i)
    status = sqlite3_bind_text64(statement, static_cast<int>(i + 1), arguments[i].data(),
                                 arguments[i].size(), SQLITE_STATIC, SQLITE_UTF8);
  Rows all;
  if (status == SQLITE_OK) status = sqlite3_step(statement);
  for (; status == SQLITE_ROW; status = sqlite3_step(statement)) {
    std::vector<std::string>& row = all.emplace_back();
    for (int i = 0; i < sqlite3_column_count(statement); ++i) {
      const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(statement, i));
      row.emplace_back(text ? text : "", static_cast<size_t>(sqlite3_column_bytes(statement, i)));
    }
  }
  Result<Rows> outcome = status == SQLITE_DONE ? Result<Rows>(std::move(all)) : error();
  sqlite3_reset(statement);
  return outcome;
}

Result<std::string> JsonDatabase::cell(const std::string& sql,
                                       const std::vector<std::string>& arguments) {
  PTWOP_TRY(Rows all, rows(sql, arguments));
  return all.empty() ? std::string() : std::move(all.front().front());
}

int64_t JsonDatabase::changes() const { return sqlite3_total_changes64(connection_.get()); }

std::string JsonDatabase::collation(const std::string& table, const std::string& column) const {
  const char* name = nullptr;
  sqlite3_table_column_metadata(connection_.get(), "main", table.c_str(), column.c_str(), nullptr,
                                &name, nullptr, nullptr, nullptr);
  return name ? name : "";
}

void JsonDatabase::refuse_double_quoted_strings() {
  sqlite3_db_config(connection_.get(), SQLITE_DBCONFIG_DQS_DDL, 0, nullptr);
}

void JsonDatabase::keep_wal_files() {
  int keeps = 1;
  sqlite3_file_control(connection_.get(), "main", SQLITE_FCNTL_PERSIST_WAL, &keeps);
}

bool JsonDatabase::empty_wal() {
  sqlite3_busy_handler(connection_.get(), nullptr, nullptr);
  const int status = sqlite3_wal_checkpoint_v2(connection_.get(), "main",
                                               SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr);
  sqlite3_busy_handler(connection_.get(), wait_for_lock, on_long_wait_);
  return status == SQLITE_OK;
}

}  // namespace ptwop::sql
