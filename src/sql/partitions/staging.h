// Prepares the commit of a transaction that is too large to apply in one engine turn. It copies
// the whole database, as the transaction leaves it, to a staging partition (types/sql.h) in many
// small steps. One operation can then replace the partition's pages with that copy.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "sql/partitions/advisory_lock.h"

namespace ptwop::sqldb {

/// Runs on the threads of SqlPorts::run, one step at a time, and never blocks on the engine.
class Staging : public std::enable_shared_from_this<Staging> {
 public:
  /// Receives the ID of the staging partition's last transaction, or nullopt if the partition is no
  /// longer at `base`. After an error, the partition is unchanged.
  using Done = std::function<void(const Result<std::optional<Bytes>>&)>;

  /// `task` gives the partition and the deadline. The caller must claim `lock` before start().
  /// `lock` may be null, if other writers already wait.
  Staging(const SqlPorts& ports, std::shared_ptr<const AdvisoryLock> lock, const SqlTask& task,
          Bytes base, std::shared_ptr<const sql::Pages> pages);

  const std::string& name() const { return name_; }
  void start(Done done) {
    done_ = std::move(done);
    schedule(0);
  }
  /// Deletes the copy's pages, unless it was committed. If this fails, the copy expires.
  void discard() const;
  /// Releases the store's snapshot and the temporary file. No step may run afterwards.
  void release_pages() { pages_.reset(); }

 private:
  void schedule(uint64_t delay_ms);
  Result<void> step();
  Result<Bytes> next_op(types::SqlHead& staged) const;
  void send(std::vector<Bytes> ops);
  void finish(const Result<std::optional<Bytes>>& result) {
    release_pages();
    std::exchange(done_, nullptr)(result);
  }

  const SqlPorts& ports_;
  const std::shared_ptr<const AdvisoryLock> lock_;
  const SqlTask task_;
  const Bytes base_;
  const std::string name_;
  std::shared_ptr<const sql::Pages> pages_;
  std::optional<std::vector<uint32_t>> unused_;  ///< Free pages, which are not copied.
  Done done_;
  size_t in_flight_ = 0;
  std::optional<Error> failure_;
};

}  // namespace ptwop::sqldb
