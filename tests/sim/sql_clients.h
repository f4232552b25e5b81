// Clients that write and read databases at random, as `sql.exec` and the calls of open transactions
// do it.
#pragma once
#include <string>
#include <vector>

#include "sql_history.h"
#include "sql_replicas.h"

namespace ptwop::sim {

class SqlClients {
 public:
  SqlClients(uint64_t seed, SqlReplicas& replicas);
  /// One more does something, unless many do.
  void begin();
  /// Each of the databases is written to, which has to succeed.
  void write_all();
  bool busy() const { return busy_ > 0; }
  const SqlHistory& history() const { return history_; }

 private:
  using Fate = SqlHistory::Fate;
  std::string statement(const std::string& database);
  std::string large_statement();
  size_t add(const std::string& database, std::vector<std::string> statements);
  sqldb::SqlTask task_of(size_t number) const;
  void end(size_t number, Fate fate, const std::string& answer);
  void check(const Error& error);
  void once(size_t at, size_t number, bool unsure);
  void over_calls(size_t at, size_t number);
  void commit(size_t at, size_t number, const std::string& tx, const std::string& seen);
  void recall(size_t at, size_t number, const std::string& tx, const std::string& seen);
  void read(size_t at, const std::string& database);

  Random random_;
  SqlReplicas& replicas_;
  const bool uses_lease_;       ///< Some transactions are immediate.
  const std::string large_in_;  ///< Where some transactions are.
  size_t busy_ = 0;
  SqlHistory history_;
};

}  // namespace ptwop::sim
