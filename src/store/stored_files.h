// Every file and folder in a data folder, and what a repair and a backup do with it. DataFolder
// accepts no other name. engine/common/row_kinds.h lists the rows of the database.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace ptwop::store {

inline constexpr const char* kHttpTokens = "http-tokens";
/// The web console's sessions. No backup has them, so a restore cannot revive one that has ended.
inline constexpr const char* kSessions = "sessions";
/// The channels that are open without a token.
inline constexpr const char* kOpenChannels = "open-channels";
/// The local names of members.
inline constexpr const char* kMemberNames = "member-names";
/// The interval and the last outcome of the backups into each folder.
inline constexpr const char* kBackupFolders = "backup-folders";
/// The repository of the Kubo that `ptwop-start` runs (kubo_repository.h).
inline constexpr const char* kKubo = "kubo";
/// A folder with links to the database's files, while a backup is made.
inline constexpr const char* kSnapshot = "snapshot";
/// There while a restore is under way, or was when it ended.
inline constexpr const char* kRestoring = "RESTORING";
/// What a restore found in the folder: an identity without channels, or another Kubo.
inline constexpr const char* kReplaced = "before-restore";
/// The folder was made from a backup: at its first start every list of its own must begin anew.
inline constexpr const char* kRestored = "RESTORED";
/// Two times in milliseconds: when the backup was made that the folder was last restored from, and
/// when it was restored. A backup from between them may hold writes that the folder lacks.
inline constexpr const char* kRestoredFrom = "RESTORED-FROM";
/// Holds the identity that was last backed up, exported or restored.
inline constexpr const char* kBackedUp = "BACKED-UP";
/// Shows whether the folder is a copy (origin.h).
inline constexpr const char* kStamp = "STAMP";

struct StoredFile {
  /// Where the content comes from if the file is damaged.
  enum class Repair : uint8_t {
    spare,    ///< It exists only here, and has a spare copy (base/spare_file.h).
    json,     ///< The same. If both copies are damaged, its syntax shows that, and it is set aside.
    memory,   ///< It exists only here. A daemon that runs still has it, and no other starts.
    salvage,  ///< The database.
    derived,  ///< The daemon makes it again, or needs it only until some work has ended.
    none,     ///< It belongs to the operator or to Kubo.
  };
  enum class Backup : uint8_t {
    copied,    ///< It does not change while the daemon serves.
    linked,    ///< It may be missing, and the daemon may replace it during the backup.
    snapshot,  ///< The database.
    packed,    ///< A folder, of which a backup has some files in one encrypted file.
    omitted,
    by_restore,  ///< A restore writes it.
  };

  constexpr StoredFile(std::string_view its_name, Repair its_repair, Backup its_backup)
      : name(its_name), repair(its_repair), backup(its_backup) {}

  std::string_view name;
  Repair repair;
  Backup backup;

  constexpr bool has_spare() const { return repair == Repair::spare || repair == Repair::json; }
  /// True for a single file that a backup has under its own name.
  constexpr bool is_in_backup() const {
    return backup == Backup::copied || backup == Backup::linked;
  }
};

inline constexpr auto kStoredFiles = [] {
  using enum StoredFile::Repair;
  using enum StoredFile::Backup;
  return std::to_array<StoredFile>({
      {"FORMAT", spare, copied},
      {"store.key", spare, copied},
      {"identity", memory, copied},
      {"rocksdb", salvage, snapshot},
      {kHttpTokens, json, linked},
      {kOpenChannels, json, linked},
      {kMemberNames, json, linked},
      {kBackupFolders, json, linked},
      {kKubo, none, packed},
      {kRestoredFrom, spare, by_restore},
      {kBackedUp, derived, by_restore},   // Without it, `doctor` asks for a backup.
      {kRestored, derived, by_restore},   // Only its presence matters.
      {kRestoring, derived, by_restore},  // After the others, which a failed restore removes first.
      // The next key of a rotation. A backup without it restores a daemon that has not rotated.
      {"identity.successor", spare, omitted},
      {"identity.next", derived, omitted},  // The operator has the imported file.
      {"replaced", derived, omitted},       // An empty database, during an import of a key.
      {"LOCK", derived, omitted},
      {kStamp, derived, omitted},
      {kSessions, derived, omitted},  // Without it, the console's users sign in again.
      {"DAMAGED", derived, omitted},
      {"CHECKED", derived, omitted},
      {"REPAIR", derived, omitted},
      {"repair", derived, omitted},
      {"spare", derived, omitted},
      {"import", derived, omitted},
      {kSnapshot, derived, omitted},
      {"aside", none, omitted},
      {"damaged", none, omitted},
      {"before-import", none, omitted},
      {kReplaced, none, omitted},
  });
}();

/// The name of a listed file, or of one in a listed folder.
class FileName {
 public:
  /// Does not compile unless kStoredFiles has the first part of `name`.
  consteval FileName(const char* name) : text_(name) {
    if (std::ranges::count(kStoredFiles, text_.substr(0, text_.find('/')), &StoredFile::name) == 0)
      add_it_to_stored_files();
  }
  constexpr FileName(const StoredFile& file) : text_(file.name) {}

  constexpr std::string_view text() const { return text_; }

 private:
  static void add_it_to_stored_files();  ///< Not defined, so that the compiler's error names it.

  std::string_view text_;
};

}  // namespace ptwop::store
