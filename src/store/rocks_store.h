// engine::StateStore on RocksDB, encrypted on disk. RocksDB's own headers stay inside this room.
#pragma once
#include <memory>
#include <vector>

#include "engine/common/ports.h"
#include "store/data_folder.h"

namespace ptwop::store {

struct StoreOptions {
  BytesView key;  ///< 32 bytes: load_store_key. Looked at while it opens only.
  /// Commits are refused before the disk has less than this left.
  uint64_t free_bytes_min = 16 << 20;
  size_t open_files_max = 256;  ///< Of sorted files; 20 at least.
  /// Called from any thread with the cause whenever a read or a compaction meets damage.
  std::function<void(const std::string&)> on_damage = nullptr;
};

/// A file of a snapshot.
struct SnapshotFile {
  std::string name;
  /// Of the file on disk what belongs to the snapshot: it may have grown since.
  uint64_t size = 0;
};

struct StoreStats {
  uint64_t disk_bytes = 0;      ///< All files of the database.
  uint64_t free_bytes = 0;      ///< What the disk has left.
  uint64_t memtable_bytes = 0;  ///< Written, not yet in sorted files.
  uint64_t cache_bytes = 0;     ///< Blocks of sorted files in memory.
  bool writable = true;         ///< False while commits are refused after a failure.
};

/// Reads from any thread; commits one after another, whatever thread they come from.
///
/// A commit that fails (disk full, I/O error) is cut off the log before `commit` returns. Commits
/// are then refused with the cause, while reads go on, until a later one finds space, reopens the
/// database (tens of ms, readers wait) and goes through. If the cut itself fails, commits stay
/// refused until it succeeds.
class RocksStore final : public engine::StateStore {
 public:
  ~RocksStore() override;
  Result<std::optional<Bytes>> get(engine::Table table, BytesView key,
                                   engine::ReadMode mode = engine::ReadMode::any) const override;
  Result<void> scan(engine::Table table, BytesView from, BytesView until, bool reverse,
                    const Visit& visit) const override;
  Result<void> scan_omitting(engine::Table table, BytesView from, BytesView until, bool reverse,
                             const engine::Omit& omit, const Visit& visit) const override;
  std::shared_ptr<const engine::StoreReader> as_now() const override;
  uint64_t bytes_in(engine::Table table, BytesView from, BytesView until) const override;
  void reclaim(engine::Table table, BytesView prefix) override;
  /// Keys are at most 4 KiB (else too_large).
  Result<void> commit(engine::Changes changes, bool sync) override;
  Result<void> sync() override;
  Result<void> check_writable() override;

  /// Reads all files from the disk and verifies their checksums. Fails with `corrupt` at the first
  /// damaged file. `step` is called before each table file, and its error ends the check. From any
  /// thread.
  using CheckStep = std::function<Result<void>(uint64_t done_bytes, uint64_t bytes)>;
  Result<void> check(const CheckStep& step);
  /// Moves all commits from the write-ahead log to table files, where damage costs fewer rows.
  Result<void> flush();
  /// Writes everything out and rewrites the sorted files without what was erased. Slow; from any
  /// thread.
  Result<void> compact();
  /// Links the database's files, as they are on disk, into a folder of the same file system, which
  /// must be empty: all that was committed until then, and nothing of what comes after. Commits
  /// wait meanwhile (some ms: what is in memory is written out before). From any thread.
  Result<std::vector<SnapshotFile>> snapshot(const std::string& folder);
  /// True if `path` is a copy of a database's file CURRENT that this store's key decrypts.
  bool is_own_current(const std::string& path) const;
  /// A commit or a sync is under way now: whoever waits for it waits for the disk.
  bool writing() const;
  /// Walks the database's folder: some 100 µs.
  StoreStats stats() const;

  class Impl;
  explicit RocksStore(std::unique_ptr<Impl> impl);

 private:
  std::unique_ptr<Impl> impl_;
};

/// Opens the database in the folder, making it if there is none. The folder's lock must outlive the
/// store. Errors: `corrupt` (also for a wrong key), `disk_full`, `internal`.
Result<std::unique_ptr<RocksStore>> open_store(const DataFolder& folder,
                                               const StoreOptions& options);

}  // namespace ptwop::store
