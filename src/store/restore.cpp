// Makes a data folder from a backup.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>

#include "ipld/cid.h"
#include "store/backup_list.h"
#include "store/store_key.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;

constexpr size_t kNamedMax = 10;
constexpr uint64_t kSmallFileBytesMax = 64 << 20;

/// False for the names that do not make a folder used. `restore_kubo` decides on `kKubo`.
bool is_content(std::string_view name) {
  return name != "LOCK" && name != kKubo && name != kReplaced && !is_system_file(name);
}

/// Removes every file that a restore has created in an empty folder.
void take_back(const DataFolder& folder) {
  std::error_code ignored;
  fs::remove_all(folder.in("rocksdb"), ignored);
  for (const StoredFile& file : kStoredFiles)
    if (file.is_in_backup() || file.backup == StoredFile::Backup::by_restore)
      for (const char* suffix : {".new", ""}) fs::remove(folder.in(file) + suffix, ignored);
}

/// Moves a data folder's content into `kReplaced`, or back. `FORMAT` leaves first and returns last,
/// so that an interrupted move is not mistaken for a data folder.
Result<void> move_all(const DataFolder& folder, bool back) {
  const std::string replaced = folder.in(kReplaced);
  const std::string& from = back ? replaced : folder.path();
  const std::string& to = back ? folder.path() : replaced;
  std::error_code error;
  std::vector<std::string> names;
  for (const auto& entry : fs::directory_iterator(from, error))
    if (const std::string name = entry.path().filename(); is_content(name)) names.push_back(name);
  std::partition(names.begin(), names.end(),
                 [back](const std::string& name) { return (name == "FORMAT") != back; });
  for (const std::string& name : names) {
    if (error) break;
    fs::rename(fs::path(from) / name, fs::path(to) / name, error);
  }
  if (error) return fail(Code::internal, "cannot move {} to {}: {}", from, to, error.message());
  if (!files::sync_folder(replaced) || !files::sync_folder(folder.path()))
    return files::system_error("sync", folder.path());
  return {};
}

/// Prepares the folder for a restore. Returns true if it moved unused content into `kReplaced`.
Result<bool> make_empty(const DataFolder& folder, const IsUnused& is_unused) {
  if (folder.has(kRestoring)) {  // The previous restore was interrupted.
    take_back(folder);
    PTWOP_CHECK(folder.remove(kRestoring));
  }
  std::error_code error;
  std::string found;
  for (const auto& entry : fs::directory_iterator(folder.path(), error))
    if (const std::string name = entry.path().filename(); is_content(name)) found = name;
  if (error) return fail(Code::internal, error.message());
  if (found.empty()) return false;
  const std::string replaced = folder.in(kReplaced);
  if (folder.has(kReplaced) || !is_unused || !is_unused(folder))
    return fail(Code::exists,
                "the data folder {} is not empty (it contains {}): choose another folder, or move "
                "this one away; nothing was changed",
                folder.path(), found);
  if (::mkdir(replaced.c_str(), 0700) != 0) return files::system_error("make", replaced);
  PTWOP_CHECK(move_all(folder, false));
  return true;
}

/// Passes one file to `take` in pieces, and verifies its size and hash. Returns the defect, or ""
/// if it is intact.
Result<std::string> read_verified(const std::string& from, const BackupFile& file,
                                  const std::function<Result<void>(BytesView)>& take) {
  const std::string path = from + "/files/" + file.hash;
  if (files::is_denied(path))
    return fail(Code::internal,
                "permission denied for {}: run the restore as a user that may read the backup; "
                "nothing was restored",
                path);
  auto input = files::Input::open(path, false);
  if (!input) return input.error().code == Code::not_found ? "missing" : input.error().message;
  if (input->size() != file.size)
    return fmt::format("{} bytes long instead of {}", input->size(), file.size);
  ipld::Sha256 hash;
  Bytes piece(kCopyBytes, '\0');
  for (;;) {
    const auto got = input->read(piece.data(), piece.size());
    if (!got) return got.error().message;
    if (*got == 0) break;
    hash.add(BytesView(piece).substr(0, *got));
    PTWOP_CHECK(take(BytesView(piece).substr(0, *got)));
  }
  return std::string(hex(hash.finish()) == file.hash ? "" : "changed");
}

/// Copies one file. Returns its defect like `read_verified`.
Result<std::string> restore_file(const std::string& from, const BackupFile& file,
                                 const std::string& to) {
  PTWOP_TRY(auto output, files::NewFile::make(to));
  const auto write = [&output](BytesView piece) { return output.write(piece); };
  PTWOP_TRY(std::string defect, read_verified(from, file, write));
  if (defect.empty()) PTWOP_CHECK(output.finish());
  return defect;
}

std::string describe_defect(const std::string& from, const BackupFile& file, std::string_view why) {
  return fmt::format("{} ({}/files/{}): {}", file.name, from, file.hash, why);
}

Error damaged_backup(const std::string& from, std::vector<std::string> defects) {
  const size_t count = defects.size();
  if (count > kNamedMax) defects.resize(kNamedMax);
  return fail(Code::corrupt, "the backup in {} is damaged, and nothing was restored: {}{}", from,
              fmt::join(defects, "; "),
              count > kNamedMax ? fmt::format("; and {} more", count - kNamedMax) : "");
}

/// Returns the verified content of a small file, or nothing if the list does not have it.
Result<std::optional<Bytes>> content_of(const std::string& from, const BackupList& list,
                                        std::string_view name) {
  const BackupFile* const file = list.find(name);
  if (!file) return std::optional<Bytes>();
  if (file->size > kSmallFileBytesMax)
    return damaged_backup(from, {describe_defect(from, *file, "larger than 64 MiB")});
  Bytes content;
  const auto append = [&content](BytesView piece) {
    content += piece;
    return Result<void>();
  };
  PTWOP_TRY(const std::string defect, read_verified(from, *file, append));
  if (!defect.empty()) return damaged_backup(from, {describe_defect(from, *file, defect)});
  return std::optional(std::move(content));
}

/// Removes the tokens and open channels from `list`, unless they are to be kept.
Result<void> apply_access_choice(const std::string& from, const KeepsAccess& keeps_access,
                                 BackupList& list) {
  BackupAccess access;
  PTWOP_TRY(access.tokens, content_of(from, list, kHttpTokens));
  PTWOP_TRY(access.open_channels, content_of(from, list, kOpenChannels));
  PTWOP_TRY(const bool keeps, keeps_access(access));
  if (!keeps)
    std::erase_if(list.files, [](const BackupFile& file) {
      return file.name == kHttpTokens || file.name == kOpenChannels;
    });
  return {};
}

/// Returns the backup's Kubo, or nothing if it has none or the private key is not available.
Result<std::optional<KuboFiles>> open_kubo(const std::string& from, const BackupList& list,
                                           const UnlockIdentity& unlock) {
  PTWOP_TRY(const auto encrypted, content_of(from, list, kKubo));
  if (!encrypted || !unlock) return std::optional<KuboFiles>();
  PTWOP_TRY(const auto key_file, content_of(from, list, "identity"));
  PTWOP_TRY(const auto sealed_key, content_of(from, list, "store.key"));
  PTWOP_TRY(const auto identity, unlock(key_file));
  if (!identity) return std::optional<KuboFiles>();
  const auto store_key = unseal_key(sealed_key.value_or(""), *identity);
  if (!store_key)
    return fail(Code::corrupt,
                "the key of {} does not open the backup in {}: use the key of {}; nothing was "
                "restored",
                identity->did(), from, list.identity);
  auto kubo = decrypt_kubo(*encrypted, *store_key);
  if (!kubo) return damaged_backup(from, {kubo.error().message});
  return std::optional(std::move(*kubo));
}

Result<RestoreDone> restore_into(const DataFolder& folder, const std::string& from,
                                 const BackupList& list, const std::optional<KuboFiles>& kubo) {
  PTWOP_CHECK(folder.write(kRestoring, ""));
  if (::mkdir(folder.in("rocksdb").c_str(), 0700) != 0)
    return files::system_error("make", folder.in("rocksdb"));
  std::vector<std::string> wrong;
  RestoreDone done{.files = list.files.size(), .made_ms = list.made_ms, .identity = list.identity};
  for (const BackupFile& file : list.files) {
    done.bytes += file.size;
    if (file.name == kKubo) continue;  // `open_kubo` has verified it.
    // `FORMAT` marks a valid data folder, so it gets its name last.
    const std::string to = folder.path() + '/' + file.name + (file.name == "FORMAT" ? ".new" : "");
    PTWOP_TRY(const std::string why, restore_file(from, file, to));
    if (!why.empty()) wrong.push_back(describe_defect(from, file, why));
    done.has_key |= file.name == "identity";
    done.has_backup_folders |= file.name == kBackupFolders;
  }
  if (!wrong.empty()) return damaged_backup(from, std::move(wrong));
  PTWOP_CHECK(folder.write(kBackedUp, list.identity));
  PTWOP_CHECK(folder.write(kRestored, fmt::format("from the backup of {}\n", list.made_ms)));
  const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  PTWOP_CHECK(folder.write(kRestoredFrom, fmt::format("{} {}\n", list.made_ms, now.count())));
  if (kubo) {
    PTWOP_TRY(done.kubo, restore_kubo(folder, *kubo));
  }
  done.omits_kubo = !kubo && list.find(kKubo);
  const std::string format = folder.in("FORMAT");
  if (::rename((format + ".new").c_str(), format.c_str()) != 0)
    return files::system_error("rename", format + ".new");
  PTWOP_CHECK(folder.remove(kRestoring));
  return done;
}

}  // namespace

Result<RestoreDone> restore(const std::string& from, const std::string& data,
                            const IsUnused& is_unused, const KeepsAccess& keeps_access,
                            const UnlockIdentity& unlock) {
  std::error_code ignored;
  const bool is_list = fs::is_regular_file(from, ignored);
  const std::string backup = is_list ? fs::absolute(from, ignored).parent_path().string() : from;
  auto list = read_backup_list(is_list ? from : from + '/' + kNewestList);
  if (!list && list.error().code == Code::not_found)
    return fail(Code::not_found,
                "{} holds no backup: there is no file {} in it; nothing was changed", from,
                kNewestList);
  if (!list && list.error().code == Code::outdated)
    return fail(Code::outdated,
                "{}: install that release or a newer one, or restore a backup from before the "
                "upgrade; nothing was changed",
                list.error().message);
  if (!list) return fail(list.error().code, list.error().message + "; nothing was changed");
  if (const char* name = list->missing_file())
    return fail(Code::corrupt, "the backup in {} is missing {}; nothing was changed", from, name);
  PTWOP_TRY(const files::Fd lock, lock_backup(backup, LOCK_SH));
  if (keeps_access) PTWOP_CHECK(apply_access_choice(backup, keeps_access, *list));
  PTWOP_TRY(const auto kubo, open_kubo(backup, *list, unlock));
  PTWOP_TRY(const DataFolder folder, DataFolder::lock(data));
  PTWOP_TRY(const bool replaced, make_empty(folder, is_unused));
  auto done = restore_into(folder, backup, *list, kubo);
  if (!done) {
    take_back(folder);
    if (!replaced || move_all(folder, true)) ::rmdir(folder.in(kReplaced).c_str());
    return done;
  }
  done->replaced = replaced;
  for (const auto& entry : fs::directory_iterator(backup, ignored))
    if (is_aside_list(entry.path().filename().native()) && !fs::equivalent(entry, from, ignored))
      done->aside.push_back(entry.path());
  return done;
}

}  // namespace ptwop::store
