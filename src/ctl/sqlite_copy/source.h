// The channel that `dump --sqlite` copies, and the interface to its tables in the file.
#pragma once
#include <functional>

#include "ctl/connection.h"
#include "ctl/progress.h"

namespace ptwop::ctl {

class CopySource {
 public:
  /// `partition` is empty unless the channel has tables.
  CopySource(Connection& connection, std::string name, std::string address, std::string partition)
      : connection_(connection),
        name_(std::move(name)),
        address_(std::move(address)),
        partition_(std::move(partition)) {}

  const std::string& name() const { return name_; }
  const std::string& address() const { return address_; }
  const std::string& partition() const { return partition_; }

  /// Returns the result, or the daemon's or the connection's error.
  Result<json::Value> call(std::string_view method, const json::Value& params,
                           uint64_t answer_ms = 0);
  /// Like `call`, and adds the parameter `channel`.
  Result<json::Value> ask(std::string_view method, json::Value params, uint64_t answer_ms = 0);
  /// Runs a query on this replica's copy of the partition, and visits all its rows.
  using Visit = std::function<Result<void>(const std::vector<json::Value>& row)>;
  Result<void> query(const std::string& sql, std::vector<json::Value> arguments,
                     const Visit& visit);

  /// Whether the last call has failed for a reason that may pass.
  bool may_recover() const { return may_recover_; }
  bool is_disconnected() const { return is_disconnected_; }

  /// Adds to the rows that the progress line shows.
  void count_rows(size_t rows) { status_.show(rows_line(name_, rows_ += rows, 0)); }
  void end_progress() {
    rows_ = 0;
    status_.erase();
  }

 private:
  Connection& connection_;
  std::string name_, address_, partition_;
  bool may_recover_ = false, is_disconnected_ = false;
  StatusLine status_;
  uint64_t rows_ = 0;
};

/// The tables that hold one channel. Call the methods within a transaction.
class ChannelCopy {
 public:
  virtual ~ChannelCopy() = default;
  /// Reads the layout of the tables from the file.
  virtual Result<void> load() = 0;
  /// Starts again. Returns true if the feed must list the channel's content. Otherwise the feed
  /// starts at the present, and `read_again` supplies the content.
  virtual Result<bool> reset() = 0;
  virtual Result<void> apply(const json::Value& change) = 0;
  /// Reads what the changes have only named. Returns true if there was anything, so that the copy
  /// is in part newer than the feed's position.
  virtual Result<bool> read_again() { return false; }
  /// What the copy depends on besides the feed's position. It is stored with that position.
  virtual std::string local_state() const { return ""; }
  virtual void set_local_state(const std::string& /*state*/) {}
  /// Deletes the entries of a log that are older than this.
  virtual Result<void> expire(int64_t /*before_ms*/) { return {}; }
};

}  // namespace ptwop::ctl
