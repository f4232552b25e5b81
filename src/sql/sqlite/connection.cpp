#include "sql/sqlite/connection.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <utility>

#include "base/json_value.h"
#include "sql/sqlite/django_functions.h"
#include "sql/sqlite/flags.h"
#include "sql/sqlite/free_pages.h"
#include "sql/sqlite/newer_definition.h"
#include "sql/sqlite/patterns.h"
#include "sql/sqlite/regexp.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/tokens.h"
#include "sql/sqlite/unreported_reads.h"
#include "sql/sqlite/watchdog.h"

namespace ptwop::sql {
namespace {

// secure_delete=FAST zeroes deleted content on pages that are written anyway. It also zeroes new
// pages, so that uninitialized heap bytes are not replicated.
constexpr const char* kSettings =
    "PRAGMA cell_size_check=ON;"
    "PRAGMA secure_delete=FAST;"
    "PRAGMA synchronous=OFF;"
    "PRAGMA cache_size=-2000;"
    "PRAGMA locking_mode=NORMAL;"
    "PRAGMA temp_store=FILE;"  // these files have a size limit (files.h)
    "PRAGMA journal_mode=DELETE";

/// Incremental vacuum moves no pages by itself, but lets a client shrink the database in steps.
constexpr const char* kNewDatabase = "PRAGMA page_size=4096; PRAGMA auto_vacuum=INCREMENTAL";

/// Rejects a header with another page size or with WAL mode. SQLite would accept both, but the
/// overlay supports neither.
Result<void> check_header(const Overlay& pages) {
  if (pages.count() == 0) return {};
  PTWOP_TRY(const Bytes first, pages.page(1));
  using namespace std::literals;
  if (!first.starts_with("SQLite format 3\0"sv) || first.substr(16, 4) != "\x10\x00\x01\x01"sv)
    return fail(Code::corrupt,
                "The database is damaged: its first page is not a SQLite header with 4096-byte "
                "pages and no WAL.");
  return {};
}

/// Returns an empty string if the header cannot be read.
Bytes change_counter(const Overlay& pages) {
  constexpr size_t kAt = 24, kBytes = 4;  // https://sqlite.org/fileformat.html#dbhdr
  const auto first = pages.page(1);
  return first ? first->substr(kAt, kBytes) : Bytes();
}

/// Returns the definitions and root pages of all objects, or nothing if they cannot be read.
/// It includes the counter of each FTS5 table's settings: after another connection has changed
/// them, SQLite 3.40 runs one more query with the old rank function, whose name it has freed.
std::optional<std::string> stored_schema(sqlite3* handle) {
  std::string all;
  std::vector<std::string> queries{"SELECT rootpage, sql, name FROM sqlite_schema"};
  const auto add = [&](sqlite3_stmt* row) {
    const std::string sql = text_at(row, 1);
    all += text_at(row, 0) + ' ' + sql + '\0';
    if (sql.ends_with("_data'(id INTEGER PRIMARY KEY, block BLOB)"))
      queries.push_back(fmt::format("SELECT hex(substr(block, 1, 4)), '' FROM {} WHERE id = 10",
                                    quote_name(text_at(row, 2))));
    return true;
  };
  for (size_t i = 0; i < queries.size(); ++i)
    if (!execute(handle, std::string(queries[i]), add)) return std::nullopt;
  return all;
}

Error has_ended() {
  return fail(Code::invalid_params, "The transaction has ended, and its changes were rolled back.");
}

}  // namespace

Connection::Connection(const Clock& clock, bool writes, bool low_memory)
    : clock_(clock), writes_(writes), low_memory_(low_memory), files_(overlay_) {
  overlay_.late = [this] {
    update_bulk();
    return late();
  };
}

bool Connection::late() const {
  return bounds_ &&
         (clock_.mono_ms() >= bounds_->until_ms || (bounds_->ending && bounds_->ending()));
}

void Connection::update_bulk() {
  if (overlay_.written_pages() * kPageBytes >= 1 << 20) bulk_ = true;
}

/// Runs `work` under a Watch. An interruption is recorded in `overlay_.failed`, so the transaction
/// ends and the SQLite connection is closed.
void Connection::watched(const std::function<void()>& work) {
  Watch watch(handle_.get(), [this] { return late(); });
  work();
  if (!watch.finish()) overlay_.failed = sqlite_error(nullptr, SQLITE_INTERRUPT);
}

template <int64_t (Connection::*counter)() const>
void Connection::return_counter(sqlite3_context* to, int, sqlite3_value**) {
  sqlite3_result_int64(to, (static_cast<Connection*>(sqlite3_user_data(to))->*counter)());
}

Result<void> Connection::open() {
  PTWOP_CHECK(check_header(overlay_));
  handle_ = files_.open(writes_);
  sqlite3* const made = handle_.get();
  if (!made) return sqlite_error(nullptr, SQLITE_NOMEM);
  PTWOP_CHECK(apply_limits(made));
  PTWOP_CHECK(add_regexp(made));
  PTWOP_CHECK(add_django_functions(made));
  sqlite3_db_config(made, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  if (skips_unreadable_ && !writes_)
    sqlite3_db_config(made, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, nullptr);
  for (const char* const settings :
       {kSettings, low_memory_ ? "PRAGMA temp_store=MEMORY; PRAGMA cache_size=-400" : "",
        writes_ && overlay_.count() == 0 ? kNewDatabase : ""})
    PTWOP_CHECK(checked(made, run_script(made, settings)));
  if (setup_) PTWOP_CHECK(setup_(made));
  if (!writes_ && !low_memory_) {
    change_counter_ = change_counter(overlay_);
    opened_schema_ = stored_schema(made);
  }
  rights_.attach(made);
  changed_.forget_tables();
  // The built-in changes() and total_changes() would reveal other clients' transactions.
  PTWOP_CHECK(add_function(made, "changes", 0, SQLITE_INNOCUOUS, this,
                           return_counter<&Connection::changes>));
  PTWOP_CHECK(add_function(made, "total_changes", 0, SQLITE_INNOCUOUS, this,
                           return_counter<&Connection::total_changes>));
  sqlite3_progress_handler(
      made, kProgressInterval,
      [](void* its) {
        Connection& self = *static_cast<Connection*>(its);
        const auto left = self.writes_ ? Result<void>() : check_query_memory();
        if (!left) self.overlay_.failed = left.error();
        return static_cast<int>(self.overlay_.failed || self.overlay_.late());
      },
      this);
  return {};
}

void Connection::close() {
  cached_query_.reset();
  cached_write_.reset();
  open_query_.reset();
  handle_.reset();
  flags_.clear();
  replaced_glob_ = false;
  functions_.clear();
}

/// Whether a read-only connection may stay open on the changed pages in `overlay_`. SQLite notices
/// changes by two counters in the header, but a database that was replaced can repeat either.
bool Connection::follows_change() {
  if (!handle_ || !opened_schema_ || !check_header(overlay_)) return false;
  const Bytes before = std::exchange(change_counter_, change_counter(overlay_));
  return before != change_counter_ && stored_schema(handle_.get()) == opened_schema_;
}

Result<void> Connection::begin(std::shared_ptr<const Pages> pages, bool same) {
  rollback();
  files_.clear_cache();
  overlay_.begin(std::move(pages));
  // Functions belong to the previous client.
  if (!functions_.empty() || replaced_glob_ || (!same && !follows_change())) close();
  Result<void> begun = handle_ ? Result<void>() : open();
  const char* const sql = writes_ ? "BEGIN IMMEDIATE" : "BEGIN";
  if (begun) begun = checked(handle_.get(), run_script(handle_.get(), sql));
  if (!begun) {
    const auto header = overlay_.page(1);
    const Error error =
        overlay_.failed ? *overlay_.failed
                        : explain_schema_error(begun.error(), header ? writer_version(*header) : 0);
    close();
    overlay_.begin(nullptr);
    return error;
  }
  sqlite3_set_last_insert_rowid(handle_.get(), 0);
  counters_ = {.mark = sqlite3_total_changes64(handle_.get())};
  for (const ConnectionFlag& flag : kConnectionFlags) set_flag(flag.name, flag.initially);
  declared_types_ = false;
  dangling_ = {};
  changed_.begin();
  cached_write_.reset();
  in_transaction_ = true;
  bulk_ = false;
  return {};
}

/// Makes a slow GLOB in the bound statement interruptible. The next transaction gets a new SQLite
/// connection, which uses indexes for GLOB again.
void Connection::bound_glob(sqlite3_stmt* statement) {
  if (!replaced_glob_ && !functions_.overrides("glob"))
    replaced_glob_ = replace_glob_if_slow(statement);
}

int64_t Connection::changes() const {
  const bool any = sqlite3_total_changes64(handle_.get()) != counters_.mark;
  return any ? sqlite3_changes64(handle_.get()) : counters_.changes;
}

int64_t Connection::total_changes() const {
  const int64_t since = sqlite3_total_changes64(handle_.get()) - counters_.mark;
  return std::min(counters_.total_changes, INT64_MAX - since) + since;
}

void Connection::resume(const json::Value& session) {
  sqlite3* const made = handle_.get();
  cached_write_.reset();  // The flags decide which tables it writes.
  for (const ConnectionFlag& flag : kConnectionFlags)
    if (const json::Value* const on = session.find(flag.name)) set_flag(flag.name, on->boolean);
  if (const json::Value* const on = session.find("declared_types")) declared_types_ = on->boolean;
  sqlite3_set_last_insert_rowid(
      made, json::member_integer(session, "last_insert_rowid", sqlite3_last_insert_rowid(made)));
  counters_ = {.changes = json::member_integer(session, "changes", changes()),
               .total_changes = json::member_integer(session, "total_changes", total_changes()),
               .mark = sqlite3_total_changes64(made)};
}

std::string Connection::session() const {
  std::string out = fmt::format(
      R"({{"foreign_keys":{},"last_insert_rowid":{},"changes":{},"total_changes":{})",
      foreign_keys(), sqlite3_last_insert_rowid(handle_.get()), changes(), total_changes());
  // These members are present only if they are true.
  for (const std::string_view flag : flags_.on()) out += fmt::format(R"(,"{}":true)", flag);
  if (declared_types_) out += R"(,"declared_types":true)";
  return out += '}';
}

/// Appends to `out` only if the statement succeeds.
Result<void> Connection::guarded(const Bounds& bounds, std::string& out,
                                 const std::function<Result<void>(std::string&)>& statement) {
  std::string its;
  PTWOP_CHECK(guarded(bounds, [&] { return statement(its); }));
  out += its;
  return {};
}

Result<void> Connection::guarded(const Bounds& bounds, const std::function<Result<void>()>& work) {
  if (!in_transaction_) return has_ended();
  bounds_ = &bounds;
  rights_.distrust();
  Result<void> done;
  watched([&] { done = work(); });
  functions_.end_statement();
  update_bulk();
  rights_.trust();
  bounds_ = nullptr;
  if (done && !overlay_.failed) return {};  // integrity_check succeeds even if a page read fails
  Error error = overlay_.failed ? *overlay_.failed : done.error();
  if (error.code == Code::invalid_params && !rights_.refused().empty())
    error = fail(Code::invalid_params, rights_.refused());
  if (overlay_.failed || sqlite3_get_autocommit(handle_.get()) || error.code == Code::timed_out ||
      error.code == Code::corrupt)
    rollback();
  return error;
}

/// Runs the statement to its end and records the rows that it changes.
Result<void> Connection::step(sqlite3_stmt* statement, const Bounds& bounds, std::string& out) {
  if (setup_) return append_rows(out, statement, bounds);
  sqlite3* const made = handle_.get();
  const std::set<std::string>& written = prepared_.written;
  const auto& [change, savepoint] = prepared_.savepoint;
  rights_.trust();
  changed_.load_keys(made, written);
  rights_.distrust();
  const int64_t before = sqlite3_total_changes64(made);
  Result<void> done;
  const bool has_noted = changed_.record(made, [&] { done = append_rows(out, statement, bounds); });
  // SQLite's truncate optimization deleted rows without calling the hook.
  if (!has_noted && sqlite3_total_changes64(made) != before)
    for (const std::string& table : written) changed_.add_table(table);
  if (prepared_.defines || change == "ROLLBACK") changed_.forget_tables();
  if (done) changed_.on_savepoint(change, savepoint);
  return done;
}

Result<void> Connection::drop_table(sqlite3_stmt* statement, const std::string& table,
                                    const Bounds& bounds) {
  rights_.trust();
  PTWOP_TRY(const bool referred_to, dangling_.before_drop(handle_.get(), table));
  // An unreferenced table is dropped with foreign keys on, so that SQLite clears the table's own
  // deferred violations.
  set_foreign_keys(!referred_to);
  std::string no_rows;
  Result<void> done = step(statement, bounds, no_rows);
  set_foreign_keys(true);
  return done;
}

/// Sets `prepared_`.
Result<Statement> Connection::prepare_to_run(std::string_view sql, const Bounds& bounds) {
  Statement statement = std::exchange(cached_write_, {});
  if (statement && !bounds.functions && sqlite3_sql(statement.get()) == sql) return statement;
  statement.reset();
  PTWOP_CHECK(flags_.begin_statement(handle_.get(), sql));
  PTWOP_CHECK(functions_.begin_statement(handle_.get(), bounds.functions, sql));
  PTWOP_CHECK(check_no_stored_django_function(sql));
  PTWOP_TRY(statement, prepare(handle_.get(), sql));
  prepared_ = rights_.effects();
  if (rights_.records_uses() && !sqlite3_stmt_isexplain(statement.get())) {
    rights_.trust();
    const Result<void> added = add_unreported_reads(handle_.get(), sql, prepared_);
    rights_.distrust();
    if (!added) return added.error();
  }
  return statement;
}

Result<void> Connection::check(std::string_view sql, const Bounds& bounds) {
  return guarded(bounds, [&]() -> Result<void> {
    PTWOP_CHECK(prepare_to_run(sql, bounds));
    return {};
  });
}

Result<Effects> Connection::effects_of(std::string_view sql, const Bounds& bounds) {
  const Effects last = prepared_;
  const bool recorded = rights_.records_uses();
  rights_.record_uses(true);
  cached_write_.reset();
  const Result<void> checked = check(sql, bounds);
  rights_.record_uses(recorded);
  Effects effects = std::exchange(prepared_, last);
  if (!checked) return checked.error();
  return effects;
}

Result<void> Connection::use(const Bounds& bounds,
                             const std::function<Result<void>(sqlite3*)>& work) {
  return guarded(bounds, [&] {
    rights_.trust();
    return work(handle_.get());
  });
}

Result<void> Connection::run(std::string_view sql, const json::Value* args, const Bounds& bounds,
                             std::string& out) {
  return guarded(bounds, out, [&](std::string& its) -> Result<void> {
    sqlite3* const made = handle_.get();
    PTWOP_TRY(Statement statement, prepare_to_run(sql, bounds));
    const bool changes = prepared_.writes_data && !prepared_.defines;
    const std::optional<std::string>& dropped = prepared_.dropped;
    const auto& flag = prepared_.flag;
    const bool writes = !sqlite3_stmt_readonly(statement.get());
    if (prepared_.defines) bulk_ = true;
    dangling_.touch(prepared_.written);
    PTWOP_CHECK(bind(statement.get(), args, true));
    bound_glob(statement.get());
    const int64_t before = sqlite3_total_changes64(made);
    std::string rows;
    // True for EXPLAIN DROP TABLE.
    const bool has_rows = sqlite3_column_count(statement.get()) > 0;
    const auto done = dropped && !has_rows && foreign_keys()
                          ? drop_table(statement.get(), *dropped, bounds)
                          : step(statement.get(), bounds, rows);
    if (changes && writes) counters_.changes = 0;  // for a statement that changed no row
    if (!done) return done.error();
    if (flag) set_flag(flag->first, flag->second);
    if (prepared_.savepoint.first == "ROLLBACK") flags_.note_rollback(made);
    const int64_t changed =
        changes && sqlite3_total_changes64(made) != before ? sqlite3_changes64(made) : 0;
    its = R"({"changed":)" + std::to_string(changed) + R"(,"last_id":)" +
          (prepared_.inserts && changed > 0 ? std::to_string(sqlite3_last_insert_rowid(made))
                                            : "null");
    if (has_rows) its += ',' + rows;
    if (has_rows && declared_types_) append_declared_types(its, statement.get());
    its += '}';
    if (changes && writes && !has_rows && !bounds.functions) {
      sqlite3_reset(statement.get());
      sqlite3_clear_bindings(statement.get());
      cached_write_ = std::move(statement);
    }
    return {};
  });
}

Result<void> Connection::run_query(std::string_view sql, const json::Value* args,
                                   const Bounds& bounds, std::string& out,
                                   const QueryOptions& options) {
  return guarded(bounds, out, [&](std::string& its) -> Result<void> {
    if (bounds.functions) cached_query_.reset();  // it may call an overridden function
    PTWOP_CHECK(flags_.begin_statement(handle_.get(), sql));
    PTWOP_CHECK(functions_.begin_statement(handle_.get(), bounds.functions, sql));
    Statement statement = std::exchange(cached_query_, {});
    if (!statement || sqlite3_sql(statement.get()) != sql) {
      PTWOP_TRY(statement, prepare(handle_.get(), sql));
    }
    // The authorizer cannot enforce this: virtual tables prepare writes even when they are only
    // read.
    if (!is_query(statement.get())) return options.write_error();
    PTWOP_CHECK(bind(statement.get(), args, true));
    bound_glob(statement.get());
    its += '{';
    PTWOP_CHECK(append_rows(its, statement.get(), bounds));
    if (declared_types_) append_declared_types(its, statement.get());
    its += '}';
    if (options.keep_open && sqlite3_data_count(statement.get()) > 0) {
      suspend(std::move(statement));
      return {};
    }
    sqlite3_reset(statement.get());
    sqlite3_clear_bindings(statement.get());
    cached_query_ = std::move(statement);
    return {};
  });
}

/// Keeps the query for its next page, and frees the page cache for other connections meanwhile.
void Connection::suspend(Statement query) {
  open_query_ = std::move(query);
  sqlite3_db_release_memory(handle_.get());
  files_.clear_cache();
}

Result<void> Connection::continue_query(const Bounds& bounds, std::string& out) {
  return guarded(bounds, out, [&](std::string& its) -> Result<void> {
    Statement statement = std::exchange(open_query_, {});
    PTWOP_CHECK(append_rows(its, statement.get(), bounds, true));
    if (sqlite3_data_count(statement.get()) > 0) suspend(std::move(statement));
    return {};
  });
}

Result<Statement> Connection::prepare_query(std::string_view sql, const Bounds& bounds) {
  bounds_ = &bounds;
  rights_.distrust();  // stays on while the caller steps, because the schema is untrusted
  Result<Statement> made = Statement();
  watched([&] { made = prepare(handle_.get(), sql); });
  if (overlay_.failed) return *overlay_.failed;
  if (made) return made;
  return rights_.refused().empty() ? made.error() : fail(Code::invalid_params, rights_.refused());
}

Result<bool> Connection::step_query(sqlite3_stmt* statement) {
  Result<bool> found = false;
  if (!overlay_.failed) watched([&] { found = next_row(statement); });
  return overlay_.failed ? *overlay_.failed : found;
}

Result<void> Connection::each_row(std::string_view sql, std::string_view argument,
                                  const Bounds& bounds,
                                  const std::function<void(sqlite3_stmt*)>& visit) {
  PTWOP_TRY(const Statement query, prepare_query(sql, bounds));
  Value::of_text(argument).bind(query.get(), 1);
  for (;;) {
    PTWOP_TRY(const bool found, step_query(query.get()));
    if (!found) return {};
    visit(query.get());
  }
}

Error Connection::step_error(int code) const {
  return overlay_.failed ? *overlay_.failed : sqlite_error(handle_.get(), code);
}

Result<Changes> Connection::take_changes() {
  PTWOP_TRY(const bool schema_changed, overlay_.schema_changed());
  PTWOP_TRY(const uint32_t free_pages, schema_changed ? free_page_count(overlay_) : 0);
  PTWOP_TRY(Changes changes, overlay_.take_changes());
  changes.schema_changed = schema_changed;
  changes.free_pages = free_pages;
  if (!schema_changed && !setup_) changes.rows = changed_.take();
  return changes;
}

Result<Changes> Connection::commit(const Bounds& bounds) {
  if (!in_transaction_) return has_ended();
  sqlite3* const made = handle_.get();
  if (dangling_.needed()) {
    const auto verified = use(bounds, [&](sqlite3*) -> Result<void> {
      Connection before(clock_, false);
      PTWOP_CHECK(before.begin(overlay_.base(), false));
      before.bounds_ = &bounds;
      const auto found = dangling_.verify(made, before.handle_.get());
      return before.overlay_.failed ? *before.overlay_.failed : found;
    });
    if (!verified) {
      rollback();
      return verified.error();
    }
  }
  int code = SQLITE_OK;
  const auto end = [&] { code = run_script(made, "COMMIT"); };
  setup_ ? end()
         : void(changed_.record(made, end));  // Virtual tables flush their writes at commit.
  if (code != SQLITE_OK) {
    const Error error = step_error(code);
    rollback();
    return error;
  }
  in_transaction_ = false;
  auto changes = take_changes();
  if (!changes) close();  // SQLite's cache holds changes that will not be stored
  overlay_.begin(nullptr);
  return changes;
}

void Connection::rollback() {
  if (!in_transaction_) return;
  in_transaction_ = false;
  open_query_.reset();
  files_.clear_cache();
  changed_.forget_tables();
  rights_.trust();
  bounds_ = nullptr;
  sqlite3* const made = handle_.get();
  if (overlay_.failed ||
      (!sqlite3_get_autocommit(made) && run_script(made, "ROLLBACK") != SQLITE_OK))
    close();
  overlay_.begin(nullptr);
}

Result<void> run_query(std::shared_ptr<const Pages> pages, std::string_view sql,
                       const json::Value* args, const Bounds& bounds, const Clock& clock,
                       std::string& out) {
  Connection connection(clock, false);
  PTWOP_CHECK(connection.begin(std::move(pages), false));
  return connection.run_query(sql, args, bounds, out);
}

}  // namespace ptwop::sql
