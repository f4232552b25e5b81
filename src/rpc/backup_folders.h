// Remembers how the backups into each folder have ended. Safe from any thread.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "rpc/json_file.h"

namespace ptwop::rpc {

/// All times are on the wall clock, and 0 stands for never.
struct BackupFolder {
  std::string path;
  uint64_t first_ms = 0;  ///< The first attempt.
  uint64_t success_ms = 0, error_ms = 0;
  std::string error;
  bool has_failed = false;   ///< The last attempt failed.
  uint64_t interval_ms = 0;  ///< How often a backup is expected; 0 if none is.
  uint64_t vanished_ms = 0;  ///< When the earlier backup was found gone, unless it is back.

  /// True after 1.25 intervals without a successful backup. The margin allows for timer jitter.
  bool is_overdue(uint64_t now_ms) const {
    return interval_ms > 0 && now_ms > (success_ms ? success_ms : first_ms) + interval_ms / 4 * 5;
  }
};

class BackupFolders {
 public:
  Result<void> load(std::string path);
  std::vector<BackupFolder> all() const {
    const MutexLock lock(mutex_);
    std::vector<BackupFolder> out;
    out.reserve(folders_.size());
    for (const auto& [path, folder] : folders_) out.push_back(folder);
    return out;
  }

  struct Attempt {
    std::string path;
    uint64_t at_ms = 0;
    std::optional<uint64_t> interval_ms;  ///< Unset: as before.
    std::optional<std::string> error;
    uint64_t previous_ms = 0;  ///< When the backup that the folder held was made; 0: none.
  };
  /// Returns true if the folder's earlier backup has vanished. If the file cannot be written, the
  /// attempt is still remembered until the daemon stops.
  bool record(const Attempt& attempt);
  /// Returns the text that the file would have after `record`.
  std::string text_after(const Attempt& attempt) const;
  /// Forgets a folder. Errors: not_found, and those of JsonFile::write.
  Result<void> dismiss(const std::string& path);

 private:
  mutable Mutex mutex_;
  JsonFile file_ PTWOP_GUARDED_BY(mutex_);
  std::map<std::string, BackupFolder> folders_ PTWOP_GUARDED_BY(mutex_);
};

/// Writes the members of a folder, as in the file and in the result of system.health.
void write_backup_folder(json::Writer& w, const BackupFolder& folder);

}  // namespace ptwop::rpc
