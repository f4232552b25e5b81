// The databases of a `sql` channel (its partitions) as the tables of one question see them: each
// over a connection of its own, or by the daemon that has one which is not here. Internal to this
// room.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "query/channel_table.h"
#include "query/rows.h"
#include "sqldb/table_kind.h"

namespace ptwop::query {

class Partitions {
 public:
  /// Their tables have a column `partition` more, in front. `hidden`: `*` is without it.
  Partitions(engine::ChannelRef channel, bool hidden, Moment& moment)
      : channel_(std::move(channel)), hidden_(hidden), moment_(moment) {}
  Partitions(const Partitions&) = delete;
  Partitions& operator=(const Partitions&) = delete;

  /// From now on the connection has this table, under `name`. False: there is none. This outlives
  /// the connection.
  Result<bool> add_table(sqlite3* connection, const std::string& name, const std::string& table);

  /// Where a table is not what it is in most partitions:
  /// `{"table":…,"columns":[…]|null,"partitions":[…],"count":n}`, with commas between.
  const std::string& differences() const { return differences_; }

  /// Passes the moment's current deadline on to requests to other daemons.
  void renew_deadline() { far_.until_ms = moment_.until_ms; }

  bool hidden() const { return hidden_; }
  Moment& moment() const { return moment_; }
  bool is_here(const std::string& partition) const { return !elsewhere_.contains(partition); }
  /// Which this gives there, each of so many columns.
  Result<std::unique_ptr<Rows>> rows(const std::string& partition, std::string sql, size_t columns);

 private:
  /// `looked_up`: columns by which it finds rows at once, where it is elsewhere.
  using UseKind =
      std::function<void(const std::string& partition, const std::optional<sqldb::Kind>& kind,
                         const std::set<std::string>& looked_up)>;
  Result<void> each_kind(const std::string& table, const UseKind& use);
  Result<void> find_all();
  /// For as long as somebody asks it, it is open once.
  Result<std::shared_ptr<sql::Connection>> open(const std::string& partition);

  const engine::ChannelRef channel_;
  const bool hidden_;
  Moment& moment_;
  const sql::Bounds bounds_{0, 0, UINT64_MAX, moment_.late};
  sqldb::Far far_{moment_.elsewhere, channel_, moment_.stale, moment_.until_ms, moment_.late};
  std::vector<std::string> names_;   ///< Of all, in order; empty: not looked for yet.
  std::set<std::string> elsewhere_;  ///< Of these.
  std::map<std::string, std::weak_ptr<sql::Connection>> open_;
  std::string differences_;
};

}  // namespace ptwop::query
