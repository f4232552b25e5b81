// Forwards requests for a remote partition to a daemon that holds it
// (engine/consensus/forwarder.h), and serves such requests. Messages are strict DAG-CBOR:
//   request   ["ask", statements, rows, stale], ["exec", statements, idempotency key],
//             ["page", cursor, rows], or a request for rows (served_rows.h)
//   response  [JSON text], [result of a request for rows], or an error: [code, message, data]
// "page" continues an "ask" whose statement had `"cursor":true`; 0 rows close the cursor.
// "ask" and "exec" have `busy_ms` as a further item, unless it is 0.
#pragma once
#include "base/answers.h"
#include "engine/common/forwarding.h"
#include "sql/common/cursors.h"
#include "sql/common/task.h"
#include "sql/remote/served_rows.h"

namespace ptwop::sqldb {

class Forwarding {
 public:
  /// `run_locally` runs a task on this replica.
  Forwarding(const SqlPorts& ports, Cursors& cursors, std::function<void(SqlTask)> run_locally)
      : ports_(ports), cursors_(cursors), run_locally_(std::move(run_locally)) {}

  /// Forwards a `query` or `exec` task. If no holder of the partition is reachable, the task runs
  /// locally on a fetched copy. Thread-safe.
  void run(SqlTask task) const;
  /// Receives the response, or nullopt if the leader has not run the task and will not.
  using LeaderDone = std::function<void(const std::optional<Result<std::string>>&)>;
  /// Forwards an `exec` task for a partition that this daemon holds. After a commit, `done` waits
  /// until this replica has applied it, as it would for a local transaction. Thread-safe.
  void run_on_leader(const SqlTask& task, LeaderDone done) const;
  /// Handles a request forwarded by another daemon. Call on the engine thread.
  void serve(const engine::IncomingRequest& call);

  using PendingResponse = std::shared_ptr<Answers<std::optional<engine::ForwardResponse>>>;
  ServedRows& served_rows() { return rows_; }
  const SqlPorts& ports() const { return ports_; }

 private:
  using Done = std::function<void(const std::optional<Bytes>&)>;
  engine::ForwardRequest request_for(const SqlTask& task) const;
  void await_commit(const SqlTask& task, std::string response, LeaderDone done) const;
  Result<SqlTask> task_of(const engine::IncomingRequest& call) const;
  void serve_rows(const engine::IncomingRequest& call, bool stale, const Done& done);
  Result<std::string> next_page(const engine::IncomingRequest& call) const;
  Result<std::string> result_for(const SqlTask& task,
                                 const engine::ForwardResponse& response) const;

  const SqlPorts& ports_;
  Cursors& cursors_;
  const std::function<void(SqlTask)> run_locally_;
  ServedRows rows_{ports_};
};

/// One query's access to the remote partitions of a channel. wait() blocks, so this must not be
/// used on a thread of SqlPorts::serve.
struct RemotePartitions {
  const Forwarding* forwarding = nullptr;  ///< Null if remote partitions are not queried.
  engine::ChannelRef channel;
  bool stale = false;
  uint64_t until_ms = 0;       ///< Deadline on the monotonic clock.
  std::function<bool()> late;  ///< Returns true if the query must abort.

  /// Sends a request that does not write, without waiting. Destroying the result cancels it. If
  /// `only` is set, no other daemon may receive it.
  Forwarding::PendingResponse send(const std::string& partition, Bytes request,
                                   std::optional<list::PublicKey> only = {}) const;
  /// Blocks until the response arrives. Returns nullopt if no holder of the partition is reachable.
  Result<std::optional<engine::ForwardResponse>> wait(
      const Forwarding::PendingResponse& waiting) const;
};

/// The error for a response from another daemon that cannot be decoded.
Error malformed_response();

}  // namespace ptwop::sqldb
