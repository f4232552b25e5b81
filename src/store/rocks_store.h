// engine::StateStore on RocksDB, encrypted on disk. RocksDB's own headers stay inside this room.
#pragma once
#include <memory>
#include <vector>

#include "engine/common/ports.h"
#include "store/data_folder.h"

namespace rocksdb {
class FileSystem;
}

namespace ptwop::store {

struct StoreOptions {
  BytesView key;  ///< 32 bytes: load_store_key. Looked at while it opens only.
  /// Commits are refused before the disk has less than this left.
  uint64_t free_bytes_min = 16 << 20;
  size_t open_files_max = 256;  ///< Of sorted files; 20 at least.
  /// Called from any thread with the cause whenever a read or a compaction meets damage.
  std::function<void(const std::string&)> on_damage = nullptr;
  std::shared_ptr<rocksdb::FileSystem> disk = nullptr;  ///< Null: the real one. Tests let it fail.
};

/// A file of a snapshot.
struct SnapshotFile {
  std::string name;
  /// Of the file on disk what belongs to the snapshot: it may have grown since.
  uint64_t size = 0;
};

struct StoreStats {
  uint64_t free_bytes = 0;      ///< What the disk has left.
  uint64_t memtable_bytes = 0;  ///< Written, not yet in sorted files.
  bool writable = true;         ///< False while commits are refused after a failure.
};

/// Reads from any thread; commits one after another, whatever thread they come from.
///
/// A commit that fails (disk full, I/O error) is cut off the log before `commit` returns. Commits
/// are then refused with the cause, while reads go on, until a later one finds space, reopens the
/// database (tens of ms, readers wait) and goes through. If the cut itself fails, commits stay
/// refused until it succeeds.
///
/// Keys are at most 4 KiB. A commit with a longer one fails with too_large.
class RocksStore : public engine::StateStore {
 public:
  /// Reads all files from the disk and verifies their checksums. Fails with `corrupt` at the first
  /// damaged file. `step` is called before each table file, and its error ends the check. From any
  /// thread.
  using CheckStep = std::function<Result<void>(uint64_t done_bytes, uint64_t bytes)>;
  virtual Result<void> check(const CheckStep& step) = 0;
  /// Moves all commits from the write-ahead log to table files, where damage costs fewer rows.
  virtual Result<void> flush() = 0;
  /// Writes everything out and rewrites the sorted files without what was erased. Slow; from any
  /// thread.
  virtual Result<void> compact() = 0;
  /// Links the database's files, as they are on disk, into a folder of the same file system, which
  /// must be empty: all that was committed until then, and nothing of what comes after. Commits
  /// wait meanwhile (some ms: what is in memory is written out before). From any thread.
  virtual Result<std::vector<SnapshotFile>> snapshot(const std::string& folder) = 0;
  /// True if `path` is a copy of a database's file CURRENT that this store's key decrypts.
  virtual bool is_own_current(const std::string& path) const = 0;
  /// A commit or a sync is under way now: whoever waits for it waits for the disk.
  virtual bool writing() const = 0;
  virtual StoreStats stats() const = 0;
};

/// Opens the database in the folder, making it if there is none. The folder's lock must outlive the
/// store. Errors: `corrupt` (also for a wrong key), `disk_full`, `internal`.
Result<std::unique_ptr<RocksStore>> open_store(const DataFolder& folder,
                                               const StoreOptions& options);

}  // namespace ptwop::store
