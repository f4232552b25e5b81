// Opens and closes the database, and reopens it after a failed write.
#include <fmt/format.h>
#include <sys/stat.h>

#include <cstring>
#include <filesystem>
#include <thread>

#include "base/log.h"
#include "store/database_files.h"
#include "store/encryption.h"
#include "store/memory_reads.h"
#include "store/rocks_store_impl.h"
#include "store/store_key.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds;

constexpr milliseconds kHealEvery{100};
constexpr milliseconds kReadersWaitMax{2000};

/// When a write that failed so is worth another try.
std::string_view when_again(Code code) {
  if (code == Code::disk_full) return "writes resume when space is available";
  return error_row(code).retryable ? "try again" : "retry once the disk works again";
}

}  // namespace

RocksStoreImpl::RocksStoreImpl(const DataFolder& folder, const StoreOptions& options)
    : folder_(folder.path()),
      path_(folder.in("rocksdb")),
      free_bytes_min_(options.free_bytes_min),
      open_files_max_(options.open_files_max),
      spares_(folder, options.key),
      ends_(folder),
      alarm_(std::make_shared<DamageAlarm>(options.on_damage)),
      ledger_(std::make_shared<SyncLedger>(
          options.disk ? options.disk : rocksdb::FileSystem::Default(), path_)),
      files_(std::make_shared<FileSystem>(with_memory_reads(ledger_), options.key)),
      env_(rocksdb::NewCompositeEnv(files_)),
      // Two shards, so that each has room for a block with the largest value.
      cache_(rocksdb::NewLRUCache(kMemoryBytesMax, 1)) {}

RocksStoreImpl::~RocksStoreImpl() {
  cancel_reclaim_ = true;
  reclaimer_.stop();
  (void)settle();
  close();
}

Result<void> RocksStoreImpl::open() {
  PTWOP_CHECK(check_logs());
  if (const auto opened = open_database(false); !opened) {
    // What is there can be read without a byte of room; the first commit that finds some reopens.
    if (opened.error().code != Code::disk_full || !open_database(true)) return opened.error();
    failed_ = no_space();
    writable_ = false;
    log::warn("store", "the disk is full: running read-only", {{"cause", opened.error().message}});
  }
  reclaimer_.wake();
  spares_.update_all(*this);
  ends_.open(*this);
  return {};
}

Result<void> RocksStoreImpl::open_database(bool read_only) {
  auto options = database_options(env_.get(), cache_);
  options.max_open_files = static_cast<int>(open_files_max_);
  options.listeners.push_back(alarm_);
  PTWOP_CHECK(set_torn_aside(path_, folder_ + "/aside"));
  PTWOP_TRY(database_, Database::open(options, column_families(cache_), path_, read_only));
  return {};
}

/// Finds the damage that RocksDB would accept when it opens. It would then delete the evidence.
Result<void> RocksStoreImpl::check_logs() const {
  auto damaged = ledger_->find_damaged();
  const bool used = !files_of(path_, FileKind::table).empty() ||
                    !files_of(path_, FileKind::log).empty() || !spares_.channels().empty();
  if (used && !is_current_intact(*env_, path_)) damaged.emplace_back("CURRENT");
  if (damaged.empty()) return {};
  if (const auto denied = denied_database_file(path_)) return files::check_permitted(*denied);
  return fail(Code::corrupt, "the file rocksdb/{} is corrupt, truncated or missing", damaged[0]);
}

/// True once nothing of a failed write can come back at the next open.
bool RocksStoreImpl::close() {
  database_.reset();
  ++opened_;
  gaps_.clear();
  // Closing pads a log whose last write failed with zeros, up to the length it would have had.
  return !failed_ || cut_log();
}

bool RocksStoreImpl::cut_log() {
  const FileSystem::LogMark end = files_->log_mark();
  if (end.path != mark_.path) ledger_->before_truncating(end.path, kNonceBytes);
  ledger_->before_truncating(mark_.path, mark_.size);
  return files_->cut_log(mark_);
}

/// After a write that failed: nothing of it may come back, and RocksDB is not trusted with
/// another one.
Error RocksStoreImpl::give_up(Error error) {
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
std::unique_lock<std::shared_mutex> RocksStoreImpl::without_readers() {
  const auto until = steady_clock::now() + kReadersWaitMax;
  std::unique_lock lock(database_mutex_, std::try_to_lock);
  while (!lock.owns_lock() && steady_clock::now() < until) {
    std::this_thread::sleep_for(milliseconds(1));
    (void)lock.try_lock();
  }
  return lock;
}

/// Nothing to do unless an earlier write failed; then reopens the database once that can work.
Result<void> RocksStoreImpl::heal() {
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
  if (!lock.owns_lock() || !cut_log() || !close()) return *failed_;
  if (const auto opened = open_database(false); !opened) {
    failed_ = opened.error();
    if (const auto reading = open_database(true); !reading)
      log::error("store", "reading stopped", {{"cause", reading.error().message}});
    return *failed_;
  }
  values_.clear();
  failed_.reset();
  writable_ = true;
  log::info("store", "writing resumed");
  reclaimer_.wake_at_once();
  return {};
}

Result<std::unique_ptr<RocksStore>> open_store(const DataFolder& folder,
                                               const StoreOptions& options) {
  if (options.key.size() != kStoreKeyBytes)
    return fail(Code::internal, "the store's key is 32 bytes");
  for (const std::string& path : {folder.in("rocksdb"), folder.in("aside")}) {
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST)
      return fail(errno == ENOSPC ? Code::disk_full : Code::internal, "cannot make {}: {}", path,
                  std::strerror(errno));
  }
  if (const auto denied = denied_database_file(folder.in("rocksdb")))
    PTWOP_CHECK(files::check_permitted(*denied));
  std::error_code ignored;
  fs::remove_all(folder.in(kSnapshot), ignored);  // it would keep files that are needed no more
  auto impl = std::make_unique<RocksStoreImpl>(folder, options);
  PTWOP_CHECK(impl->open());
  return std::unique_ptr<RocksStore>(std::move(impl));
}

}  // namespace ptwop::store
