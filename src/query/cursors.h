// Queries that stay open between calls, so that a client can read all rows page by page.
#pragma once
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "query/query.h"
#include "sqldb/task.h"

namespace ptwop::query {

/// Thread-safe. An open query holds a snapshot of the store and SQLite's memory, but no thread.
/// `owner` is the name of the client's access token, or empty for a client of the unix socket.
class Cursors {
 public:
  explicit Cursors(const sqldb::SqlPorts& ports) : ports_(ports) {}

  /// Keeps `query` for a minute and returns a new, random cursor for it. At the limit, closes the
  /// oldest cursor. Clients with a token never displace the cursors of the unix socket.
  std::string add(const std::string& owner, std::unique_ptr<OpenQuery> query);
  /// Removes the cursor and returns its query; null if `owner` has no such cursor. A cursor works
  /// once, so a client that repeats a call after a lost response cannot skip a page unnoticed.
  std::unique_ptr<OpenQuery> take(const std::string& owner, const std::string& cursor);
  /// Closes all cursors. Must be called before the store closes.
  void clear();

 private:
  struct Entry {
    std::string owner;
    std::unique_ptr<OpenQuery> query;
    uint64_t expires_ms = 0;  ///< On the monotonic clock.
    uint64_t sequence = 0;
  };
  void close_expired();

  const sqldb::SqlPorts& ports_;
  std::mutex mutex_;
  std::map<std::string, Entry> open_;
  uint64_t added_ = 0;
  bool timer_set_ = false;
};

}  // namespace ptwop::query
