// Queries that stay open between calls, so that a client can read all rows page by page.
#pragma once
#include <memory>
#include <string>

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
};

/// The remaining rows of a statement that has run to its end: one in an interactive transaction, or
/// a query that calls functions in its client.
struct SpooledCursor final : OpenQuery {
  /// `callback`, if set, is called before each page.
  explicit SpooledCursor(std::string folder, std::function<void()> callback = {})
      : spool(std::move(folder)), on_page(std::move(callback)) {}

  Result<bool> append_page(const sql::Bounds& bounds, std::string& out) override {
    if (on_page) on_page();
    return spool.append_page(bounds, out);
  }

  sql::Spool spool;
  const std::function<void()> on_page;
};

/// Thread-safe. An open query may hold a snapshot of the store, SQLite's memory and temporary
/// space, but no thread.
class Cursors {
 public:
  explicit Cursors(const SqlPorts& ports);

  /// Keeps `query` for a minute, and adds a new, random `cursor` as the last member of the JSON
  /// object `response`. At the limit, closes the oldest cursors of the same kind of owner.
  void add(const CursorOwner& owner, std::unique_ptr<OpenQuery> query, std::string& response);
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
  SuspendedQueries<std::pair<CursorOwner, std::string>, OpenQuery> open_;
};

}  // namespace ptwop::sqldb
