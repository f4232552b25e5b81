// Records the synced length and the checksum of each write-ahead log and manifest, in the file
// SYNCED. RocksDB takes damage in these files for an end that a power cut tore off, and drops the
// rest without an error. The ledger tells the two apart. Internal to the store module.
//
// The ledger is written after each sync, but is not synced itself. So it is exact after a stop or a
// kill, and a lower bound after a power cut.
#pragma once
#include <rocksdb/file_system.h>

#include <map>
#include <string>
#include <vector>

#include "base/files.h"
#include "base/mutex.h"

namespace ptwop::store {

/// Wraps the files of one database as they are on disk. Safe from any thread.
class SyncLedger final : public rocksdb::FileSystemWrapper {
 public:
  /// Reads the ledger of the database in `folder`. Changes nothing until a file is synced.
  SyncLedger(const std::shared_ptr<rocksdb::FileSystem>& disk, std::string folder);
  ~SyncLedger() override;

  /// Reads the recorded files, and returns the names of those that lack any synced byte.
  std::vector<std::string> find_damaged() const;
  /// Call before a file is truncated to `size` on purpose.
  void before_truncating(const std::string& path, uint64_t size);

  const char* Name() const override { return "ptwop-sync-ledger"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* result,
                                    rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;

 private:
  /// The first bytes of a file.
  struct Prefix {
    uint64_t size = 0;
    uint32_t crc = 0;
    void add(BytesView bytes);
    bool operator==(const Prefix&) const = default;
  };
  class File;

  void load() PTWOP_REQUIRES(mutex_);
  bool is_outdated() const PTWOP_REQUIRES(mutex_);
  bool is_intact(const std::string& name, const Prefix& synced) const;
  void record(const std::string& name, const Prefix& synced);
  void save(bool durably) PTWOP_REQUIRES(mutex_);

  const std::string folder_, path_;
  mutable Mutex mutex_;
  std::map<std::string, Prefix> synced_ PTWOP_GUARDED_BY(mutex_);  ///< By file name.
  files::Fd fd_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::store
