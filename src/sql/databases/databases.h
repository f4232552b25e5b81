// The entry point of this module: routes each request on a `sql` or `tables` channel to the
// database's writer, to Readers or to another daemon.
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/mutex.h"
#include "sql/common/callbacks.h"
#include "sql/databases/readers.h"
#include "sql/derived/deriver.h"
#include "sql/partitions/writer.h"

namespace ptwop::sqldb {

/// The subfolder of the data folder in which sql.import keeps its temporary copy of a file.
inline constexpr const char* kImportFolder = "import";

class Databases {
 public:
  using Ports = SqlPorts;
  explicit Databases(Ports ports) : ports_(std::move(ports)) {}

  /// Begins to keep the databases of `tables` channels up to date in the background.
  void start();
  void run(SqlTask task);
  std::shared_ptr<Deriver> deriver(const engine::ChannelRef& channel);
  /// Blocks until the database of a `tables` channel is up to date, or until `ending` returns true.
  Result<SharedView> current_view(const engine::ChannelRef& channel, uint64_t until_ms,
                                  const std::function<bool()>& ending);
  /// Returns that database as it is stored, which may be behind, or null if it is incomplete.
  SharedView stored_view(const engine::ChannelRef& channel);
  /// Handles a request forwarded by another daemon. Call on the engine thread.
  void serve(const engine::IncomingRequest& call) { forwarding_.serve(call); }
  const Forwarding& forwarding() const { return forwarding_; }
  Cursors& cursors() { return cursors_; }
  Callbacks& callbacks() { return callbacks_; }
  const Ports& ports() const { return ports_; }
  /// Releases the snapshots that open queries and transactions hold. Must be called after the
  /// threads have stopped, and before the store closes.
  void release_snapshots();
  /// Returns a new random transaction ID.
  Bytes new_id() const { return ports_.entropy.bytes(types::kSqlIdBytes); }
  /// Returns why the partition's last schema migration failed on this daemon; empty if no failure
  /// is known.
  std::string migration_error(uint32_t channel, const std::string& partition);
  /// The holders of a channel's write locks that others have waited for, by partition.
  std::map<std::string, LockHolder> lock_holders(uint32_t channel);
  /// Rolls the open transaction back, and returns its client. Its later requests fail for good.
  std::optional<std::string> end_transaction(uint32_t channel, const std::string& partition);

 private:
  void query(SqlTask task);
  void query_via_engine(SqlTask task);
  void query_derived(SqlTask task);
  bool run_if_read_only(SqlTask& task);
  Result<std::shared_ptr<DatabaseWriter>> writer_for(SqlTask& task);
  void forget_oldest_tx() PTWOP_REQUIRES(mutex_);

  const Ports ports_;
  Cursors cursors_{ports_};
  Callbacks callbacks_{ports_};
  Forwarding forwarding_{ports_, cursors_, [this](SqlTask task) { run(std::move(task)); }};
  ReadTransactions read_transactions_{ports_};
  Readers readers_{ports_, cursors_, read_transactions_};
  Mutex derivers_mutex_;
  std::map<uint32_t, std::shared_ptr<Deriver>> derivers_ PTWOP_GUARDED_BY(derivers_mutex_);
  Mutex mutex_;
  std::map<std::pair<uint32_t, std::string>, std::shared_ptr<DatabaseWriter>> writers_
      PTWOP_GUARDED_BY(mutex_);
  /// The channel and partition of recent interactive transactions, by `tx`. `last_begun_` lists the
  /// same IDs oldest first, for eviction.
  std::map<std::string, std::pair<engine::ChannelRef, std::string>> begun_ PTWOP_GUARDED_BY(mutex_);
  std::deque<std::string> last_begun_ PTWOP_GUARDED_BY(mutex_);
  /// Those of them that end_transaction() has ended.
  std::set<std::string> ended_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::sqldb
