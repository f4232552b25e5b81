// The implementation of RocksStore. Internal to the store module.
#pragma once
#include <fcntl.h>
#include <rocksdb/cache.h>

#include <atomic>
#include <chrono>
#include <future>
#include <mutex>
#include <set>
#include <shared_mutex>

#include "base/files.h"
#include "base/mutex.h"
#include "store/ahead.h"
#include "store/damage_alarm.h"
#include "store/file_system.h"
#include "store/reclaimer.h"
#include "store/rocks_options.h"
#include "store/rocks_store.h"
#include "store/spare_ends.h"
#include "store/spare_rows.h"
#include "store/sync_ledger.h"
#include "store/value_cache.h"

namespace ptwop::store {

class RocksStoreImpl final : public RocksStore {
 public:
  using Table = engine::Table;

  RocksStoreImpl(const DataFolder& folder, const StoreOptions& options);
  ~RocksStoreImpl() override;
  /// Runs before any other thread uses the store.
  Result<void> open() PTWOP_LOCKS_UNCHECKED;

  Result<std::optional<Bytes>> get(Table table, BytesView key,
                                   engine::ReadMode mode) const override;
  Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override {
    return scan_latest({table, from, until, reverse}, visit);
  }
  Result<void> scan_omitting(Table table, BytesView from, BytesView until, bool reverse,
                             const engine::Omit& omit, const Visit& visit) const override {
    return scan_latest({table, from, until, reverse, &omit}, visit);
  }
  std::shared_ptr<const engine::StoreReader> as_now() const override;
  uint64_t bytes_in(Table table, BytesView from, BytesView until) const override;

  Result<void> commit(engine::Changes changes, bool sync) override;
  Result<void> sync() override;
  Result<void> check_writable() override;
  bool writing() const override { return commit_mutex_.is_busy(); }

  void reclaim(Table table, BytesView prefix) override;
  Result<void> check(const CheckStep& step) override;
  Result<void> flush() override;
  Result<void> compact() override;
  Result<std::vector<SnapshotFile>> snapshot(const std::string& to) override;
  bool is_own_current(const std::string& path) const override;
  StoreStats stats() const override;

 private:
  using Change = engine::Change;
  using steady_clock = std::chrono::steady_clock;
  class Now;

  // rocks_store.cpp
  Result<void> open_database(bool read_only);
  Result<void> check_logs() const;
  bool close() PTWOP_REQUIRES(commit_mutex_);
  bool cut_log() PTWOP_REQUIRES(commit_mutex_);
  Error give_up(Error error) PTWOP_REQUIRES(commit_mutex_);
  std::unique_lock<std::shared_mutex> without_readers();
  Result<void> heal() PTWOP_REQUIRES(commit_mutex_);

  // rocks_reads.cpp. The callers of the `_locked` functions must hold `database_mutex_`.
  Result<std::optional<Bytes>> get_locked(const rocksdb::ReadOptions& options, Table table,
                                          BytesView key, engine::ReadMode mode) const;
  Result<void> scan_latest(const Scan& scan, const Visit& visit) const;
  Result<void> scan_locked(const Scan& scan, const Visit& visit) const;

  // rocks_commits.cpp
  Result<void> commit_to_database(engine::Changes changes, bool sync);
  Result<void> check_in_place() const;
  Result<void> write(const engine::Changes& changes, bool sync) PTWOP_REQUIRES(commit_mutex_);
  void write_ahead(std::shared_ptr<Ahead> ahead) PTWOP_REQUIRES(commit_mutex_);
  void show(const engine::Changes& changes, bool written);
  uint64_t free_bytes() const;
  Result<void> check_space(uint64_t batch_bytes) PTWOP_REQUIRES(commit_mutex_);
  Error no_space() const;

  // rocks_maintenance.cpp
  std::vector<rocksdb::LiveFileMetaData> table_files() const;
  Result<void> flush_memtables();
  Result<std::vector<SnapshotFile>> link_files(const std::string& to);
  void reclaim_erased();

  /// What was written ahead is in the database now, or the reason why not: once, for whoever
  /// commits.
  Result<void> settle() PTWOP_REQUIRES(commit_mutex_) {
    return written_.valid() ? written_.get() : Result<void>();
  }

  std::shared_ptr<const Ahead> ahead() const {
    const MutexLock lock(ahead_mutex_);
    return ahead_;
  }
  void set_ahead(std::shared_ptr<const Ahead> ahead) {
    const MutexLock lock(ahead_mutex_);
    ahead_.swap(ahead);
  }

  Error closed() const { return fail(Code::internal, "the database could not be reopened"); }

  const std::string folder_;
  const std::string path_;
  const files::Fd opened_folder_{::open(path_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)};
  const uint64_t free_bytes_min_;
  const size_t open_files_max_;
  SpareRows spares_;
  SpareEnds ends_;
  const std::shared_ptr<DamageAlarm> alarm_;
  const std::shared_ptr<SyncLedger> ledger_;
  const std::shared_ptr<FileSystem> files_;
  const std::unique_ptr<rocksdb::Env> env_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  mutable ValueCache values_{kValuesBytesMax};
  mutable Gaps gaps_;

  /// Held by readers; exclusively only while heal() swaps the database, under commit_mutex_ as
  /// well. So either mutex allows reading `database_`, which an annotation cannot express.
  mutable std::shared_mutex database_mutex_;
  std::unique_ptr<Database> database_;
  uint64_t opened_ = 0;  ///< How many were closed before.

  mutable Mutex ahead_mutex_;
  std::shared_ptr<const Ahead> ahead_ PTWOP_GUARDED_BY(ahead_mutex_);

  /// While `written_` is pending, the thread that writes ahead owns what write() uses. A holder of
  /// this mutex must wait for `written_` before it touches that.
  mutable Mutex commit_mutex_;
  std::future<Result<void>> written_ PTWOP_GUARDED_BY(commit_mutex_);
  rocksdb::WriteBatch batch_ PTWOP_GUARDED_BY(commit_mutex_);
  std::optional<Error> failed_ PTWOP_GUARDED_BY(commit_mutex_);
  /// Where the log ended before the newest commit, or the failed one.
  FileSystem::LogMark mark_ PTWOP_GUARDED_BY(commit_mutex_);
  steady_clock::time_point healed_last_ PTWOP_GUARDED_BY(commit_mutex_);
  steady_clock::time_point space_checked_ PTWOP_GUARDED_BY(commit_mutex_);
  uint64_t unchecked_bytes_ PTWOP_GUARDED_BY(commit_mutex_) = 0;
  bool space_ PTWOP_GUARDED_BY(commit_mutex_) = false;
  std::atomic<bool> writable_ = true;
  std::atomic<bool> compactions_stopped_ = false;

  /// Notes that were written since the current `reclaim_erased` began.
  std::set<Bytes> asked_ PTWOP_GUARDED_BY(commit_mutex_);
  std::atomic<bool> cancel_reclaim_ = false;
  Reclaimer reclaimer_{[this] { reclaim_erased(); }};  ///< Last: it uses the rest.
};

}  // namespace ptwop::store
