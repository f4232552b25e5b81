// What is asked of a database that is not on this machine runs where it is: at a member's daemon
// that holds it (engine/consensus/forwarder.h). Strict DAG-CBOR:
//   question  ["ask", statements, rows, stale] or ["exec", statements, request], or one for rows
//             (served_rows.h)
//   answer    [text], or [what the rows' question gives]; or what was wrong: [code, message, data]
#pragma once
#include "base/answers.h"
#include "engine/forwarding.h"
#include "sqldb/served_rows.h"
#include "sqldb/task.h"

namespace ptwop::sqldb {

class Elsewhere {
 public:
  /// `here`: runs a task on this replica.
  Elsewhere(const SqlPorts& ports, std::function<void(SqlTask)> here)
      : ports_(ports), here_(std::move(here)) {}

  /// `ask` and `exec`. From any thread. Where nobody can be asked it runs here, on a fetched copy.
  void run(SqlTask task) const;
  /// What another daemon asks of this one. On the engine's thread.
  void serve(const engine::IncomingRequest& call);

  using Waiting = std::shared_ptr<Answers<std::optional<engine::ForwardResponse>>>;
  Waiting ask(const engine::ChannelRef& channel, engine::ForwardRequest question) const;
  ServedRows& served_rows() { return rows_; }
  const SqlPorts& ports() const { return ports_; }

 private:
  using Done = std::function<void(const std::optional<Bytes>&)>;
  Result<SqlTask> task_of(const engine::IncomingRequest& call) const;
  void serve_rows(const engine::IncomingRequest& call, bool stale, const Done& done);

  const SqlPorts& ports_;
  const std::function<void(SqlTask)> here_;
  ServedRows rows_{ports_};
};

/// A channel's partitions that are elsewhere, as one question sees them. Its thread waits for the
/// answers: none of SqlPorts::serve may.
struct Far {
  const Elsewhere* elsewhere = nullptr;  ///< Null: nobody is asked.
  engine::ChannelRef channel;
  bool stale = false;
  uint64_t until_ms = 0;       ///< mono
  std::function<bool()> late;  ///< It is to give up.

  /// `only`: of this daemon.
  Elsewhere::Waiting ask(const std::string& partition, Bytes question,
                         std::optional<list::PublicKey> only = {}) const;
  /// What it gave. Nothing: nobody can be asked.
  Result<std::optional<engine::ForwardResponse>> wait(const Elsewhere::Waiting& waiting) const;
};

/// A daemon answers what is no answer.
Error no_sense();

}  // namespace ptwop::sqldb
