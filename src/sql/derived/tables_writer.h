// Runs this daemon's transactions on one `tables` channel, one after the other. Each begins on the
// merged state, and commits locally. Other members' writes keep arriving meanwhile.
#pragma once
#include "sql/common/database_writer.h"
#include "sql/derived/deriver.h"
#include "sql/tables/transaction.h"

namespace ptwop::sqldb {

class TablesWriter final : public DatabaseWriter {
 public:
  TablesWriter(const SqlPorts& ports, Cursors& cursors, std::shared_ptr<Deriver> deriver);

  void release_snapshots() override;

 private:
  std::shared_ptr<TablesWriter> shared() {
    return std::static_pointer_cast<TablesWriter>(shared_from_this());
  }
  void start() override;
  bool is_running() const override { return task_.has_value(); }
  bool runs_task_of(const std::string& tx) const override { return task_ && task_->tx == tx; }
  Error timeout_error(const SqlTask& task) const override;
  void recall(const SqlTask& task);

  // These run `task_`, and end with a call of finish().
  void catch_up();
  void begin(const SharedView& view);
  void run_in_tx();
  void commit(std::string response);
  void submit(engine::RowCommit commit, Result<std::string> response);
  void finish(const Result<std::string>& response);

  const std::shared_ptr<Deriver> deriver_;

  std::optional<SqlTask> task_;  ///< The running one. It changes only while `mutex_` is held.
  SharedView view_;              ///< Of the transaction that is open or being committed.

  tables::Transaction transaction_;  ///< Belongs to the thread that runs `task_`.
};

}  // namespace ptwop::sqldb
