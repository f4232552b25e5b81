// Queries that stay open between calls, so that a client can read all rows page by page.
#pragma once
#include <memory>
#include <string>

#include "sql/common/cursor_places.h"
#include "sql/common/suspended_queries.h"
#include "sql/sqlite/bounds.h"
#include "sql/sqlite/spool.h"

namespace ptwop::sqldb {

/// A page ends once its rows take this many bytes.
inline constexpr size_t kPageOfRowsBytes = 4 << 20;

/// A query that has rows left to read. One thread at a time may use it.
class OpenQuery {
 public:
  virtual ~OpenQuery() = default;
  /// Appends the next rows as `"columns":[…],"rows":[[…],…],"more":…` and returns `more`. Must not
  /// be called again after false or an error: timed_out, too_large, invalid_params, the store's.
  virtual Result<bool> append_page(const sql::Bounds& bounds, std::string& out) = 0;
  /// Called when the client closes the cursor before its last row. Does not block.
  virtual void close() {}
  /// Whether it holds a SQLite statement of this daemon, and so a snapshot and memory.
  virtual bool is_suspended() const { return true; }

  CursorPlace place;  ///< If set, no other cursor displaces it.
};

/// The remaining rows of a statement that has run to its end: one in an interactive transaction, a
/// query that calls functions in its client, or one that has waited in vain for a place.
struct SpooledCursor final : OpenQuery {
  /// `callback`, if set, is called before each page.
  explicit SpooledCursor(std::string folder, std::function<void()> callback = {})
      : spool(std::move(folder)), on_page(std::move(callback)) {}

  Result<bool> append_page(const sql::Bounds& bounds, std::string& out) override {
    if (on_page) on_page();
    return spool.append_page(bounds, out);
  }
  bool is_suspended() const override { return false; }

  sql::Spool spool;
  const std::function<void()> on_page;
};

/// Thread-safe. An open query may hold a snapshot of the store, SQLite's memory and temporary
/// space, but no thread.
class Cursors {
 public:
  explicit Cursors(const SqlPorts& ports);

  /// Keeps `query` for a minute, and adds a new, random `cursor` as the last member of the JSON
  /// object `response`. At the limit, closes the oldest cursors of the same kind that have no
  /// place.
  void add(const CursorOwner& owner, std::unique_ptr<OpenQuery> query, std::string& response);
  /// Passes the query `task` to `run`. If that fails in add_in_turn(), waits for a place, and
  /// passes it again with SqlTask::cursor_place. It holds no snapshot and no thread meanwhile.
  void run_in_turn(SqlTask task, std::function<void(SqlTask)> run);
  /// Like add(), for the suspended query of a task of run_in_turn(). Fails if the task must wait
  /// for a place first. Only a task with `busy_ms` takes a place.
  Result<void> add_in_turn(const SqlTask& task, std::unique_ptr<OpenQuery> query,
                           std::string& response);
  /// Removes the cursor and returns its query, or not_found. A cursor works once, so a client that
  /// repeats a call after a lost response cannot skip a page unnoticed.
  Result<std::unique_ptr<OpenQuery>> take(const CursorOwner& owner, const std::string& cursor);
  /// Returns the next page of `query` as a JSON object, with a cursor if rows remain.
  Result<std::string> page(const CursorOwner& owner, std::unique_ptr<OpenQuery> query,
                           const sql::Bounds& bounds);
  /// Closes all cursors. Must be called before the store closes.
  void clear() { open_.clear(); }

  /// Removes the member that add() put into the valid JSON object `response`, and returns the
  /// cursor; empty if none.
  static std::string remove_from(std::string& response);

 private:
  const SqlPorts& ports_;
  CursorPlaces places_{ports_};
  SuspendedQueries<std::pair<CursorOwner, std::string>, OpenQuery> open_;
};

}  // namespace ptwop::sqldb
