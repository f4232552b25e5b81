#include "store/rocks_store.h"

#include <fmt/format.h>
#include <rocksdb/cache.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <future>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <thread>

#if __has_include(<rocksdb/advanced_cache.h>)  // since RocksDB 8
#include <fcntl.h>
#include <rocksdb/advanced_cache.h>
#endif

#include "base/files.h"
#include "base/log.h"
#include "engine/repair/essential_rows.h"
#include "store/ahead.h"
#include "store/damage_alarm.h"
#include "store/database.h"
#include "store/database_files.h"
#include "store/encryption.h"
#include "store/file_system.h"
#include "store/memory_reads.h"
#include "store/open_on.h"
#include "store/reclaimer.h"
#include "store/rocks_options.h"
#include "store/scan.h"
#include "store/spare_ends.h"
#include "store/spare_rows.h"
#include "store/store_key.h"
#include "store/sync_ledger.h"
#include "store/value_cache.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using engine::Change;
using engine::Table;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kSpaceCheckEvery{100};
constexpr uint64_t kSpaceCheckBytes = 1 << 20;
constexpr size_t kShownMax = 1024;
constexpr size_t kAheadBytes = 256 << 10;
constexpr size_t kBatchKeptBytes = 4 << 20;
constexpr milliseconds kHealEvery{100};
constexpr milliseconds kReadersWaitMax{2000};

/// When a write that failed so is worth another try.
std::string_view when_again(Code code) {
  if (code == Code::disk_full) return "writes resume when space is available";
  return error_row(code).retryable ? "try again" : "retry once the disk works again";
}

}  // namespace

class RocksStore::Impl {
 public:
  Impl(const std::shared_ptr<rocksdb::FileSystem>& disk, const DataFolder& folder,
       const StoreOptions& options)
      : folder_(folder.path()),
        path_(folder.in("rocksdb")),
        free_bytes_min_(options.free_bytes_min),
        open_files_max_(options.open_files_max),
        spares_(folder, options.key),
        ends_(folder),
        alarm_(std::make_shared<DamageAlarm>(options.on_damage)),
        ledger_(std::make_shared<SyncLedger>(disk, path_)),
        files_(std::make_shared<FileSystem>(with_memory_reads(ledger_), options.key)),
        env_(rocksdb::NewCompositeEnv(files_)),
        // Two shards, so that each has room for a block with the largest value.
        cache_(rocksdb::NewLRUCache(kMemoryBytesMax, 1)) {}

  ~Impl() {
    cancel_reclaim_ = true;
    reclaimer_.stop();
    (void)settle();
    close();
  }

  const SpareRows& spares() const { return spares_; }
  SpareEnds& ends() { return ends_; }

  Result<void> open() {
    PTWOP_CHECK(check_logs());
    auto opened = open_database(false);
    if (opened) {
      database_ = std::move(*opened);
    } else {
      if (opened.error().code != Code::disk_full) return opened.error();
      // What is there can be read without a byte of room; the first commit that finds some reopens.
      auto reading = open_database(true);
      if (!reading) return opened.error();
      database_ = std::move(*reading);
      failed_ = no_space();
      writable_ = false;
      log::warn("store", "the disk is full: running read-only",
                {{"cause", opened.error().message}});
    }
    reclaimer_.wake();
    return {};
  }

  Result<std::optional<Bytes>> get(Table table, BytesView key, engine::ReadMode mode) const {
    const bool memory = mode == engine::ReadMode::memory;
    const bool cached = table == Table::state;  // what clients ask for
    uint64_t version = 0;
    if (cached)
      if (auto found = values_.find(key, version)) return found;
    if (const auto ahead = this->ahead())
      if (const Change* change = ahead->find(table, key))
        return change->kind == Change::Kind::put ? std::optional(change->value) : std::nullopt;
    std::shared_lock lock(database_mutex_, std::defer_lock);
    if (memory && !lock.try_lock()) return fail(Code::overloaded, "the database is being reopened");
    if (!memory) lock.lock();
    if (!database_) return closed();
    std::optional<MemoryOnly> no_disk;
    if (memory) no_disk.emplace();
    rocksdb::PinnableSlice value;
    const auto status =
        database_->db().Get(rocksdb::ReadOptions(), database_->family(table), slice(key), &value);
    if (status.IsNotFound()) return std::optional<Bytes>();
    if (memory && status.IsAborted())
      return fail(Code::overloaded, "the data is not cached and requires a disk read");
    if (!status.ok()) return alarm_->on_read_error(read_error(status));
    if (cached && memory) values_.insert(key, view(value), version);
    return std::optional<Bytes>(view(value));
  }

  Result<void> scan(const Scan& scan, const Visit& visit) const {
    if (!scan.until.empty() && scan.from >= scan.until) return {};
    if (const auto ahead = this->ahead(); ahead && ahead->affects(scan)) ahead->over.wait(false);
    const std::shared_lock lock(database_mutex_);
    if (!database_) return closed();
    return scan_locked(scan, visit);
  }

  /// By one of RocksDB's snapshots. After a failure the database is opened anew: then it is over.
  class Now final : public engine::StoreReader {
   public:
    Now(const Impl& store, uint64_t opened, uint64_t epoch, const rocksdb::Snapshot* snapshot)
        : store_(store), opened_(opened), epoch_(epoch), snapshot_(snapshot) {}
    ~Now() override {
      const std::shared_lock lock(store_.database_mutex_);
      if (there()) store_.database_->db().ReleaseSnapshot(snapshot_);
    }
    Now(const Now&) = delete;
    Now& operator=(const Now&) = delete;

    Result<std::optional<Bytes>> get(Table table, BytesView key, engine::ReadMode) const override {
      const std::shared_lock lock(store_.database_mutex_);
      if (!there()) return over();
      rocksdb::PinnableSlice value;
      const auto status = store_.database_->db().Get(options(), store_.database_->family(table),
                                                     slice(key), &value);
      if (status.IsNotFound()) return std::optional<Bytes>();
      if (!status.ok()) return store_.alarm_->on_read_error(read_error(status));
      return std::optional<Bytes>(view(value));
    }
    Result<void> scan(Table table, BytesView from, BytesView until, bool reverse,
                      const Visit& visit) const override {
      return run({table, from, until, reverse, nullptr, snapshot_, epoch_}, visit);
    }
    Result<void> scan_omitting(Table table, BytesView from, BytesView until, bool reverse,
                               const engine::Omit& omit, const Visit& visit) const override {
      return run({table, from, until, reverse, &omit, snapshot_, epoch_}, visit);
    }

   private:
    Result<void> run(const Scan& scan, const Visit& visit) const {
      const std::shared_lock lock(store_.database_mutex_);
      return there() ? store_.scan_locked(scan, visit) : over();
    }
    bool there() const { return store_.database_ && store_.opened_ == opened_; }
    static Error over() { return fail(Code::overloaded, "the database was reopened; try again"); }
    rocksdb::ReadOptions options() const {
      rocksdb::ReadOptions options;
      options.snapshot = snapshot_;
      return options;
    }
    const Impl& store_;
    const uint64_t opened_, epoch_;
    const rocksdb::Snapshot* const snapshot_;
  };

  std::shared_ptr<const engine::StoreReader> as_now() const {
    if (const auto ahead = this->ahead()) ahead->over.wait(false);
    const std::shared_lock lock(database_mutex_);
    const uint64_t epoch = gaps_.epoch();
    return std::make_shared<Now>(*this, opened_, epoch,
                                 database_ ? database_->db().GetSnapshot() : nullptr);
  }

  Result<void> commit(engine::Changes changes, bool sync) {
    const std::lock_guard lock(commit_mutex_);
    PTWOP_CHECK(settle());
    PTWOP_CHECK(check_in_place());
    PTWOP_CHECK(heal());
    if (alarm_->take_failed_compaction()) {
      database_->set_automatic_compactions(false);
      compactions_stopped_ = true;
    }
    size_t bytes = 0;
    bool prefix = false;
    for (const Change& change : changes) {
      bytes += change.key.size() + change.value.size();
      prefix |= change.kind == Change::Kind::erase_prefix;
    }
    if (!prefix) PTWOP_CHECK(check_space(bytes));  // else it makes room
    if (!sync && !prefix && bytes >= kAheadBytes) {
      write_ahead(std::make_shared<Ahead>(std::move(changes)));
      return {};
    }
    auto written = write(changes, sync);
    show(changes, written.ok());
    if (written && prefix) space_ ? reclaimer_.wake() : reclaimer_.wake_at_once();
    return written;
  }

  Result<void> sync() {
    const std::lock_guard lock(commit_mutex_);
    PTWOP_CHECK(settle());
    if (failed_) return *failed_;
    mark_ = files_->log_mark();
    const auto status = database_->db().FlushWAL(true);
    if (status.ok()) return {};
    return give_up(error_from(status, "sync"));
  }

  Result<void> check_writable() {
    const std::lock_guard lock(commit_mutex_);
    PTWOP_CHECK(check_in_place());
    // The outcome of a batch that was written ahead must be left for the next commit.
    if (!written_.valid()) PTWOP_CHECK(heal());
    return check_space(0);
  }

  Result<void> check(const CheckStep& step) {
    PTWOP_CHECK(check_logs());
    const auto files = table_files();
    uint64_t done = 0, bytes = 0;
    for (const auto& file : files) bytes += file.size;
    for (const auto& file : files) {
      PTWOP_CHECK(step(std::exchange(done, done + file.size), bytes));
      const auto status = check_table(*env_, path_ + file.name);
      // A compaction may have replaced the file meanwhile.
      if (!status.ok() &&
          std::ranges::count(table_files(), file.name, &rocksdb::LiveFileMetaData::name) > 0)
        return read_error(status, "read rocksdb" + file.name);
    }
    const std::shared_lock lock(database_mutex_);
    if (!database_) return fail(Code::corrupt, closed().message);
    if (compactions_stopped_.exchange(false)) database_->set_automatic_compactions(true);
    return {};
  }

  Result<void> flush_if_writable() {
    const std::shared_lock reading(database_mutex_);
    if (!writable_) return {};
    PTWOP_CHECK(check_in_place());
    return database_ ? flush() : closed();
  }

  Result<void> compact() {
    const std::shared_lock lock(database_mutex_);
    if (!database_) return closed();
    for (auto* family : database_->families()) {
      rocksdb::CompactRangeOptions options;
      options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
      const auto status = database_->db().CompactRange(options, family, nullptr, nullptr);
      if (!status.ok()) return error_from(status, "compact");
    }
    return {};
  }

  Result<std::vector<SnapshotFile>> snapshot(const std::string& to) {
    PTWOP_CHECK(flush_if_writable());  // the most of it while commits go on
    const std::lock_guard lock(commit_mutex_);
    if (written_.valid()) written_.wait();  // how it ended is for the next commit to hear
    if (failed_) return *failed_;
    const std::shared_lock reading(database_mutex_);
    // With all of it in sorted files the log is not needed.
    PTWOP_CHECK(flush());
    rocksdb::DB& db = database_->db();
    const auto status = db.DisableFileDeletions();
    if (!status.ok()) return error_from(status, "protect the database's files from deletion");
    auto files = link_files(to);
    enable_file_deletions(db).PermitUncheckedError();
    return files;
  }

  uint64_t bytes_in(Table table, BytesView from, BytesView until) const {
    const std::shared_lock lock(database_mutex_);
    if (!database_) return 0;
    rocksdb::SizeApproximationOptions options;
    options.include_memtables = true;
    const rocksdb::Range range(slice(from), slice(until));
    uint64_t size = 0;
    const auto status =
        database_->db().GetApproximateSizes(options, database_->family(table), &range, 1, &size);
    return status.ok() ? size : 0;
  }

  void ask_to_reclaim(Table table, BytesView prefix) {
    const std::lock_guard lock(commit_mutex_);
    if (written_.valid()) written_.wait();  // how it ended is for the next commit to hear
    if (failed_) return;
    const Bytes note = Database::note_of(table, prefix);
    mark_ = files_->log_mark();
    if (const auto status = database_->remember(note); !status.ok())
      return void(give_up(error_from(status, "write")));
    asked_.insert(note);
    reclaimer_.wake();
  }

  bool is_own_current(const std::string& path) const {
    std::string text;
    return rocksdb::ReadFileToString(env_.get(), path, &text).ok() && text.starts_with("MANIFEST-");
  }

  bool writing() const { return !std::unique_lock(commit_mutex_, std::try_to_lock).owns_lock(); }

  StoreStats stats() const {
    StoreStats out;
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(path_, error)) {
      const uint64_t size = entry.file_size(error);
      if (!error) out.disk_bytes += size;  // else it was deleted meanwhile
    }
    out.free_bytes = free_bytes();
    out.cache_bytes = cache_->GetUsage();
    out.writable = writable_;
    const std::shared_lock lock(database_mutex_);
    if (database_)
      database_->db().GetAggregatedIntProperty(rocksdb::DB::Properties::kSizeAllMemTables,
                                               &out.memtable_bytes);
    return out;
  }

 private:
  /// The caller must hold `database_mutex_`.
  Result<void> scan_locked(const Scan& scan, const Visit& visit) const {
    const auto scanned = run_scan(*database_, gaps_, scan, visit);
    return scanned ? scanned : alarm_->on_read_error(scanned.error());
  }

  std::vector<rocksdb::LiveFileMetaData> table_files() const {
    const std::shared_lock lock(database_mutex_);
    return database_ ? database_->table_files() : std::vector<rocksdb::LiveFileMetaData>();
  }

  /// Finds the damage that RocksDB would accept when it opens. It would then delete the evidence.
  Result<void> check_logs() const {
    auto damaged = ledger_->find_damaged();
    const bool used = !files_of(path_, FileKind::table).empty() ||
                      !files_of(path_, FileKind::log).empty() || !spares_.channels().empty();
    if (used && !is_current_intact(*env_, path_)) damaged.emplace_back("CURRENT");
    if (damaged.empty()) return {};
    if (const auto denied = denied_database_file(path_)) return files::check_permitted(*denied);
    return fail(Code::corrupt,
                fmt::format("the file rocksdb/{} is corrupt, truncated or missing", damaged[0]));
  }

  /// Writes to deleted files would succeed, and be gone at the next start.
  Result<void> check_in_place() const {
    if (files::is_same_file(opened_folder_.get(), path_)) return {};
    return fail(Code::internal, fmt::format("{} was deleted or moved, so nothing was written; do "
                                            "not stop the daemon, and run ptwopctl doctor",
                                            path_));
  }

  bool cut_log() {
    const FileSystem::LogMark end = files_->log_mark();
    if (end.path != mark_.path) ledger_->before_truncating(end.path, kNonceBytes);
    ledger_->before_truncating(mark_.path, mark_.size);
    return files_->cut_log(mark_);
  }

  Result<void> write(const engine::Changes& changes, bool sync) {
    if (batch_.GetDataSize() > kBatchKeptBytes) batch_ = rocksdb::WriteBatch();
    batch_.Clear();  // and keeps its memory
    PTWOP_CHECK(database_->collect(batch_, changes));
    mark_ = files_->log_mark();
    rocksdb::WriteOptions options;
    options.sync = sync;
    gaps_.begin_write(changes);
    const auto status = database_->db().Write(options, &batch_);
    gaps_.end_write();
    if (status.ok()) return {};
    return give_up(error_from(status, "write"));
  }

  /// While whoever commits goes on. Until it is over nobody else writes.
  void write_ahead(std::shared_ptr<Ahead> ahead) {
    set_ahead(ahead);
    show(ahead->changes, true);
    written_ = std::async(std::launch::async, [this, ahead = std::move(ahead)] {
      auto written = write(ahead->changes, false);
      set_ahead(nullptr);
      if (!written) values_.clear();
      ahead->over = true;
      ahead->over.notify_all();
      return written;
    });
  }

  /// What was written ahead is in the database now, or the reason why not: once, for whoever
  /// commits.
  Result<void> settle() { return written_.valid() ? written_.get() : Result<void>(); }

  std::shared_ptr<const Ahead> ahead() const {
    const std::lock_guard lock(ahead_mutex_);
    return ahead_;
  }
  void set_ahead(std::shared_ptr<const Ahead> ahead) {
    const std::lock_guard lock(ahead_mutex_);
    ahead_.swap(ahead);
  }

  Result<void> flush() {
    rocksdb::FlushOptions options;
    options.allow_write_stall = true;
    const auto status = database_->db().Flush(options, database_->families());
    if (!status.ok()) return error_from(status, "flush the database to disk");
    return {};
  }

  // GetLiveFilesStorageInfo and Checkpoint look into the log, whose zeros are none to them.
  Result<std::vector<SnapshotFile>> link_files(const std::string& to) {
    std::vector<std::string> names;
    uint64_t manifest_bytes = 0;
    const auto status = database_->db().GetLiveFiles(names, &manifest_bytes, false);
    if (!status.ok()) return error_from(status, "list the database's files");
    std::vector<SnapshotFile> files;
    for (std::string& name : names) {  // each starts with a slash
      const std::string path = to + name;
      std::error_code error;
      if (name == "/CURRENT") {
        const auto manifest = std::find_if(names.begin(), names.end(), [](const std::string& n) {
          return n.starts_with("/MANIFEST-");
        });
        if (manifest == names.end()) return fail(Code::internal, "the database has no manifest");
        const auto written =
            rocksdb::WriteStringToFile(files_.get(), manifest->substr(1) + '\n', path, true);
        if (!written.ok()) return error_from(written, "write " + path);
      } else {
        fs::create_hard_link(path_ + name, path, error);
      }
      uint64_t size = error ? 0 : fs::file_size(path, error);
      if (error)
        return fail(Code::internal, fmt::format("cannot make {}: {}", path, error.message()));
      if (name.starts_with("/MANIFEST-")) size = std::min(size, manifest_bytes + kNonceBytes);
      files.push_back({name.substr(1), size});
    }
    return files;
  }

  Result<std::unique_ptr<Database>> open_database(bool read_only) {
    auto options = database_options(env_.get(), cache_);
    options.max_open_files = static_cast<int>(open_files_max_);
    options.listeners.push_back(alarm_);
    PTWOP_CHECK(set_torn_aside(path_, folder_ + "/aside"));
    return Database::open(options, column_families(cache_), path_, read_only);
  }

  /// What is not done by the end (or fails) is done at the next start or erasure.
  void reclaim() {
    std::vector<Bytes> notes;
    {
      const std::lock_guard lock(commit_mutex_);
      asked_.clear();
    }
    {
      const std::shared_lock reading(database_mutex_);
      if (!database_ || !writable_) return;
      notes = database_->erased();
      for (const Bytes& note : notes)
        if (!database_->reclaim(note, cancel_reclaim_)) return;
    }
    if (notes.empty()) return;
    {
      const std::lock_guard lock(commit_mutex_);
      if (written_.valid()) written_.wait();  // how it ended is for the next commit to hear
      if (failed_) return;
      std::erase_if(notes, [this](const Bytes& note) { return asked_.contains(note); });
      mark_ = files_->log_mark();
      if (const auto status = database_->forget(notes); !status.ok())
        return void(give_up(error_from(status, "write")));
    }
    (void)flush_if_writable();  // it is all in the log, too
  }

  /// True once nothing of a failed write can come back at the next open.
  bool close() {
    database_.reset();
    ++opened_;
    gaps_.clear();
    // Closing pads a log whose last write failed with zeros, up to the length it would have had.
    return !failed_ || cut_log();
  }

  /// Before the commit returns: what was read earlier is not read again.
  void show(const engine::Changes& changes, bool written) {
    std::vector<ValueCache::Changed> changed;
    for (const Change& change : changes) {
      if (change.table != Table::state) continue;
      if (change.kind == Change::Kind::erase_prefix) return values_.clear();
      // So many at once come from others: few of them are asked for soon.
      const bool there = written && change.kind == Change::Kind::put && changes.size() <= kShownMax;
      changed.push_back(
          {change.key, there ? std::optional<BytesView>(change.value) : std::nullopt});
    }
    if (!changed.empty()) values_.update(changed);
  }

  Error closed() const { return fail(Code::internal, "the database could not be reopened"); }

  uint64_t free_bytes() const {
    uint64_t bytes = 0;
    const auto status = files_->GetFreeSpace(path_, rocksdb::IOOptions(), &bytes, nullptr);
    return status.ok() ? bytes : UINT64_MAX;  // a disk that does not tell is asked by writing
  }

  /// Refuses before RocksDB touches a disk that is nearly full: its own log and sorted files need
  /// room as well.
  Result<void> check_space(uint64_t batch_bytes) {
    unchecked_bytes_ += batch_bytes;
    const auto now = steady_clock::now();
    if (space_ && now - space_checked_ < kSpaceCheckEvery && unchecked_bytes_ < kSpaceCheckBytes)
      return {};
    const uint64_t free = free_bytes();
    // A batch is written to the log, and soon again to a sorted file.
    space_ = free >= free_bytes_min_ && (free - free_bytes_min_) / 2 >= batch_bytes;
    space_checked_ = now;
    unchecked_bytes_ = 0;
    return space_ ? Result<void>() : no_space();
  }

  Error no_space() const {
    return fail(
        Code::disk_full,
        fmt::format("the disk is full: the file system of {} has {} MiB left, and writes stop at "
                    "{} MiB; reads continue, and writes resume when space is available",
                    folder_, free_bytes() >> 20, free_bytes_min_ >> 20));
  }

  /// After a write that failed: nothing of it may come back, and RocksDB is not trusted with
  /// another one.
  Error give_up(Error error) {
    error.message +=
        !cut_log() ? "; the write could not be rolled back yet, and writes are disabled until it is"
                   : fmt::format("; the write was rolled back, and reads continue; {}",
                                 when_again(error.code));
    log::error("store", "writing stopped", {{"cause", error.message}});
    failed_ = std::move(error);
    writable_ = false;
    healed_last_ = steady_clock::now();
    return *failed_;
  }

  /// Not held if a reader does not come to an end: it may be the very one whose `visit` commits.
  std::unique_lock<std::shared_mutex> without_readers() {
    const auto until = steady_clock::now() + kReadersWaitMax;
    std::unique_lock lock(database_mutex_, std::try_to_lock);
    while (!lock.owns_lock() && steady_clock::now() < until) {
      std::this_thread::sleep_for(milliseconds(1));
      (void)lock.try_lock();
    }
    return lock;
  }

  /// Nothing to do unless an earlier write failed; then reopens the database once that can work.
  Result<void> heal() {
    if (!failed_) return {};
    const auto now = steady_clock::now();
    if (now - healed_last_ < kHealEvery) return *failed_;
    healed_last_ = now;
    space_ = false;
    PTWOP_CHECK(check_space(0));
    if (const auto intact = check_logs(); !intact) return alarm_->on_read_error(intact.error());
    cancel_reclaim_ = true;
    const auto lock = without_readers();
    cancel_reclaim_ = false;
    if (!lock.owns_lock() || !cut_log()) return *failed_;
    if (!close()) return *failed_;
    auto opened = open_database(false);
    if (!opened) {
      failed_ = opened.error();
      auto reading = open_database(true);
      if (reading)
        database_ = std::move(*reading);
      else
        log::error("store", "reading stopped", {{"cause", reading.error().message}});
      return *failed_;
    }
    database_ = std::move(*opened);
    values_.clear();
    failed_.reset();
    writable_ = true;
    log::info("store", "writing resumed");
    reclaimer_.wake_at_once();
    return {};
  }

  const std::string folder_;
  const std::string path_;
  const files::Fd opened_folder_{::open(path_.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)};
  const uint64_t free_bytes_min_;
  const size_t open_files_max_;
  const SpareRows spares_;
  SpareEnds ends_;
  const std::shared_ptr<DamageAlarm> alarm_;
  const std::shared_ptr<SyncLedger> ledger_;
  const std::shared_ptr<FileSystem> files_;
  const std::unique_ptr<rocksdb::Env> env_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  mutable ValueCache values_{kValuesBytesMax};
  mutable Gaps gaps_;

  /// Held by readers; exclusively only while heal() swaps the database, under commit_mutex_ as
  /// well.
  mutable std::shared_mutex database_mutex_;
  std::unique_ptr<Database> database_;
  uint64_t opened_ = 0;  ///< How many were closed before.

  mutable std::mutex ahead_mutex_;
  std::shared_ptr<const Ahead> ahead_;

  /// Guards what follows, which is the thread's that writes ahead until that is over.
  mutable std::mutex commit_mutex_;
  std::future<Result<void>> written_;
  rocksdb::WriteBatch batch_;
  std::optional<Error> failed_;
  FileSystem::LogMark mark_;  ///< Where the log ended before the newest commit, or the failed one.
  steady_clock::time_point healed_last_;
  steady_clock::time_point space_checked_;
  uint64_t unchecked_bytes_ = 0;
  bool space_ = false;
  std::atomic<bool> writable_ = true;
  std::atomic<bool> compactions_stopped_ = false;

  /// Notes that were written since the current run of `reclaim` began. Guarded by commit_mutex_.
  std::set<Bytes> asked_;
  std::atomic<bool> cancel_reclaim_ = false;
  Reclaimer reclaimer_{[this] { reclaim(); }};  ///< Last: it uses the rest.
};

RocksStore::RocksStore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {
  impl_->spares().update_all(*this);
  impl_->ends().open(*this);
}
RocksStore::~RocksStore() = default;

Result<std::optional<Bytes>> RocksStore::get(Table table, BytesView key,
                                             engine::ReadMode mode) const {
  return impl_->get(table, key, mode);
}
Result<void> RocksStore::scan(Table table, BytesView from, BytesView until, bool reverse,
                              const Visit& visit) const {
  return impl_->scan({table, from, until, reverse}, visit);
}
Result<void> RocksStore::scan_omitting(Table table, BytesView from, BytesView until, bool reverse,
                                       const engine::Omit& omit, const Visit& visit) const {
  return impl_->scan({table, from, until, reverse, &omit}, visit);
}
std::shared_ptr<const engine::StoreReader> RocksStore::as_now() const { return impl_->as_now(); }
uint64_t RocksStore::bytes_in(engine::Table table, BytesView from, BytesView until) const {
  return impl_->bytes_in(table, from, until);
}
void RocksStore::reclaim(Table table, BytesView prefix) { impl_->ask_to_reclaim(table, prefix); }
Result<void> RocksStore::commit(engine::Changes changes, bool sync) {
  const auto channels = engine::channels_with_new_essentials(changes);
  const auto ends = SpareEnds::changed_by(changes);
  PTWOP_CHECK(impl_->commit(std::move(changes), sync));
  impl_->ends().update(ends);
  impl_->spares().update(*this, channels);
  return {};
}
Result<void> RocksStore::check(const CheckStep& step) {
  PTWOP_CHECK(impl_->check(step));
  impl_->spares().update_all(*this);
  return {};
}
Result<void> RocksStore::flush() { return impl_->flush_if_writable(); }
Result<void> RocksStore::sync() { return impl_->sync(); }
Result<void> RocksStore::check_writable() { return impl_->check_writable(); }
Result<void> RocksStore::compact() { return impl_->compact(); }
Result<std::vector<SnapshotFile>> RocksStore::snapshot(const std::string& folder) {
  return impl_->snapshot(folder);
}
bool RocksStore::is_own_current(const std::string& path) const {
  return impl_->is_own_current(path);
}
bool RocksStore::writing() const { return impl_->writing(); }
StoreStats RocksStore::stats() const { return impl_->stats(); }

Result<std::unique_ptr<RocksStore>> open_store_on(const std::shared_ptr<rocksdb::FileSystem>& disk,
                                                  const DataFolder& folder,
                                                  const StoreOptions& options) {
  if (options.key.size() != kStoreKeyBytes)
    return fail(Code::internal, "the store's key is 32 bytes");
  for (const char* name : {"rocksdb", "aside"}) {
    const std::string path = folder.in(name);
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST)
      return fail(errno == ENOSPC ? Code::disk_full : Code::internal,
                  fmt::format("cannot make {}: {}", path, std::strerror(errno)));
  }
  if (const auto denied = denied_database_file(folder.in("rocksdb")))
    PTWOP_CHECK(files::check_permitted(*denied));
  std::error_code ignored;
  fs::remove_all(folder.in(kSnapshot), ignored);  // it would keep files that are needed no more
  auto impl = std::make_unique<RocksStore::Impl>(disk, folder, options);
  PTWOP_CHECK(impl->open());
  return std::make_unique<RocksStore>(std::move(impl));
}

Result<std::unique_ptr<RocksStore>> open_store(const DataFolder& folder,
                                               const StoreOptions& options) {
  return open_store_on(rocksdb::FileSystem::Default(), folder, options);
}

}  // namespace ptwop::store
