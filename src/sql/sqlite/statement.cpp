#include "sql/sqlite/statement.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <set>

#include "base/json_lazy.h"
#include "ipld/dag_cbor.h"
#include "ipld/dag_json.h"
#include "sql/sqlite/functions.h"
#include "sql/sqlite/patterns.h"
#include "sql/sqlite/spool.h"

namespace ptwop::sql {
namespace {

/// Limits on SQLite's heap, over all connections. Queries abort at the lower one, which reserves
/// the rest for transactions.
constexpr sqlite3_int64 kMemoryMax = 64 << 20, kQueryMemoryMax = 48 << 20;

/// A longer declared type is reported as null, because a result can repeat it in 2,000 columns.
constexpr size_t kDeclaredTypeBytesMax = 256;

Error no_memory() {
  return fail(Code::too_large,
              "The statement needs more memory than the daemon has free, or than is left of the "
              "64 MiB that all SQL statements share. Select fewer rows, or sort by an indexed "
              "column.");
}

/// Returns nullopt unless `cbor` is a string of bytes.
std::optional<Value> blob_in(BytesView cbor) {
  ipld::CborReader in(cbor);
  if (in.peek() != ipld::CborKind::bytes) return std::nullopt;
  return Value::of_blob(in.bytes());
}

Result<void> bind(sqlite3_stmt* to, int index, const json::Value& value, bool exact) {
  const auto bind_to = [&](const Value& one) {
    return checked(sqlite3_db_handle(to), one.bind(to, index));
  };
  if (const auto scalar = Value::from_json(value)) return bind_to(*scalar);
  if (value.is(json::Kind::out_of_range))
    return fail(Code::invalid_params,
                "Argument {} is out of range: integers have 64 bits, and infinity is written 9e999 "
                "or -9e999.",
                index);
  const auto cbor = ipld::cbor_from_json(value);
  if (!cbor) return fail(Code::invalid_params, "Argument {}: {}", index, cbor.error().message);
  if (const auto blob = blob_in(*cbor); blob && exact) return bind_to(*blob);
  std::string text;  // An array or object is bound as the JSON text that a `value` column shows.
  PTWOP_CHECK(ipld::append_json_from_cbor(text, *cbor));
  return bind_to(Value::of_text(text));
}

/// SQLite reports the EXPLAIN of a write as a write, although it runs nothing.
bool writes_database(sqlite3_stmt* statement) {
  return !sqlite3_stmt_readonly(statement) && !sqlite3_stmt_isexplain(statement);
}

/// Names the violated constraint, so that a client can tell a duplicate key from other errors.
std::string_view constraint_of(int extended_code) {
  switch (extended_code) {
    case SQLITE_CONSTRAINT_UNIQUE:
    case SQLITE_CONSTRAINT_PRIMARYKEY:
    case SQLITE_CONSTRAINT_ROWID:
      return "unique";
    case SQLITE_CONSTRAINT_NOTNULL:
      return "not_null";
    case SQLITE_CONSTRAINT_CHECK:
      return "check";
    case SQLITE_CONSTRAINT_FOREIGNKEY:
      return "foreign_key";
    case SQLITE_CONSTRAINT_TRIGGER:
      return "trigger";
    default:
      return "other";
  }
}

}  // namespace

void Closing::operator()(sqlite3* connection) const { sqlite3_close_v2(connection); }
void Closing::operator()(sqlite3_stmt* statement) const { sqlite3_finalize(statement); }

Result<void> apply_limits(sqlite3* connection) {
  static const bool bounded = sqlite3_hard_heap_limit64(kMemoryMax) >= 0;
  if (!bounded) return sqlite_error(connection, SQLITE_ERROR);
  sqlite3_limit(connection, SQLITE_LIMIT_ATTACHED, 0);
  sqlite3_limit(connection, SQLITE_LIMIT_WORKER_THREADS, 0);
  sqlite3_limit(connection, SQLITE_LIMIT_LENGTH, kTextBytesMax);
  sqlite3_limit(connection, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, kPatternBytesMax);
  // Otherwise a view or trigger could not search an FTS5 table or read pragma_table_info. SQLite
  // still bars the functions and tables that it marks as dangerous from every schema.
  sqlite3_db_config(connection, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1, nullptr);
  PTWOP_CHECK(replace_slow_functions(connection));
  return replace_like(connection, false);
}

Result<void> check_query_memory() {
  return sqlite3_memory_used() < kQueryMemoryMax ? Result<void>() : no_memory();
}

Error sqlite_error(sqlite3* connection, int code, std::string_view sql) {
  const char* const reason = connection ? sqlite3_errmsg(connection) : sqlite3_errstr(code);
  switch (code & 0xff) {
    case SQLITE_INTERRUPT:
      return fail(Code::timed_out,
                  "The statement took too long. Narrow it, or increase \"timeout_ms\".");
    case SQLITE_NOMEM:
      return no_memory();
    case SQLITE_TOOBIG:
      return fail(Code::too_large, "A SQL value or table row must not exceed 1 MiB.");
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
      return fail(Code::corrupt, "The database is damaged. SQLite says: {}.", reason);
    default:
      break;
  }
  Error error = fail(Code::invalid_params, "SQLite says: {}.", reason);
  if (connection && (code & 0xff) == SQLITE_CONSTRAINT)
    error.data =
        fmt::format(R"("constraint":"{}")", constraint_of(sqlite3_extended_errcode(connection)));
  const int bytes = sql.empty() ? -1 : sqlite3_error_offset(connection);
  if (bytes >= 0 && static_cast<size_t>(bytes) <= sql.size()) {
    const auto before = std::count_if(sql.begin(), sql.begin() + bytes,
                                      // Counts UTF-8 characters.
                                      [](char c) { return (c & 0xc0) != 0x80; });
    error.message = fmt::format("At character {}: {}.", before + 1, reason);
    error.data = fmt::format(R"("offset":{})", before);
  }
  return error;
}

Result<void> checked(sqlite3* connection, int code) {
  return code == SQLITE_OK ? Result<void>() : sqlite_error(connection, code);
}

Error not_read_only() {
  return fail(Code::invalid_params, "A query must be read-only. Use SELECT.");
}

int open_database(Handle& to, const char* name, int flags, const char* vfs) {
  sqlite3* made = nullptr;
  const int code = sqlite3_open_v2(name, &made, flags | SQLITE_OPEN_NOMUTEX, vfs);
  to.reset(made);
  return code;
}

Result<Handle> open_in_memory() {
  Handle handle;
  const int code = open_database(handle, ":memory:", SQLITE_OPEN_READWRITE);
  PTWOP_CHECK(checked(handle.get(), code));
  PTWOP_CHECK(apply_limits(handle.get()));
  return handle;
}

int run_script(sqlite3* connection, const char* sql) {
  return sqlite3_exec(connection, sql, nullptr, nullptr, nullptr);
}

Result<void> add_function(sqlite3* connection, const char* name, int arity, int flags, void* data,
                          void (*call)(sqlite3_context*, int, sqlite3_value**)) {
  return checked(connection, sqlite3_create_function(connection, name, arity, SQLITE_UTF8 | flags,
                                                     data, call, nullptr, nullptr));
}

std::string quote_name(std::string_view name) {
  std::string out = "\"";
  for (const char c : name) out.append(c == '"' ? 2 : 1, c);
  return out += '"';
}

Result<Statement> prepare(sqlite3* connection, std::string_view sql) {
  sqlite3_stmt* made = nullptr;
  const char* rest = nullptr;
  const int code =
      sqlite3_prepare_v2(connection, sql.data(), static_cast<int>(sql.size()), &made, &rest);
  Statement statement(made);
  if (code != SQLITE_OK) return sqlite_error(connection, code, sql);
  const char* const end = sql.data() + sql.size();
  bool one = made != nullptr;
  while (one && rest < end) {  // only empty statements and comments may follow
    sqlite3_stmt* second = nullptr;
    const char* const from = rest;
    one = sqlite3_prepare_v2(connection, from, static_cast<int>(end - from), &second, &rest) ==
              SQLITE_OK &&
          !second && rest > from;
    sqlite3_finalize(second);
  }
  if (!one) return fail(Code::invalid_params, "\"sql\" must contain exactly one statement.");
  return statement;
}

bool is_query(sqlite3_stmt* statement) {
  return !writes_database(statement) && sqlite3_column_count(statement) > 0;
}

Result<bool> next_row(sqlite3_stmt* statement) {
  const int code = sqlite3_step(statement);
  if (code == SQLITE_ROW || code == SQLITE_DONE) return code == SQLITE_ROW;
  return sqlite_error(sqlite3_db_handle(statement), code);
}

Result<void> run_statement(sqlite3_stmt* statement, const VisitRow& visit) {
  Result<bool> found = next_row(statement);
  while (found && *found && (!visit || visit(statement))) found = next_row(statement);
  sqlite3_reset(statement);
  return found ? Result<void>() : found.error();
}

Result<void> execute(sqlite3* connection, std::string_view sql, const VisitRow& visit,
                     std::string_view argument) {
  PTWOP_TRY(const Statement statement, prepare(connection, sql));
  if (sqlite3_bind_parameter_count(statement.get()) > 0)
    Value::of_text(argument).bind(statement.get(), 1, false);
  return run_statement(statement.get(), visit);
}

Result<bool> finds_row(sqlite3* connection, std::string_view sql) {
  bool found = false;
  PTWOP_CHECK(execute(connection, sql, [&](sqlite3_stmt*) { return !(found = true); }));
  return found;
}

std::string text_at(sqlite3_stmt* row, int column) {
  const auto* const text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
  return text ? text : "";
}

Result<void> bind(sqlite3_stmt* statement, const json::Value* args, bool exact) {
  const int wanted = sqlite3_bind_parameter_count(statement);
  if (!args || !args->is(json::Kind::object)) {
    const size_t given = args ? json::count(*args) : 0;
    if (given != static_cast<size_t>(wanted))
      return fail(Code::invalid_params, "\"args\" has {} values, and the statement takes {}.",
                  given, wanted);
    int index = 0;
    if (args)
      for (const json::Value& value : json::Items(*args))
        PTWOP_CHECK(bind(statement, ++index, value, exact));
    return {};
  }
  std::set<std::string, std::less<>> names;
  for (const auto& [name, value] : json::Members(*args)) {
    const int index = sqlite3_bind_parameter_index(statement, (":" + name).c_str());
    if (index == 0)
      return fail(Code::invalid_params, "The statement has no parameter :{}.", name.substr(0, 64));
    PTWOP_CHECK(bind(statement, index, value, exact));
    names.insert(name);
  }
  for (int i = 1; exact && i <= wanted; ++i) {
    const char* const name = sqlite3_bind_parameter_name(statement, i);
    if (!name || !names.contains(name + 1))
      return fail(Code::invalid_params, "\"args\" has no value for {}.", name ? name : "?");
  }
  return {};
}

Result<void> set_result(sqlite3_context* to, const json::Value& value) {
  std::optional<Value> result = Value::from_json(value);
  const Result<Bytes> cbor = result ? Bytes() : ipld::cbor_from_json(value);
  if (!result && cbor) result = blob_in(*cbor);
  if (!result)
    return fail(Code::invalid_params,
                "a user-defined function must return null, a 64-bit number, text or bytes");
  result->set_result(to);
  return {};
}

void append_object(std::string& out, sqlite3_stmt* row) {
  out += '{';
  for (int i = 0; i < sqlite3_column_count(row); ++i) {
    if (i > 0) out += ',';
    json::append_string(out, sqlite3_column_name(row, i));
    out += ':';
    Value::at(row, i).append_json(out);
  }
  out += '}';
}

void append_columns(std::string& out, sqlite3_stmt* statement) {
  json::Writer names(out += R"("columns":[)");
  for (int i = 0; i < sqlite3_column_count(statement); ++i)
    names.string(sqlite3_column_name(statement, i));
  names.end_array();
}

void append_declared_types(std::string& out, sqlite3_stmt* statement) {
  json::Writer types(out += R"(,"declared_types":[)");
  for (int i = 0; i < sqlite3_column_count(statement); ++i) {
    const char* const declared = sqlite3_column_decltype(statement, i);
    const std::string_view type = declared ? declared : "";
    types.string_or_null(type.size() <= kDeclaredTypeBytesMax && valid_utf8(type) ? type : "");
  }
  types.end_array();
}

bool append_row(std::string& out, sqlite3_stmt* row, size_t size_max) {
  const int columns = sqlite3_column_count(row);
  out += '[';
  for (int i = 0; i < columns && out.size() <= size_max; ++i) {
    if (i > 0) out += ',';
    Value::at(row, i).append_json(out);
  }
  out += ']';
  return out.size() <= size_max;
}

Error row_too_large() {
  return fail(Code::too_large,
              "A single row exceeds the response size limit. Select fewer columns.");
}

Result<void> append_rows(std::string& out, sqlite3_stmt* row, const Bounds& bounds, bool resume) {
  const bool writes = writes_database(row);
  append_columns(out, row);
  out += R"(,"rows":[)";
  const size_t begun = out.size();
  size_t rows = 0;
  bool more = false;
  int code = resume ? SQLITE_ROW : sqlite3_step(row);
  for (; code == SQLITE_ROW; code = sqlite3_step(row)) {
    more = more || rows == bounds.rows || out.size() - begun >= bounds.bytes;
    if (!more) {
      const size_t whole = out.size();
      if (rows > 0) out += ',';
      if (append_row(out, row, begun + 2 * bounds.bytes)) {
        ++rows;
        continue;
      }
      if (rows == 0 && !writes) return row_too_large();
      out.resize(whole);
      more = true;
    }
    const bool spooled = bounds.spool && bounds.spool->add(row, bounds);
    if (!spooled && !writes) break;
  }
  if (code != SQLITE_ROW && code != SQLITE_DONE) return sqlite_error(sqlite3_db_handle(row), code);
  out += more ? R"(],"more":true)" : R"(],"more":false)";
  return {};
}

}  // namespace ptwop::sql
