// Keeps a copy of each channel's essential rows (engine/repair/essential_rows.h) outside the
// database, in the encrypted file `spare/<channel number>`. It has a DAG-CBOR array of the rows,
// each as [table, key, value], followed by SpareCopy::kinds_in_use as a byte string.
#pragma once
#include <map>
#include <set>

#include "access/secret.h"
#include "base/mutex.h"
#include "engine/repair/essential_rows.h"
#include "store/data_folder.h"

namespace ptwop::store {

/// Failures are logged, not returned: the database has the rows, and the next update tries again.
/// Safe from any thread.
class SpareRows {
 public:
  SpareRows(const DataFolder& folder, BytesView store_key);

  /// Brings the copies up to date after a commit. Does not wait for the disk.
  void update(const engine::StateStore& store, engine::SpareChanges changes);
  void update_all(const engine::StateStore& store);
  /// Returns the channels that have a copy.
  std::set<uint32_t> channels() const;
  /// Returns the intact copies, by channel.
  std::map<uint32_t, engine::SpareCopy> copies() const;

 private:
  Result<void> write(const engine::StateStore& store, uint32_t channel) PTWOP_REQUIRES(mutex_);
  /// Returns the decrypted copy, or no bytes if it is missing or damaged.
  Bytes read(uint32_t channel) const;
  std::string path_of(uint32_t channel) const { return folder_ + '/' + std::to_string(channel); }

  const std::string folder_;
  access::Secret key_;
  Mutex mutex_;
  /// The kinds that need no further update when they get a row, by channel.
  std::map<uint32_t, Bytes> kinds_in_use_ PTWOP_GUARDED_BY(mutex_);
};

}  // namespace ptwop::store
