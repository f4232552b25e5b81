// Commits and syncs, and the checks that come before them.
#include "engine/repair/essential_rows.h"
#include "store/rocks_store_impl.h"

namespace ptwop::store {
namespace {

constexpr std::chrono::milliseconds kSpaceCheckEvery{100};
constexpr uint64_t kSpaceCheckBytes = 1 << 20;
constexpr size_t kShownMax = 1024;
constexpr size_t kAheadBytes = 256 << 10;
constexpr size_t kBatchKeptBytes = 4 << 20;

}  // namespace

Result<void> RocksStoreImpl::commit_to_database(engine::Changes changes, bool sync) {
  const MutexLock lock(commit_mutex_);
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

Result<void> RocksStoreImpl::commit(engine::Changes changes, bool sync) {
  auto spare_changes = engine::spare_changes(changes);
  const auto ends = SpareEnds::changed_by(changes);
  PTWOP_CHECK(commit_to_database(std::move(changes), sync));
  ends_.update(ends);
  spares_.update(*this, std::move(spare_changes));
  return {};
}

Result<void> RocksStoreImpl::sync() {
  const MutexLock lock(commit_mutex_);
  PTWOP_CHECK(settle());
  if (failed_) return *failed_;
  mark_ = files_->log_mark();
  const auto status = database_->db().FlushWAL(true);
  if (status.ok()) return {};
  return give_up(error_from(status, "sync"));
}

Result<void> RocksStoreImpl::check_writable() {
  const MutexLock lock(commit_mutex_);
  PTWOP_CHECK(check_in_place());
  // The outcome of a batch that was written ahead must be left for the next commit.
  if (!written_.valid()) PTWOP_CHECK(heal());
  return check_space(0);
}

/// Writes to deleted files would succeed, and be gone at the next start.
Result<void> RocksStoreImpl::check_in_place() const {
  if (files::is_same_file(opened_folder_.get(), path_)) return {};
  return fail(Code::internal,
              "{} was deleted or moved, so nothing was written; do not stop the daemon, and run "
              "ptwopctl doctor",
              path_);
}

Result<void> RocksStoreImpl::write(const engine::Changes& changes, bool sync) {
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
void RocksStoreImpl::write_ahead(std::shared_ptr<Ahead> ahead) {
  set_ahead(ahead);
  show(ahead->changes, true);
  written_ = std::async(std::launch::async, [this, ahead = std::move(ahead)] {
    commit_mutex_.assume_held();  // Other writers wait for `written_`.
    auto written = write(ahead->changes, false);
    set_ahead(nullptr);
    if (!written) values_.clear();
    ahead->over = true;
    ahead->over.notify_all();
    return written;
  });
}

/// Before the commit returns: what was read earlier is not read again.
void RocksStoreImpl::show(const engine::Changes& changes, bool written) {
  std::vector<ValueCache::Changed> changed;
  for (const Change& change : changes) {
    if (change.table != Table::state) continue;
    if (change.kind == Change::Kind::erase_prefix) return values_.clear();
    // So many at once come from others: few of them are asked for soon.
    const bool there = written && change.kind == Change::Kind::put && changes.size() <= kShownMax;
    changed.push_back({change.key, there ? std::optional<BytesView>(change.value) : std::nullopt});
  }
  if (!changed.empty()) values_.update(changed);
}

uint64_t RocksStoreImpl::free_bytes() const {
  uint64_t bytes = 0;
  const auto status = files_->GetFreeSpace(path_, rocksdb::IOOptions(), &bytes, nullptr);
  return status.ok() ? bytes : UINT64_MAX;  // a disk that does not tell is asked by writing
}

/// Refuses before RocksDB touches a disk that is nearly full: its own log and sorted files need
/// room as well.
Result<void> RocksStoreImpl::check_space(uint64_t batch_bytes) {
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

Error RocksStoreImpl::no_space() const {
  return fail(Code::disk_full,
              "the disk is full: the file system of {} has {} MiB left, and writes stop at {} MiB; "
              "reads continue, and writes resume when space is available",
              folder_, free_bytes() >> 20, free_bytes_min_ >> 20);
}

}  // namespace ptwop::store
