// Helpers for running a SQLite statement: limits, preparing, binding arguments, encoding rows as
// JSON and converting errors.
#pragma once
#include <string>

#include "base/json.h"
#include "sql/sqlite/bounds.h"
#include "sql/sqlite/value.h"

namespace ptwop::sql {

/// These lengths are limited because one call of a built-in function cannot be interrupted, and
/// LIKE takes quadratic time.
inline constexpr int kTextBytesMax = 1 << 20, kPatternBytesMax = 1000;
inline constexpr int kProgressInterval = 10'000;

/// Sets the limits for a connection that runs untrusted statements, and replaces its slow functions
/// (functions.h) and LIKE. The first call also sets the process-wide limit on SQLite's heap.
Result<void> apply_limits(sqlite3* connection);

/// Fails with too_large if SQLite's heap is so full that transactions may soon run out of memory. A
/// query must then abort, because SQLite does not report which connection uses the memory.
Result<void> check_query_memory();

/// Converts SQLite's last error to invalid_params (an SQL error), timed_out, too_large or corrupt.
/// If `sql`, the text being prepared, is given, the error includes the offset in it.
Error sqlite_error(sqlite3* connection, int code, std::string_view sql = {});

/// Succeeds if `code` is SQLITE_OK, and otherwise returns sqlite_error().
Result<void> checked(sqlite3* connection, int code);
/// The error for a query that writes.
Error not_read_only();

/// Opens a connection without a mutex, and returns a SQLite result code. `to` may be set even after
/// a failure, to hold its message.
int open_database(Handle& to, const char* name, int flags, const char* vfs = nullptr);
/// Opens an empty database in memory, with the limits of apply_limits().
Result<Handle> open_in_memory();
/// Runs the daemon's own statements, and returns a SQLite result code.
int run_script(sqlite3* connection, const char* sql);
/// Registers a scalar function. `data` is its sqlite3_user_data().
Result<void> add_function(sqlite3* connection, const char* name, int arity, int flags, void* data,
                          void (*call)(sqlite3_context*, int, sqlite3_value**));

/// Quotes `name` as a SQL identifier.
std::string quote_name(std::string_view name);

/// Prepares `sql`. Fails unless it contains exactly one statement.
Result<Statement> prepare(sqlite3* connection, std::string_view sql);

/// True if the statement only reads, and has result columns.
bool is_query(sqlite3_stmt* statement);
/// Steps a statement. Returns false at its end.
Result<bool> next_row(sqlite3_stmt* statement);
/// Runs a bound statement to its end, and resets it. Calls `visit`, if set, for each row until it
/// returns false.
using VisitRow = std::function<bool(sqlite3_stmt*)>;
Result<void> run_statement(sqlite3_stmt* statement, const VisitRow& visit = nullptr);
/// Prepares and runs one statement. `argument` is the value of its parameter, if it has one.
Result<void> execute(sqlite3* connection, std::string_view sql, const VisitRow& visit = nullptr,
                     std::string_view argument = {});
/// Like execute(), and returns whether the query has a row.
Result<bool> finds_row(sqlite3* connection, std::string_view sql);
/// Returns an empty string for NULL.
std::string text_at(sqlite3_stmt* row, int column);

/// Binds `args`: an array, an object for :name parameters, or null. If `exact`, every parameter
/// needs a value, and bytes are bound as a blob. Otherwise, as in query.run, a missing named
/// parameter is NULL, and bytes are bound as their JSON text.
Result<void> bind(sqlite3_stmt* statement, const json::Value* args, bool exact);

/// Sets the result of a function. Fails unless Value::append_json() can produce `value`.
Result<void> set_result(sqlite3_context* to, const json::Value& value);

/// Appends the current row as a JSON object keyed by column name.
void append_object(std::string& out, sqlite3_stmt* row);

/// Appends `"columns":[…]`.
void append_columns(std::string& out, sqlite3_stmt* statement);

/// Appends `,"declared_types":[…]`, with null for a column that is an expression or has no type.
void append_declared_types(std::string& out, sqlite3_stmt* statement);

/// Appends the current row as a JSON array. Returns false, and leaves a part of the row in `out`,
/// if `out` grows beyond `size_max`.
bool append_row(std::string& out, sqlite3_stmt* row, size_t size_max);
/// The error for a row that does not fit into a response.
Error row_too_large();

/// Steps the statement and appends `"columns":[…],"rows":[[…],…],"more":…`. A statement that writes
/// runs to its end even if rows are left out, and so does one with a Bounds::spool. With `resume`,
/// output starts at the current row, which an earlier call left out when it reported `more`.
Result<void> append_rows(std::string& out, sqlite3_stmt* statement, const Bounds& bounds,
                         bool resume = false);

}  // namespace ptwop::sql
