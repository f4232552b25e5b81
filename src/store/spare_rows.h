// Keeps a copy of each channel's essential rows (engine/repair/essential_rows.h) outside the
// database, in the encrypted file `spare/<channel number>`.
#pragma once
#include <mutex>
#include <set>

#include "access/secret.h"
#include "engine/common/ports.h"
#include "store/data_folder.h"

namespace ptwop::store {

/// Failures are logged, not returned: the database has the rows, and the next update tries again.
/// Safe from any thread.
class SpareRows {
 public:
  SpareRows(const DataFolder& folder, BytesView store_key);

  /// Brings the copies of these channels up to date. Does not wait for the disk.
  void update(const engine::StateStore& store, const std::set<uint32_t>& channels) const;
  void update_all(const engine::StateStore& store) const;
  /// Returns the channels that have a copy.
  std::set<uint32_t> channels() const;
  /// Returns the rows of all intact copies.
  engine::Changes rows() const;

 private:
  Result<void> write(const engine::StateStore& store, uint32_t channel) const;
  /// Returns the decrypted copy, or no bytes if it is missing or damaged.
  Bytes read(uint32_t channel) const;
  std::string path_of(uint32_t channel) const { return folder_ + '/' + std::to_string(channel); }

  const std::string folder_;
  access::Secret key_;
  mutable std::mutex mutex_;
};

}  // namespace ptwop::store
