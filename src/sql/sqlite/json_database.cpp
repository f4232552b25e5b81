#include "sql/sqlite/json_database.h"

#include <sqlite3.h>

#include "base/json_bytes.h"
#include "base/json_value.h"
#include "sql/sqlite/value.h"

namespace ptwop::sql {
namespace {

constexpr size_t kPreparedStatementsMax = 256;

/// A busy handler. `context` points to the function that reports a long wait.
int wait_for_lock(void* context, int attempts) {
  constexpr int kPauseMs = 5, kQuietAttempts = 1000;
  const auto& on_long_wait = *static_cast<const std::function<void()>*>(context);
  if (attempts == kQuietAttempts && on_long_wait) on_long_wait();
  sqlite3_sleep(kPauseMs);
  return 1;
}

int bind_json(sqlite3_stmt* statement, int index, const json::Value* value) {
  if (const auto scalar = value ? Value::from_json(*value) : Value())
    return scalar->bind(statement, index, /*copy=*/false);
  if (const auto bytes = json::as_bytes(*value))
    return Value::of_blob(*bytes).bind(statement, index);
  return Value::of_text(json::to_json(*value)).bind(statement, index);
}

}  // namespace

void JsonDatabase::Closer::operator()(sqlite3* connection) const { sqlite3_close_v2(connection); }
void JsonDatabase::Closer::operator()(sqlite3_stmt* statement) const {
  sqlite3_finalize(statement);
}

Result<JsonDatabase> JsonDatabase::open(const std::string& path,
                                        std::function<void()> on_long_wait) {
  sqlite3* connection = nullptr;
  const int status = sqlite3_open_v2(path.c_str(), &connection,
                                     SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr);
  JsonDatabase database(connection, path);
  if (status != SQLITE_OK) return database.error();
  database.on_long_wait_ = std::make_unique<std::function<void()>>(std::move(on_long_wait));
  sqlite3_busy_handler(connection, wait_for_lock, database.on_long_wait_.get());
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
    status = Value::of_text(arguments[i]).bind(statement, static_cast<int>(i + 1), /*copy=*/false);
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

Result<bool> JsonDatabase::use_wal() {
  int keeps = 1;
  sqlite3_file_control(connection_.get(), "main", SQLITE_FCNTL_PERSIST_WAL, &keeps);
  for (int attempts = 0;; ++attempts) {
    const auto mode = cell("PRAGMA journal_mode = WAL");
    if (mode) {
      PTWOP_CHECK(cell("PRAGMA schema_version"));  // The first read creates the two files.
      return *mode == "wal";
    }
    // SQLite does not call the busy handler here, because the statement has a read lock.
    if (sqlite3_errcode(connection_.get()) != SQLITE_BUSY) return mode.error();
    wait_for_lock(on_long_wait_.get(), attempts);
  }
}

bool JsonDatabase::empty_wal() {
  sqlite3_busy_handler(connection_.get(), nullptr, nullptr);
  const int status = sqlite3_wal_checkpoint_v2(connection_.get(), "main",
                                               SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr);
  sqlite3_busy_handler(connection_.get(), wait_for_lock, on_long_wait_.get());
  return status == SQLITE_OK;
}

}  // namespace ptwop::sql
