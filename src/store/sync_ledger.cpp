#include "store/sync_ledger.h"

#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <filesystem>

#include "base/log.h"
#include "base/mutex.h"
#include "base/spare_file.h"
#include "ipld/dag_cbor.h"
#include "store/database_files.h"

namespace ptwop::store {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

/// The ledger starts with the size and the CRC of its body, which lists [name, size, CRC].
constexpr size_t kLedgerHeadBytes = 8;

}  // namespace

void SyncLedger::Prefix::add(BytesView bytes) {
  if (bytes.empty()) return;
  size += bytes.size();
  crc = static_cast<uint32_t>(::crc32_z(crc, u8(bytes), bytes.size()));
}

class SyncLedger::File final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  File(std::unique_ptr<rocksdb::FSWritableFile>&& file, SyncLedger& ledger, std::string name)
      : FSWritableFileOwnerWrapper(std::move(file)), ledger_(ledger), name_(std::move(name)) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* debug) override {
    IOStatus status = target()->Append(data, options, debug);
    const MutexLock lock(mutex_);
    if (status.ok()) written_.add({data.data(), data.size()});
    return status;
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo&, IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    MutexLock lock(mutex_);
    const Prefix covered = written_;
    lock.unlock();
    IOStatus status = target()->Sync(options, debug);
    // The ledger may name a file only once its directory entry is durable.
    if (status.ok() && !listed_) listed_ = files::sync_folder(ledger_.folder_);
    if (status.ok() && listed_) ledger_.record(name_, covered);
    return status;
  }

 private:
  SyncLedger& ledger_;
  const std::string name_;
  Mutex mutex_;  ///< One thread may sync a log while another appends to it.
  Prefix written_ PTWOP_GUARDED_BY(mutex_);
  std::atomic<bool> listed_ = false;
};

SyncLedger::SyncLedger(const std::shared_ptr<rocksdb::FileSystem>& disk, std::string folder)
    : FileSystemWrapper(disk), folder_(std::move(folder)), path_(folder_ + "/SYNCED") {
  load();
  if (is_outdated()) synced_.clear();
}

SyncLedger::~SyncLedger() {
  if (fd_) ::fdatasync(fd_.get());
}

void SyncLedger::load() {
  const auto stored = files::read_all(path_);
  if (!stored && stored.error().code == Code::not_found) return;
  if (stored && stored->size() > kLedgerHeadBytes) {
    const BytesView all = *stored, body = all.substr(kLedgerHeadBytes, read_be32(all));
    Prefix sum;
    sum.add(body);
    ipld::CborReader in(body);
    for (size_t left = in.array(); left > 0 && in.ok(); --left) {
      in.array(3);
      Prefix& prefix = synced_[std::string(in.text())];
      prefix = {in.unsigned_integer(), static_cast<uint32_t>(in.unsigned_integer())};
    }
    if (in.ok() && sum.crc == read_be32(all.substr(4))) return;
  }
  synced_.clear();
  log::warn("store", "replacing a damaged record of synced files; it holds no data",
            {{"file", path_}});
}

/// True if the database has since been opened under a format without a ledger, which replaced its
/// manifest.
bool SyncLedger::is_outdated() const {
  const auto manifests = files_of(folder_, FileKind::manifest);
  return !manifests.empty() && std::ranges::none_of(synced_, [&](const auto& entry) {
    return kind_of(entry.first) == FileKind::manifest && !is_older(entry.first, manifests.front());
  });
}

bool SyncLedger::is_intact(const std::string& name, const Prefix& synced) const {
  drop_cached_pages(folder_ + '/' + name);
  auto file = files::Input::open(folder_ + '/' + name);
  Prefix found;
  Bytes piece(64 << 10, '\0');
  while (file && found.size < synced.size) {
    const auto got =
        file->read(piece.data(), std::min<uint64_t>(piece.size(), synced.size - found.size));
    if (!got || *got == 0) break;
    found.add(BytesView(piece).substr(0, *got));
  }
  return found == synced;
}

std::vector<std::string> SyncLedger::find_damaged() const {
  MutexLock lock(mutex_);
  const auto recorded = synced_;
  lock.unlock();
  std::vector<std::string> damaged;
  for (const auto& [name, synced] : recorded)
    if (!is_intact(name, synced)) damaged.push_back(name);
  lock.lock();  // RocksDB may have deleted a file meanwhile.
  std::erase_if(damaged, [this](const std::string& name)
                             PTWOP_REQUIRES(mutex_) { return !synced_.contains(name); });
  return damaged;
}

void SyncLedger::record(const std::string& name, const Prefix& synced) {
  const MutexLock lock(mutex_);
  Prefix& known = synced_[name];
  if (synced.size <= known.size) return;
  known = synced;
  save(false);
}

void SyncLedger::before_truncating(const std::string& path, uint64_t size) {
  const MutexLock lock(mutex_);
  const auto known = synced_.find(std::filesystem::path(path).filename());
  if (known == synced_.end() || known->second.size <= size) return;
  synced_.erase(known);
  save(true);
}

void SyncLedger::save(bool durably) {
  ipld::CborWriter body;
  body.array(synced_.size());
  for (const auto& [name, prefix] : synced_)
    body.array(3).text(name).unsigned_integer(prefix.size).unsigned_integer(prefix.crc);
  Prefix sum;
  sum.add(body.out());
  Bytes all;
  append_be32(all, static_cast<uint32_t>(sum.size));
  append_be32(all, sum.crc);
  all += body.out();
  if (!fd_) fd_ = files::Fd(::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (::pwrite(fd_.get(), all.data(), all.size(), 0) == std::ssize(all) &&
      (!durably || ::fdatasync(fd_.get()) == 0))
    return;
  // A stale ledger would raise a false alarm. The next sync writes a new one.
  fd_.close();
  ::unlink(path_.c_str());
}

IOStatus SyncLedger::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                     std::unique_ptr<rocksdb::FSWritableFile>* result,
                                     IODebugContext* debug) {
  before_truncating(path, 0);  // After a crash, RocksDB can use a manifest's number again.
  IOStatus status = target()->NewWritableFile(path, options, result, debug);
  std::string name = std::filesystem::path(path).filename();
  if (status.ok() && (kind_of(name) == FileKind::log || kind_of(name) == FileKind::manifest))
    *result = std::make_unique<File>(std::move(*result), *this, std::move(name));
  return status;
}

IOStatus SyncLedger::DeleteFile(const std::string& path, const IOOptions& options,
                                IODebugContext* debug) {
  before_truncating(path, 0);
  return target()->DeleteFile(path, options, debug);
}

}  // namespace ptwop::store
