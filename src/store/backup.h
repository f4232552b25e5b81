// A copy of the whole data folder while it is in use, brought up to date step by step, and a data
// folder made from it again.
//
//   TO/BACKUP          the newest generation: a list of files and hashes; replaced last
//   TO/BACKUP-TIME-N   the list of the older generation number N
//   TO/ASIDE-TIME-N    the list of a generation that is kept until the operator deletes it
//   TO/files/<sha256>  the files' bytes as they are on disk: what is encrypted stays so
//
// It is not laid out as a data folder, so that nobody starts a daemon on it by mistake: that would
// fork the lists of its owner.
#pragma once
#include <functional>
#include <map>

#include "access/identity.h"
#include "base/backup_done.h"
#include "store/data_folder.h"
#include "store/kubo_repository.h"
#include "store/rocks_store.h"

namespace ptwop::store {

/// A channel, as a generation records it.
struct BackupChannel {
  uint64_t nodes = 0;
  bool sound = true;  ///< False if its data is known to be corrupt or salvaged.
};
/// By a hash of the address, because the lists are not encrypted.
using BackupChannels = std::map<std::string, BackupChannel>;
std::string backup_channel_id(std::string_view address);

/// How many generations a folder keeps if no earlier backup in it has a setting.
inline constexpr uint64_t kNewFolderKeep = 7;

struct BackupOptions {
  /// How many generations to keep, including the new one. With 0, as many as last time, or
  /// `kNewFolderKeep`.
  uint64_t keep = 0;
  /// Verifies the data folder; may be empty. Called after copying, while `kSnapshot` still exists,
  /// and before the new list replaces the old one. Its error fails the backup.
  std::function<Result<void>()> check_source = {};
  BackupChannels channels = {};
  bool awaits_lost_writes = false;  ///< A repair has not brought everything back yet.
  uint64_t accepted_loss_ms = 0;    ///< A generation from before this time is set aside.
  /// Go on even if the previous generation is the better copy (backup_order.h).
  bool force = false;
  /// Returns what the backup has in place of the file kBackupFolders, which records a backup only
  /// once it has ended. Receives BackupDone::previous_ms. May be empty.
  std::function<std::string(uint64_t previous_ms)> backup_folders = {};
  /// Encrypts the files of the data folder's Kubo. If it is empty, they are left out.
  BytesView store_key = {};
};

/// Told how far it has come; false: give up.
using Progress = std::function<bool(uint64_t done_bytes, uint64_t bytes)>;

/// Adds a generation to the folder `to` (absolute, made if it is missing), with all that was
/// committed before the call. `identity` is the data folder's did:key. Every file of the backup,
/// copied or reused, is read from the disk and verified. A backup that fails or is interrupted
/// leaves the earlier ones usable. One at a time. Errors: invalid_params (no place for a backup),
/// exists (there is something else), would_lose_data, disk_full, shutting_down (given up), corrupt,
/// internal.
Result<BackupDone> back_up(const DataFolder& folder, RocksStore& store, const std::string& identity,
                           const std::string& to, uint64_t wall_ms, const Progress& progress,
                           const BackupOptions& options = {});

/// Returns when the newest generation in `to` was made, if it is one of `identity`.
std::optional<uint64_t> last_backup_ms(const std::string& to, const std::string& identity);

struct RestoreDone {
  uint64_t files = 0, bytes = 0;
  uint64_t made_ms = 0;             ///< When the backup was made.
  std::string identity;             ///< did:key
  bool has_key = false;             ///< The private key came with it.
  bool replaced = false;            ///< What was in the folder is in `kReplaced` now.
  bool has_backup_folders = false;  ///< Backups up to format 6 lack that file.
  std::vector<std::string> aside;   ///< The backup's lists that were set aside, except `from`.
  std::optional<KuboRestored> kubo = {};
  bool omits_kubo = false;  ///< The backup has a Kubo, but there was no key to decrypt it.
};

/// Whether what is in a data folder may make room.
using IsUnused = std::function<bool(const DataFolder& folder)>;

/// The content of a backup's files kHttpTokens and kOpenChannels, if it has them.
struct BackupAccess {
  std::optional<Bytes> tokens, open_channels;
};
/// Returns whether to restore those files. Called before anything is written; its error ends the
/// restore.
using KeepsAccess = std::function<Result<bool>(const BackupAccess& access)>;

/// Returns the backup's identity, or nothing if its private key is not available. Receives the
/// backup's file `identity`, if it has one. Called only for a backup with a Kubo, before anything
/// is written; its error ends the restore.
using UnlockIdentity =
    std::function<Result<std::optional<access::Identity>>(const std::optional<Bytes>& key_file)>;

/// Makes the data folder `data`, which is missing, empty or unused, from a backup. `from` is the
/// backup's folder for its newest generation, or the list of any generation. Every file is verified
/// against its hash; if anything is wrong it is named, and the folder is as it was. Errors:
/// not_found (no backup there), corrupt, outdated (it needs a later release), exists (not empty, or
/// in use), disk_full, internal.
Result<RestoreDone> restore(const std::string& from, const std::string& data,
                            const IsUnused& is_unused = {}, const KeepsAccess& keeps_access = {},
                            const UnlockIdentity& unlock = {});

}  // namespace ptwop::store
