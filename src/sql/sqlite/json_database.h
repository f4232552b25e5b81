// A connection to a plain SQLite database, with JSON values as parameters. For ptwopctl.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/result.h"

struct sqlite3;
struct sqlite3_stmt;

namespace ptwop::sql {

/// SQLite's errors become `internal`, with the file's name in the message.
class JsonDatabase {
 public:
  /// Null stands for NULL. A boolean becomes 0 or 1, and DAG-JSON bytes a blob. Any other object or
  /// list becomes JSON text.
  using Arguments = std::vector<const json::Value*>;
  using Rows = std::vector<std::vector<std::string>>;

  /// Opens an existing file, or ":memory:". Waits for other writers without a limit, and calls
  /// `on_long_wait` once if that takes seconds.
  static Result<JsonDatabase> open(const std::string& path,
                                   std::function<void()> on_long_wait = {});

  /// Runs one statement, which stays prepared for the next call with the same text.
  Result<void> run(const std::string& sql, const Arguments& arguments = {});
  /// Like `run`, with text as parameters. Returns the rows as text, and NULL as an empty string.
  Result<Rows> rows(const std::string& sql, const std::vector<std::string>& arguments = {});
  /// Returns the first cell of `rows`, or an empty string.
  Result<std::string> cell(const std::string& sql, const std::vector<std::string>& arguments = {});

  /// The number of rows that this connection has changed so far.
  int64_t changes() const;
  /// Returns the collation of a column, or an empty string if there is no such column.
  std::string collation(const std::string& table, const std::string& column) const;
  /// Otherwise a definition takes the quoted name of a missing column for a string.
  void refuse_double_quoted_strings();
  /// Switches to WAL mode, or returns false if the file system does not allow it. The -wal and -shm
  /// files then exist, and stay after the connection, so that a reader needs no write access.
  Result<bool> use_wal();
  /// Moves the write-ahead log into the database and empties it. Returns false without waiting if
  /// another connection is in the way.
  bool empty_wal();

 private:
  struct Closer {
    void operator()(sqlite3* connection) const;
    void operator()(sqlite3_stmt* statement) const;
  };
  JsonDatabase(sqlite3* connection, std::string path)
      : connection_(connection), path_(std::move(path)) {}
  Result<sqlite3_stmt*> prepare(const std::string& sql);
  Error error() const;

  /// On the heap, because the connection has its address, and this object can move.
  std::unique_ptr<std::function<void()>> on_long_wait_;
  std::unique_ptr<sqlite3, Closer> connection_;
  std::map<std::string, std::unique_ptr<sqlite3_stmt, Closer>> statements_;
  std::string path_;
};

}  // namespace ptwop::sql
