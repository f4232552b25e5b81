// One query's access to the partitions of a `sql` channel. A local partition is read through its
// own SQLite connection, and a remote one through a daemon that holds it. Internal to this module.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sql/query/channel_table.h"
#include "sql/query/rows.h"
#include "sql/remote/table_kind.h"
#include "sql/tables/versions/app_behind.h"

namespace ptwop::query {

class Partitions {
 public:
  /// Each table gets an extra first column, `partition`. If `hidden`, `SELECT *` leaves it out.
  Partitions(engine::ChannelRef channel, bool hidden, QueryContext& context)
      : channel_(std::move(channel)), hidden_(hidden), context_(context) {}
  Partitions(const Partitions&) = delete;
  Partitions& operator=(const Partitions&) = delete;

  /// Registers `table` of all partitions as the virtual table `name`. Returns false if no partition
  /// has the table. This object must outlive the connection.
  Result<bool> add_table(sqlite3* connection, const std::string& name, const std::string& table);

  /// Lists the partitions in which a table differs from its most common definition, as
  /// comma-separated `{"table":…,"columns":[…]|null,"partitions":[…],"count":n}` objects.
  const std::string& differences() const { return differences_; }

  /// The remote partitions that a stale query skipped because they were unreachable.
  const std::set<std::string>& omitted() const { return omitted_; }

  /// Applies the context's current deadline to later requests to other daemons.
  void renew_deadline() { remote_.until_ms = context_.until_ms; }

  bool hidden() const { return hidden_; }
  QueryContext& context() const { return context_; }
  bool is_local(const std::string& partition) const { return !remote_names_.contains(partition); }
  /// Prepares `sql` on one partition. `columns` is the number of its result columns.
  Result<std::unique_ptr<Rows>> rows(const std::string& partition, std::string sql, size_t columns);

 private:
  /// Receives a table's definition in one partition. `indexed_columns` is filled for remote
  /// partitions only.
  using UseKind =
      std::function<void(const std::string& partition, const std::optional<sqldb::TableKind>& kind,
                         const std::set<std::string>& indexed_columns)>;
  Result<void> each_kind(const std::string& table, const UseKind& use);
  Result<void> find_all();
  /// Returns a connection to a local partition. Concurrent users share it, and the last one closes
  /// it.
  Result<std::shared_ptr<sql::Connection>> open(const std::string& partition);

  const engine::ChannelRef channel_;
  const bool hidden_;
  QueryContext& context_;
  const sql::Bounds bounds_{0, 0, UINT64_MAX, context_.late};
  sqldb::RemotePartitions remote_{context_.forwarding, channel_, context_.stale, context_.until_ms,
                                  context_.late};
  std::vector<std::string> names_;      ///< All partitions, sorted; empty until find_all().
  std::set<std::string> remote_names_;  ///< The remote ones among `names_`.
  std::map<std::string, std::weak_ptr<sql::Connection>> open_;
  std::shared_ptr<const sql::Pages> derived_;  ///< The database of a `tables` channel.
  tables::ChangedTables refused_;              ///< Of that database.
  std::string differences_;
  std::set<std::string> omitted_;
};

/// One table from all partitions, as a SQLite virtual table (partition_table.cpp).
struct PartitionedTable {
  Partitions* partitions;
  std::string table;
  std::vector<sqldb::TableKind> kinds;
  /// The partitions that have the table, sorted, each with its index into `kinds`.
  std::vector<std::pair<std::string, size_t>> sources;
  std::vector<sqldb::TableKind::Column> columns;  ///< The union of the columns of all `kinds`.
  std::set<std::string> indexed_columns;  ///< Those that come first in an index, in lower case.
};

/// Registers `table` with the connection as the virtual table `name`.
void add_table(sqlite3* connection, const std::string& name, PartitionedTable table);

}  // namespace ptwop::query
