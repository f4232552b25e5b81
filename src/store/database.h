// RocksDB's database as the store uses it: its tables, what a turn changes in them, and how the
// space of what was erased comes back. Internal to this room.
#pragma once
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "engine/ports.h"

namespace ptwop::store {

inline constexpr size_t kKeyBytesMax = 4096;

inline rocksdb::Slice slice(BytesView bytes) { return {bytes.data(), bytes.size()}; }
inline BytesView view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

/// Closed when destroyed.
class Database {
 public:
  /// What is torn in its folder goes to `aside`.
  static Result<std::unique_ptr<Database>> open(
      const rocksdb::DBOptions& options, const std::vector<rocksdb::ColumnFamilyDescriptor>& tables,
      const std::string& folder, const std::string& aside, bool read_only);
  ~Database();

  rocksdb::DB& db() const { return *db_; }
  const std::vector<rocksdb::ColumnFamilyHandle*>& families() const { return families_; }
  rocksdb::ColumnFamilyHandle* family(engine::Table table) const {
    return families_[1 + static_cast<size_t>(table)];
  }

  Result<void> collect(rocksdb::WriteBatch& batch, const engine::Changes& changes) const;

  /// Names a prefix; if that was erased, in the table that the engine does not use.
  static Bytes note_of(engine::Table table, BytesView prefix);
  /// Prefixes that were erased and take up space still: a note of each is in the database, so a
  /// restart forgets none.
  std::vector<Bytes> erased() const;
  /// Rewrites the sorted files with what lies under the prefix, without that. False: it failed, or
  /// `cancel` became true.
  bool reclaim(BytesView note, std::atomic<bool>& cancel) const;
  /// The notes' end.
  rocksdb::Status forget(const std::vector<Bytes>& notes) const;

 private:
  Database() = default;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
};

}  // namespace ptwop::store
