// Runs clients' SQL statements on a database whose pages the caller supplies. Both statements and
// pages are untrusted, so their use of time and memory is limited.
#pragma once
#include <atomic>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/json.h"
#include "sql/sqlite/bounds.h"
#include "sql/sqlite/changed_rows.h"
#include "sql/sqlite/client_functions.h"
#include "sql/sqlite/dangling_rows.h"
#include "sql/sqlite/files.h"
#include "sql/sqlite/flag_state.h"
#include "sql/sqlite/statement.h"

namespace ptwop::sql {

struct QueryOptions {
  bool keep_open = false;  ///< A query that has rows left stays open until the transaction ends.
  Error (*write_error)() = not_read_only;  ///< Refuses a statement that is not a query.
};

/// Runs one transaction at a time. Not thread-safe. The SQLite connection opens with the first
/// transaction. While idle, it holds up to 2 MiB of the 64 MiB heap that all connections share.
class Connection {
 public:
  /// `low_memory` is for queries that open many connections. It shrinks the page cache, and keeps
  /// temporary data on SQLite's shared heap instead of giving each connection its own allowance.
  Connection(const Clock& clock, bool writes, bool low_memory = false);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void set_capacity(Capacity capacity) { overlay_.capacity = std::move(capacity); }
  /// Runs `setup` whenever the SQLite connection opens. The
  /// pre-update hook then belongs to the caller, and commit() reports no rows.
  void set_setup(std::function<Result<void>(sqlite3*)> setup) { setup_ = std::move(setup); }
  /// Makes a read-only connection ignore the definitions that SQLite cannot read. Otherwise begin()
  /// fails on them, with `outdated` if a newer SQLite wrote them, or else with `corrupt`.
  void skip_unreadable_definitions() { skips_unreadable_ = true; }

  /// Begins a transaction on `pages`, rolling back any open one. Pass `same` if `pages` equal those
  /// of the previous transaction plus its committed changes; SQLite's cache is then kept.
  /// A read-only connection also keeps its parsed schema on other pages, if they have the same one.
  Result<void> begin(std::shared_ptr<const Pages> pages, bool same);
  /// Whether a transaction is open. An error can roll it back, which discards all its changes.
  bool in_transaction() const { return in_transaction_; }
  /// The pages on which the open transaction began.
  const std::shared_ptr<const Pages>& pages() const { return overlay_.base(); }
  /// Whether the transaction has run a schema statement or has written at least 1 MiB. Unlike the
  /// other methods, it may be called on any thread.
  bool is_bulk() const { return bulk_; }

  /// A transaction starts like a new SQLite connection with foreign keys on. This continues a
  /// client's connection instead, from the `session` object of rpc-schema/sql.json. Members that
  /// are missing keep their values.
  void resume(const json::Value& session);
  /// Returns the current `session` object as JSON.
  std::string session() const;
  /// These require an open transaction.
  bool foreign_keys() const { return has_flag("foreign_keys"); }
  void set_foreign_keys(bool on) { set_flag("foreign_keys", on); }
  /// The same for any flag of flags.h. A failure ends the transaction at its next statement.
  bool has_flag(std::string_view name) const { return flags_.has(handle_.get(), name); }
  void set_flag(std::string_view name, bool on) { flags_.set(handle_.get(), name, on); }

  /// Runs one statement and appends `{"changed":n,"last_id":id|null}`. If the statement returns
  /// rows, the object also has `"columns":[…],"rows":[[…],…],"more":…`.
  /// An SQL error is invalid_params, with the kind of a violated constraint in `constraint`. It
  /// undoes only the statement, unless the SQL specifies ROLLBACK. Most other errors roll back the
  /// transaction.
  Result<void> run(std::string_view sql, const json::Value* args, const Bounds& bounds,
                   std::string& out);
  /// What the last statement of run() was prepared to do.
  const Effects& last_statement() const { return prepared_; }
  /// See Rights::record_uses(). Call it before begin().
  void record_uses(bool on) { rights_.record_uses(on); }
  /// Fails as run() would if `sql` cannot be prepared. Runs nothing.
  Result<void> check(std::string_view sql, const Bounds& bounds);
  /// Like check(), but returns all Effects, and leaves last_statement() as it is.
  Result<Effects> effects_of(std::string_view sql, const Bounds& bounds);
  /// Calls `work` with the SQLite connection, for the daemon's own statements. They have no
  /// authorizer, so they must not evaluate untrusted expressions. Errors are handled as in run().
  Result<void> use(const Bounds& bounds, const std::function<Result<void>(sqlite3*)>& work);
  /// Like run(), for a read-only statement. Appends `{"columns":[…],"rows":[[…],…],"more":…}`.
  Result<void> run_query(std::string_view sql, const json::Value* args, const Bounds& bounds,
                         std::string& out, const QueryOptions& options = {});
  bool has_open_query() const { return open_query_ != nullptr; }
  /// Appends the next rows of the open query as `"columns":[…],"rows":[[…],…],"more":…`. The query
  /// closes after its last row or an error.
  Result<void> continue_query(const Bounds& bounds, std::string& out);

  /// Prepares a query that the caller steps through. The statement must be destroyed before the
  /// transaction ends, and `bounds` must outlive the transaction.
  Result<Statement> prepare_query(std::string_view sql, const Bounds& bounds);
  /// Steps such a statement, within those bounds. Returns false at its end.
  Result<bool> step_query(sqlite3_stmt* statement);
  /// Prepares and runs such a query, whose only parameter is `argument`. Calls `visit` for each
  /// row.
  Result<void> each_row(std::string_view sql, std::string_view argument, const Bounds& bounds,
                        const std::function<void(sqlite3_stmt*)>& visit);
  /// Returns the error behind a result code of this connection.
  Error step_error(int code) const;

  /// Commits and returns the changed bytes. Deferred constraints are checked here; on any error the
  /// transaction is rolled back. `bounds` limit the search for dangling rows after a DROP TABLE.
  Result<Changes> commit(const Bounds& bounds = {.until_ms = UINT64_MAX, .ending = {}});
  void rollback();

 private:
  Result<void> open();
  void close();
  bool follows_change();
  bool late() const;
  void update_bulk();
  void watched(const std::function<void()>& work);
  void suspend(Statement query);
  Result<Statement> prepare_to_run(std::string_view sql, const Bounds& bounds);
  Result<Changes> take_changes();
  void bound_glob(sqlite3_stmt* statement);
  int64_t changes() const;
  int64_t total_changes() const;
  Result<void> drop_table(sqlite3_stmt* statement, const std::string& table, const Bounds& bounds);
  Result<void> step(sqlite3_stmt* statement, const Bounds& bounds, std::string& out);
  Result<void> guarded(const Bounds& bounds, const std::function<Result<void>()>& work);
  Result<void> guarded(const Bounds& bounds, std::string& out,
                       const std::function<Result<void>(std::string&)>& statement);
  template <int64_t (Connection::*counter)() const>
  static void return_counter(sqlite3_context* to, int, sqlite3_value**);

  const Clock& clock_;
  const bool writes_, low_memory_;
  bool skips_unreadable_ = false;
  Overlay overlay_;
  Files files_;
  Rights rights_;
  Effects prepared_;
  std::function<Result<void>(sqlite3*)> setup_;
  ChangedRows changed_;
  const Bounds* bounds_ = nullptr;  ///< The limits of the running statement, or null.
  DanglingRowCheck dangling_;
  ClientFunctions functions_{{.late = [this] { return late(); },
                              .runs_for_client = [this] { return !rights_.trusted(); },
                              .abort =
                                  [this](Error error) {
                                    if (!overlay_.failed) overlay_.failed = std::move(error);
                                  }}};
  /// SQLite's counters cannot be set, and cover all clients. These are the client's values from
  /// when SQLite's total was `mark`.
  struct Counters {
    int64_t changes = 0, total_changes = 0, mark = 0;
  } counters_;
  FlagState flags_{rights_, overlay_.failed};
  bool replaced_glob_ = false;
  bool declared_types_ = false;  ///< Whether results include the columns' declared types.
  bool in_transaction_ = false;
  std::atomic<bool> bulk_ = false;
  /// For follows_change().
  Bytes change_counter_;
  std::optional<std::string> opened_schema_;
  /// Declared after the members that SQLite's callbacks use, so it closes first.
  Handle handle_;
  Statement cached_query_;  ///< The last query's statement, reused if the same SQL comes again.
  Statement cached_write_;  ///< The same for a write that is repeated within a transaction.
  Statement open_query_;    ///< Positioned on the first row of its next page.
};

/// Turns a flag of the connection off for its lifetime, without changing the client's setting.
class FlagOff {
 public:
  FlagOff(Connection& connection, std::string_view name) : connection_(connection), name_(name) {
    connection_.set_flag(name_, false);
  }
  ~FlagOff() {
    if (connection_.in_transaction()) connection_.set_flag(name_, was_on_);
  }

 private:
  Connection& connection_;
  const std::string_view name_;
  const bool was_on_ = connection_.has_flag(name_);
};

/// Runs one query on a temporary connection; see Connection::run_query().
Result<void> run_query(std::shared_ptr<const Pages> pages, std::string_view sql,
                       const json::Value* args, const Bounds& bounds, const Clock& clock,
                       std::string& out);

}  // namespace ptwop::sql
