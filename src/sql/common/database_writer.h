// What Databases needs of the object that runs the transactions of one database.
#pragma once
#include "sql/common/open_transaction.h"

namespace ptwop::sqldb {

/// The not_found error for a `tx` that is unknown, has ended or has expired.
Error no_tx();
/// Returns `error`, or a more exact one if it only says that the expired transaction was aborted.
Error as_expired(const Error& error);

/// Thread-safe. Runs one task at a time, on the threads of SqlPorts::run.
class DatabaseWriter {
 public:
  virtual ~DatabaseWriter() = default;
  virtual void add(SqlTask task) = 0;
  /// Whether the writer may be destroyed once nothing refers to it.
  virtual bool idle() { return true; }
  /// Whether the interactive transaction is open or waiting.
  virtual bool is_using(const std::string& tx) = 0;
  virtual std::optional<LockHolder> lock_holder() = 0;
  /// Rolls the open transaction back soon. Returns the task that began it, or nothing if none is
  /// open.
  virtual std::optional<SqlTask> end_transaction() = 0;
  virtual std::string migration_error() { return {}; }
  /// See Databases::release_snapshots().
  virtual void release_snapshots() = 0;
};

}  // namespace ptwop::sqldb
