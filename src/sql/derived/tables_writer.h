// Runs this daemon's transactions on one `tables` channel, one after the other. Each begins on the
// merged state, and commits locally. Other members' writes keep arriving meanwhile.
#pragma once
#include <deque>

#include "sql/common/cursors.h"
#include "sql/common/database_writer.h"
#include "sql/common/open_transaction.h"
#include "sql/derived/deriver.h"
#include "sql/tables/transaction.h"

namespace ptwop::sqldb {

class TablesWriter final : public DatabaseWriter,
                           public std::enable_shared_from_this<TablesWriter> {
 public:
  TablesWriter(const SqlPorts& ports, Cursors& cursors, std::shared_ptr<Deriver> deriver);

  void add(SqlTask task) override;
  bool is_using(const std::string& tx) override;
  std::optional<LockHolder> lock_holder() override;
  std::optional<SqlTask> end_transaction() override;
  void release_snapshots() override;

 private:
  void enqueue(SqlTask task);
  void start();
  void check_timeouts();
  bool is_open(const std::string& tx) const { return tx_ && tx_->begun_by.tx == tx; }
  bool tx_expired() const;
  void recall(const SqlTask& task);

  // These run `task_`, and end with a call of finish().
  void catch_up();
  void begin(const SharedView& view);
  void run_in_tx();
  void commit(std::string response);
  void submit(engine::RowCommit commit, Result<std::string> response);
  void finish(const Result<std::string>& response);

  const SqlPorts& ports_;
  Cursors& cursors_;
  const std::shared_ptr<Deriver> deriver_;

  std::mutex mutex_;
  std::deque<SqlTask> waiting_;
  std::vector<SqlTask> recalls_;
  std::optional<OpenTransaction> tx_;
  std::optional<SqlTask> task_;  ///< The running one. It changes only while `mutex_` is held.
  SharedView view_;              ///< Of the transaction that is open or being committed.
  bool timer_set_ = false;

  tables::Transaction transaction_;  ///< Belongs to the thread that runs `task_`.
};

}  // namespace ptwop::sqldb
