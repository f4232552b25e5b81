// Wraps the RocksDB instance: its column families, write batches, and reclaiming the disk space of
// erased key ranges. Internal to the store module.
#pragma once
#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "engine/common/ports.h"

namespace ptwop::store {

inline constexpr size_t kKeyBytesMax = 4096;

inline rocksdb::Slice slice(BytesView bytes) { return {bytes.data(), bytes.size()}; }
inline BytesView view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

/// Moves files that a crash left shorter than their encryption nonce to the folder `aside`. They
/// hold no acknowledged data, and RocksDB cannot read them. Also removes the padding of logs.
Result<void> set_torn_aside(const std::string& database, const std::string& aside);

/// An open RocksDB database. The destructor closes it.
class Database {
 public:
  static Result<std::unique_ptr<Database>> open(
      const rocksdb::DBOptions& options, const std::vector<rocksdb::ColumnFamilyDescriptor>& tables,
      const std::string& folder, bool read_only);
  ~Database();

  rocksdb::DB& db() const { return *db_; }
  const std::vector<rocksdb::ColumnFamilyHandle*>& families() const { return families_; }
  rocksdb::ColumnFamilyHandle* family(engine::Table table) const {
    return families_[1 + static_cast<size_t>(table)];
  }

  std::vector<rocksdb::LiveFileMetaData> table_files() const;
  void set_automatic_compactions(bool on) const;

  Result<void> collect(rocksdb::WriteBatch& batch, const engine::Changes& changes) const;

  /// Encodes a table and key prefix as a note. The note is stored, in a column family that the
  /// engine does not use, when the prefix is erased.
  static Bytes note_of(engine::Table table, BytesView prefix) {
    return static_cast<char>(table) + Bytes(prefix);
  }

  /// Returns the notes of erased prefixes whose disk space is not reclaimed yet. The notes are
  /// persistent, so they survive a restart.
  std::vector<Bytes> erased() const;
  /// Compacts the key range of `note` to free its disk space. Returns false if the compaction
  /// failed or `cancel` became true.
  bool reclaim(BytesView note, std::atomic<bool>& cancel) const;

  /// Stores a note, so that its range is reclaimed even after a restart.
  rocksdb::Status remember(BytesView note) const {
    return db_->Put(rocksdb::WriteOptions(), families_[0], slice(note), {});
  }

  /// Deletes these notes from the database.
  rocksdb::Status forget(const std::vector<Bytes>& notes) const;

 private:
  Database() = default;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
};

}  // namespace ptwop::store
