// Replicas of the `tables` channel "c" in virtual time, with the SQL layer of a daemon on each.
// Steps and turns are small, so that a few rows take the paths of a large database.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "../support/replicas.h"
#include "moments.h"
#include "sql/databases/databases.h"

namespace ptwop::sim {

template <class T>
T must(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(*result);
}

class TablesReplicas {
 public:
  /// Replica 0 creates the channel, and grants the others the role `write`.
  TablesReplicas(size_t count, uint64_t seed, test::Faults faults = {}, bool streams = true,
                 const std::string& type = "tables");

  test::Replica& operator[](size_t i) { return net[i]; }
  Moments& disk(size_t i) { return *disks_[i]; }
  engine::ChannelRef channel(size_t i) { return net[i]->directory().find("c"); }

  /// Runs until the task has its response. Fails with shutting_down if the process dies before.
  Result<std::string> ask(size_t i, sqldb::SqlTask task);
  /// Runs the statements in one transaction, or in `tx`.
  Result<std::string> exec(size_t i, const std::vector<std::string>& statements,
                           const std::string& tx = {}, const std::string& request = {});
  Result<std::string> migrate(size_t i, const std::vector<std::string>& statements,
                              const std::string& request = {});
  std::string begin(size_t i, bool splits = false, bool is_migration = false);
  Result<std::string> commit(size_t i, const std::string& tx);
  void roll_back(size_t i, const std::string& tx);
  /// Returns the rows as JSON.
  Result<std::string> query(size_t i, const std::string& sql);
  /// Returns the schema and all rows, with exact values and in an order that does not depend on how
  /// they arrived.
  std::string dump(size_t i);

  /// Also restarts the replicas whose process has died.
  void run_ms(uint64_t ms);
  void restart(size_t i, bool keeps_unsynced = true);
  /// Puts each replica on a side of its own.
  void separate();
  /// Reconnects all, and waits until they have the same nodes.
  void sync();
  /// Makes the replica derive its database from nothing.
  void discard_pages(size_t i);

 private:
  void open(size_t i);

  std::vector<std::unique_ptr<Moments>> disks_;

 public:
  test::Network net;

 private:
  std::vector<std::unique_ptr<sqldb::Databases>> databases_;
};

/// Builds TablesReplicas::dump from a function that returns a query's rows as JSON.
std::string dump_with(const std::function<std::string(const std::string&)>& query);

}  // namespace ptwop::sim
