// The SQL shell's connection to one partition of a channel.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/connection.h"
#include "ctl/values.h"

namespace ptwop::ctl {

struct SqlStatement {
  std::string sql;
  std::optional<json::Value> args;
  size_t line = 0;  ///< The line on which the statement begins.
};

Answer error_answer(Code code, std::string message);
/// Strips a prefix such as "Statement 3: ", for a caller that reports the line instead.
std::string without_statement_number(std::string_view message);

/// Connects on first use, and reconnects after the connection is lost. An error from the daemon is
/// an Answer that is not `ok`. A failed Result means that no response arrived; its message says
/// whether the request may have taken effect.
class SqlSession {
 public:
  SqlSession(const Options& options, std::string channel, std::string partition);

  /// With `cursor`, a result that has more rows includes a cursor.
  Result<Answer> query(std::string_view sql, const json::Value* args = nullptr,
                       bool cursor = false);
  /// Like query(), but also reads the tables that are refused because the device's app is behind.
  /// Unlike a stale query, it waits for the first sync.
  Result<Answer> query_even_if_behind(std::string_view sql, const json::Value* args = nullptr,
                                      bool cursor = false);
  /// Returns the page after `page`, which must have a cursor.
  Result<Answer> next_page(const json::Value& page);
  /// Closes the cursor of `page`, if it has one.
  void close_cursor(const json::Value& page);
  /// A stale read of the local replica with a short timeout, for tab completion.
  Result<Answer> query_stale(std::string_view sql);
  /// Commits `statements` as one transaction. If they fit into one request and its outcome is
  /// unknown, retries with the same idempotency key.
  Result<Answer> write(const std::vector<SqlStatement>& statements);
  Result<Answer> partitions(const std::string& after);

  const std::string& channel() const { return channel_; }
  const std::string& partition() const { return partition_; }

  /// The position token of the last commit; empty if there was none.
  const std::string& position() const { return written_; }
  /// Implements --sync for all writes so far, if the flag was given. Returns the exit code.
  int sync();

  /// What SQLite keeps per connection, as the `session` of rpc-schema/sql.json.
  const json::Value& state() const { return state_; }
  /// Updates state() from a result of sql.exec.
  void update_state(const json::Value& result) {
    if (const json::Value* const state = result.find("session")) state_ = *state;
  }
  void set_foreign_keys(bool on) { set(state_, "foreign_keys", boolean_value(on)); }
  /// Sets a flag of sql/sqlite/flags.h in state(), unless the daemon refuses it.
  Result<Answer> set_flag(const std::string& name, bool on);
  /// Whether query() skips the quorum, and no request waits for the first sync.
  void set_stale(bool on) { options_.stale = on; }
  /// Whether the transactions that begin from now on have the parameter `split`.
  void set_split(bool on) { split_ = on; }
  /// Makes all later transactions migrations. Without --timeout, they get the longest one.
  void set_migration();
  bool is_migration() const { return options_.migration; }

  // For SqlTransaction and load_table().
  Result<Answer> call(std::string_view method, const json::Value& params);
  Result<Answer> begin(bool immediate);
  /// If the response is lost, finds out the outcome. not_found means that nothing was written.
  Result<Answer> commit(const std::string& tx);
  /// One sql.exec that starts from `state`, with the retry of write().
  Result<Answer> execute(json::Value statements, const json::Value& state);
  /// The parameters `channel` and `partition`.
  json::Value database() const;
  void add_timeout(json::Value& params) const {
    set(params, "timeout_ms", integer_value(static_cast<int64_t>(timeout_ms_)));
  }

 private:
  /// Like call(). After set_stale(), the request does not wait for the first sync.
  Result<Answer> call_maybe_stale(std::string_view method, const json::Value& params);

  Options options_;
  std::string channel_, partition_;
  std::string written_;
  uint64_t timeout_ms_;
  bool split_ = false;
  std::optional<Connection> connection_;
  json::Value state_{.kind = json::Kind::object};
};

/// While an instance exists, Ctrl-C cancels the current request instead of terminating the program.
class Interruptible {
 public:
  Interruptible();
  ~Interruptible();
  Interruptible(const Interruptible&) = delete;
  Interruptible& operator=(const Interruptible&) = delete;
};
/// Whether Ctrl-C was pressed since the last call.
bool was_interrupted();

}  // namespace ptwop::ctl
