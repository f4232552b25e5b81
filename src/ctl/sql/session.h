// What the SQL shell asks of the daemon, one database of a channel at a time.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/connection.h"

namespace ptwop::ctl {

struct SqlStatement {
  std::string sql;
  std::optional<json::Value> args;
  size_t line = 0;  ///< Where it stands.
};

/// Connects when it is asked something, and again after the daemon was away. An Answer that is not
/// `ok` is the daemon's error; a Result's error says what became of the request.
class SqlSession {
 public:
  SqlSession(const Options& options, std::string channel, std::string partition);

  Result<Answer> ask(std::string_view sql, const json::Value* args = nullptr);
  /// For completion: what is here, and at once or not at all.
  Result<Answer> glance(std::string_view sql);
  /// One transaction, all or nothing. Where the answer was lost it asks once more what became of
  /// it.
  Result<Answer> write(const std::vector<SqlStatement>& statements);
  Result<Answer> partitions(const std::string& after);

  const std::string& channel() const { return channel_; }
  const std::string& partition() const { return partition_; }

  /// What SQLite keeps per connection, as the `session` of rpc-schema/sql.json.
  const json::Value& state() const { return state_; }
  /// Takes it from a result of sql.exec.
  void update_state(const json::Value& result);
  void set_foreign_keys(bool on);

  // For SqlTransaction.
  Result<Answer> call(std::string_view method, const json::Value& params);
  /// One sql.exec that starts from `state`, with the retry of write().
  Result<Answer> execute(json::Value statements, const json::Value& state);
  /// The parameters `channel` and `partition`.
  json::Value database() const;
  void add_timeout(json::Value& params) const;

 private:
  Options options_;
  std::string channel_, partition_;
  uint64_t timeout_ms_;
  std::optional<Connection> connection_;
  json::Value state_{.kind = json::Kind::object};
};

/// As long as one is there Ctrl-C ends a request, and not the program.
class Interruptible {
 public:
  Interruptible();
  ~Interruptible();
  Interruptible(const Interruptible&) = delete;
  Interruptible& operator=(const Interruptible&) = delete;
};
/// It was typed since the last time that this was called.
bool was_interrupted();

}  // namespace ptwop::ctl
