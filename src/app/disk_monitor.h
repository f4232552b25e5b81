// Knows which files of the data folder are damaged, and how their repair is going. It outlives the
// restart of the daemon that a repair needs. Safe from any thread.
#pragma once
#include <map>

#include "access/identity.h"
#include "base/mutex.h"
#include "rpc/disk.h"
#include "store/rocks_store.h"

namespace ptwop::app {

class DiskMonitor {
 public:
  /// Call once the folder's identity has been loaded.
  explicit DiskMonitor(const store::DataFolder& folder);

  rpc::DiskStatus status() const;
  void set_repair(rpc::RepairStatus repair);

  /// Returns how long an automatic repair must wait. The pause doubles with each call, so that a
  /// dying disk does not fill up with databases that were set aside.
  uint64_t next_repair_pause_ms();

  /// Logs damage to the database, and remembers it across restarts. An empty `cause` clears it.
  void set_store_damage(const std::string& cause);
  /// Compares the files outside the database with their spare copies.
  void check_small_files();
  /// The file `identity` as it was at the start; unset if the key is a credential.
  const std::optional<access::Secret>& identity_file() const { return identity_file_; }
  /// Returns a file that the daemon needs, and lacks the permission for.
  std::optional<std::string> denied_file() const;
  /// Fails if the folder is deleted or inaccessible. That is not damage, and no repair can help.
  Result<void> check_accessible() const;
  /// Reads all files. Fails with `corrupt` if one is damaged, and otherwise clears earlier damage.
  Result<void> check(store::RocksStore& store, const store::RocksStore::CheckStep& step);
  /// Returns the wall-clock time at which a check last ended, or the folder was first monitored.
  uint64_t last_check_ms() const;

  /// Restores the damaged files outside the database, and returns a line of the report for each.
  Result<std::vector<std::string>> restore_small_files();

 private:
  bool is_identity_intact() const;
  /// Records a file's damage, or clears it if `cause` is empty. Returns true if its status changed.
  bool set_damage(const std::string& name, const std::string& cause);

  const store::DataFolder& folder_;
  /// A private key gets no spare copy on the disk.
  std::optional<access::Secret> identity_file_;
  mutable Mutex mutex_;
  /// The cause, by file name.
  std::map<std::string, std::string> damage_ PTWOP_GUARDED_BY(mutex_);
  std::optional<rpc::RepairStatus> repair_ PTWOP_GUARDED_BY(mutex_);
  uint64_t repair_pause_ms_ PTWOP_GUARDED_BY(mutex_) = 0;
};

/// Restores a damaged FORMAT file from its spare copy. Returns false if there was nothing to do.
Result<bool> restore_format(const store::DataFolder& folder);

}  // namespace ptwop::app
