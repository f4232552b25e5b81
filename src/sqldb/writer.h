// One database of a `sql` channel as this daemon's clients write it: a transaction runs here, on
// the pages of this replica, and counts if nobody else's came first in the order. Else it runs
// again. What follows it does not wait for that, but runs on top of what it changed.
#pragma once
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "sql/connection.h"
#include "sqldb/forwarding.h"
#include "sqldb/pages.h"

namespace ptwop::sqldb {

/// There is no such open transaction.
Error no_tx();

/// Of one database.
class Writer : public std::enable_shared_from_this<Writer> {
 public:
  Writer(const SqlPorts& ports, Elsewhere& elsewhere) : ports_(ports), elsewhere_(elsewhere) {}

  /// Nothing would be lost with it.
  bool idle() {
    const std::scoped_lock lock(mutex_);
    std::erase_if(unknown_,
                  [now = ports_.clock.mono_ms()](const auto& item) { return now >= item.second; });
    return unknown_.empty();
  }
  std::string why_behind() {
    const std::scoped_lock lock(mutex_);
    return why_behind_;
  }

  void add(SqlTask task) {
    const std::scoped_lock lock(mutex_);
    if (!task.tx.empty() && task.tx == tx_)
      within_.push_back(std::move(task));
    else
      wait(std::move(task));
    start();
  }

 private:
  /// A transaction that is on its way into the order.
  struct Sent {
    SqlTask task;
    uint64_t number = 0;
    Bytes id;
    Result<std::string> answer;  ///< Or what was wrong with it, if nobody else wrote meanwhile.
    size_t bytes = 0;            ///< In the order.
  };

  void wait(SqlTask task);
  bool waits() const;
  void start();
  void run();
  bool begin(SqlTask& task, uint64_t applied);
  Result<void> migrate(const SqlTask& task);
  void execute(SqlTask task);
  void open(SqlTask task);
  void within(SqlTask task);
  bool tx_over() const;
  void close();
  void watch();
  void look_after();
  Error refusal(const SqlTask& task, const Error& error) const;
  Error too_late(const SqlTask& task) const;
  Result<std::string> run_statements(const SqlTask& task, sql::Changes& changes);
  Result<void> run_all(const SqlTask& task, std::string& out);
  void send(Sent sent, const sql::Changes& changes) {
    send(std::move(sent), changes, pages_->schema());
  }
  void send(Sent sent, const sql::Changes& changes, uint64_t schema);
  void on_ordered(Sent sent, const Result<engine::ProposalResult>& ordered);

  const SqlPorts& ports_;
  Elsewhere& elsewhere_;
  std::mutex mutex_;
  std::deque<SqlTask> waiting_;
  std::string tx_;                           ///< The one that stays open; empty: none.
  std::deque<SqlTask> within_;               ///< Of that.
  SqlTask open_task_;                        ///< That began it.
  std::map<std::string, uint64_t> unknown_;  ///< Requests that may still come: until when.
  uint64_t tx_since_ms_ = 0, tx_idle_ms_ = 0;
  std::vector<SqlTask> again_;  ///< Others came first; in their order.
  bool running_ = false, watched_ = false;
  bool lost_ = false;  ///< What is on its way will not count: first all of it has to come back.
  size_t on_way_ = 0, on_way_bytes_ = 0;
  uint64_t applied_ = 0;

  // Of the thread that runs.
  sql::Connection connection_{ports_.clock, true};
  const std::shared_ptr<Ahead> pages_ = std::make_shared<Ahead>();
  bool same_ = false;  ///< The connection knows all that is in pages_.
  uint64_t sent_ = 0;
  Bytes migration_;                    ///< The last one that was looked at.
  std::pair<Bytes, uint64_t> failed_;  ///< The last one when this version did not go well.
  std::string why_behind_;
};

}  // namespace ptwop::sqldb
