// The files of a backup folder (see backup.h), for the code that writes and restores it.
#pragma once
#include "base/files.h"
#include "store/backup.h"

namespace ptwop::store {

inline constexpr const char* kNewestList = "BACKUP";
inline constexpr size_t kCopyBytes = 256 << 10;

struct BackupFile {
  std::string name;  ///< Below the data folder.
  std::string hash;  ///< SHA-256, hex.
  uint64_t size = 0;
};

/// One generation of a backup.
struct BackupList {
  std::string identity;
  uint64_t made_ms = 0;
  uint64_t generation = 1;  ///< Orders the generations, because the clock may go back.
  uint64_t keep = 1;        ///< How many generations the folder keeps.
  std::vector<BackupFile> files;
  std::optional<BackupChannels> channels;  ///< Lists up to format 5 do not record them.
  std::string later_release;  ///< The version that wrote the list, if it is later than this one.

  const BackupFile* find(std::string_view name) const;
  /// Returns the name of a file that every data folder needs and this list lacks, or null.
  const char* missing_file() const;
};

std::string encode_backup_list(const BackupList& list);
/// Errors: not_found, corrupt, invalid_params (not a regular file), internal, and outdated for an
/// intact list of a later release with anything that this release does not know.
Result<BackupList> read_backup_list(const std::string& path);
/// Returns that error. `release` may be empty, and `unknown` names what this release cannot read.
Error later_backup(const std::string& path, std::string_view release, std::string_view unknown);

/// Returns the file name that a list gets once it is no longer the newest.
std::string older_list_name(uint64_t made_ms, uint64_t generation);
/// Returns the generation in such a name, or nothing for any other name.
std::optional<uint64_t> generation_in(std::string_view name);

/// Returns the name that a list gets when it is set aside.
std::string aside_list_name(const BackupList& list);
bool is_aside_list(std::string_view name);
/// True for what operating systems, file managers and file servers put into any folder.
bool is_system_file(std::string_view name);

/// Locks a backup folder with LOCK_EX or LOCK_SH. Fails with `exists` if it is in use.
Result<files::Fd> lock_backup(const std::string& path, int how);

}  // namespace ptwop::store
