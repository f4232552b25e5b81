// Work on the database's files: checks, flushes, snapshots for backups, and reclaiming space.
#include <filesystem>

#include "store/database_files.h"
#include "store/encryption.h"
#include "store/rocks_store_impl.h"

namespace ptwop::store {

namespace fs = std::filesystem;

Result<void> RocksStoreImpl::check(const CheckStep& step) {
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
  std::shared_lock lock(database_mutex_);
  if (!database_) return fail(Code::corrupt, closed().message);
  if (compactions_stopped_.exchange(false)) database_->set_automatic_compactions(true);
  lock.unlock();
  spares_.update_all(*this);
  return {};
}

std::vector<rocksdb::LiveFileMetaData> RocksStoreImpl::table_files() const {
  const std::shared_lock lock(database_mutex_);
  return database_ ? database_->table_files() : std::vector<rocksdb::LiveFileMetaData>();
}

Result<void> RocksStoreImpl::flush() {
  const std::shared_lock reading(database_mutex_);
  if (!writable_) return {};
  PTWOP_CHECK(check_in_place());
  return database_ ? flush_memtables() : closed();
}

Result<void> RocksStoreImpl::flush_memtables() {
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  const auto status = database_->db().Flush(options, database_->families());
  if (!status.ok()) return error_from(status, "flush the database to disk");
  return {};
}

Result<void> RocksStoreImpl::compact() {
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

Result<std::vector<SnapshotFile>> RocksStoreImpl::snapshot(const std::string& to) {
  PTWOP_CHECK(flush());  // the most of it while commits go on
  const MutexLock lock(commit_mutex_);
  if (written_.valid()) written_.wait();  // how it ended is for the next commit to hear
  if (failed_) return *failed_;
  const std::shared_lock reading(database_mutex_);
  // With all of it in sorted files the log is not needed.
  PTWOP_CHECK(flush_memtables());
  rocksdb::DB& db = database_->db();
  const auto status = db.DisableFileDeletions();
  if (!status.ok()) return error_from(status, "protect the database's files from deletion");
  auto files = link_files(to);
  enable_file_deletions(db).PermitUncheckedError();
  return files;
}

// GetLiveFilesStorageInfo and Checkpoint look into the log, whose zeros are none to them.
Result<std::vector<SnapshotFile>> RocksStoreImpl::link_files(const std::string& to) {
  std::vector<std::string> names;
  uint64_t manifest_bytes = 0;
  const auto status = database_->db().GetLiveFiles(names, &manifest_bytes, false);
  if (!status.ok()) return error_from(status, "list the database's files");
  std::vector<SnapshotFile> files;
  const auto is_manifest = [](const std::string& name) { return name.starts_with("/MANIFEST-"); };
  for (std::string& name : names) {  // each starts with a slash
    const std::string path = to + name;
    std::error_code error;
    if (name == "/CURRENT") {
      const auto manifest = std::ranges::find_if(names, is_manifest);
      if (manifest == names.end()) return fail(Code::internal, "the database has no manifest");
      const auto written =
          rocksdb::WriteStringToFile(files_.get(), manifest->substr(1) + '\n', path, true);
      if (!written.ok()) return error_from(written, "write " + path);
    } else {
      fs::create_hard_link(path_ + name, path, error);
    }
    uint64_t size = error ? 0 : fs::file_size(path, error);
    if (error) return fail(Code::internal, "cannot make {}: {}", path, error.message());
    if (is_manifest(name)) size = std::min(size, manifest_bytes + kNonceBytes);
    files.push_back({name.substr(1), size});
  }
  return files;
}

void RocksStoreImpl::reclaim(Table table, BytesView prefix) {
  const MutexLock lock(commit_mutex_);
  if (written_.valid()) written_.wait();  // how it ended is for the next commit to hear
  if (failed_) return;
  const Bytes note = Database::note_of(table, prefix);
  mark_ = files_->log_mark();
  if (const auto status = database_->remember(note); !status.ok())
    return void(give_up(error_from(status, "write")));
  asked_.insert(note);
  reclaimer_.wake();
}

/// What is not done by the end (or fails) is done at the next start or erasure.
void RocksStoreImpl::reclaim_erased() {
  std::vector<Bytes> notes;
  {
    const MutexLock lock(commit_mutex_);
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
    const MutexLock lock(commit_mutex_);
    if (written_.valid()) written_.wait();  // how it ended is for the next commit to hear
    if (failed_) return;
    std::erase_if(notes, [this](const Bytes& note)
                             PTWOP_REQUIRES(commit_mutex_) { return asked_.contains(note); });
    mark_ = files_->log_mark();
    if (const auto status = database_->forget(notes); !status.ok())
      return void(give_up(error_from(status, "write")));
  }
  (void)flush();  // it is all in the log, too
}

bool RocksStoreImpl::is_own_current(const std::string& path) const {
  std::string text;
  return rocksdb::ReadFileToString(env_.get(), path, &text).ok() && text.starts_with("MANIFEST-");
}

StoreStats RocksStoreImpl::stats() const {
  StoreStats out{.free_bytes = free_bytes(), .writable = writable_};
  const std::shared_lock lock(database_mutex_);
  if (database_)
    database_->db().GetAggregatedIntProperty(rocksdb::DB::Properties::kSizeAllMemTables,
                                             &out.memtable_bytes);
  return out;
}

}  // namespace ptwop::store
