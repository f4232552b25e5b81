// A transaction of the SQL shell. Its statements are kept, so that it can run again when the daemon
// ends it early or another writer commits first.
#pragma once
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "ctl/sql/session.h"

namespace ptwop::ctl {

/// Statements reach the daemon only in run() and commit(). Both return `results` for the statements
/// added since the last call. After an error nothing is written, and `data.statement` counts from
/// the start of the transaction.
class SqlTransaction {
 public:
  explicit SqlTransaction(SqlSession& session) : session_(session), start_(session.state()) {}

  /// Makes it an immediate transaction, and waits for the write lock. Call before add().
  Result<Answer> lock() {
    is_immediate_ = true;
    return run();
  }
  bool is_immediate() const { return is_immediate_; }
  bool is_open() const { return !tx_.empty(); }  ///< In the daemon.
  void add(SqlStatement statement) {
    pending_bytes_ += statement.sql.size();
    statements_.push_back(std::move(statement));
  }
  /// Forgets the last statement, which must be a query or have failed. Calls pause().
  void remove_last();
  std::span<const SqlStatement> statements() const { return statements_; }
  /// Hands over the statements of a transaction that has failed.
  std::vector<SqlStatement> take_statements() { return std::exchange(statements_, {}); }
  bool has_pending() const { return reported_ < statements_.size(); }
  /// Whether the statements added since the last call fill a request.
  bool has_full_request() const;

  /// Runs the statements without committing. This blocks other writers until commit() or release().
  /// If the transaction has to run again and returns other rows than it did here, it is refused.
  Result<Answer> run() { return advance(false); }
  Result<Answer> commit();
  /// Rolls back in the daemon, but keeps the statements. A later run may return different rows
  /// without causing a conflict.
  void release() {
    row_hashes_.clear();
    roll_back();
  }
  /// Calls release(), unless the transaction is immediate.
  void pause() {
    if (!is_immediate_) release();
  }

 private:
  void roll_back();
  bool run_unrecorded(std::string sql);
  Result<Answer> advance(bool commit);
  Result<Answer> attempt(bool commit, bool is_replay);
  Result<Answer> send_next(json::Value& results);
  json::Value request_from(size_t first) const;

  SqlSession& session_;
  const json::Value start_;  ///< The session's state before the first statement.
  std::vector<SqlStatement> statements_;
  std::string tx_;       ///< The daemon's transaction; empty if none is open.
  size_t sent_ = 0;      ///< Statements that ran in `tx_`.
  size_t reported_ = 0;  ///< Statements whose results were returned.
  size_t pending_bytes_ = 0;
  bool is_immediate_ = false;
  /// Hashes of the rows already returned, by statement index.
  std::map<size_t, size_t> row_hashes_;
};

}  // namespace ptwop::ctl
