#include "store/backup.h"

#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <sstream>

#include "base/log.h"
#include "base/spare_file.h"
#include "ipld/cid.h"
#include "store/backup_list.h"
#include "store/backup_order.h"
#include "store/database_files.h"

namespace ptwop::store {
namespace {

namespace fs = std::filesystem;

/// A file to be copied.
struct Source {
  std::string name;
  std::string path;
  uint64_t size = 0;  ///< The file may grow meanwhile.
};

/// A generation that was in the folder before this backup.
struct OldGeneration {
  std::string name;  ///< From `older_list_name`.
  Result<BackupList> list;
};

/// Fails if the list needs a later release, because a backup would rewrite or expire it.
Result<void> refuse_later(const Result<BackupList>& list) {
  if (list || list.error().code != Code::outdated) return {};
  return fail(Code::exists,
              "{}. Nothing was backed up, and that backup is unchanged. Choose another folder, or "
              "upgrade ptwopd.",
              list.error().message);
}

/// Adds one generation to a backup folder. The earlier ones stay usable until `commit`.
class Backup {
 public:
  Backup(const DataFolder& folder, const RocksStore& store, std::string to,
         const Progress& progress)
      : folder_(folder), store_(store), to_(std::move(to)), progress_(progress) {}

  Result<void> open(const std::string& identity, const BackupOptions& options) {
    if (::mkdir(to_.c_str(), 0700) != 0 && errno != EEXIST) {
      Error error = files::system_error("create", to_);
      error.message +=
          ". Nothing was backed up. Check that the parent folder exists, that its disk is mounted, "
          "and that the daemon can write to it.";
      if (error.code != Code::disk_full) error.code = Code::invalid_params;  // not a place of ours
      return error;
    }
    PTWOP_TRY(lock_, lock_backup(to_, LOCK_EX));
    PTWOP_CHECK(find_generations());
    list_.identity = identity;
    list_.channels = options.channels;
    list_.keep = kNewFolderKeep;
    for (const auto& [number, old] : old_) {
      list_.generation = number + 1;
      list_.keep = old.list ? old.list->keep : std::max<uint64_t>(list_.keep, old_.size());
    }
    if (options.keep > 0) list_.keep = options.keep;
    PTWOP_CHECK(protect_previous(options));
    remove_unused_files();  // first, so that a full disk can be cleared
    while (old_.size() >= list_.keep) expired_.push_back(old_.extract(old_.begin()).mapped().name);
    if (::mkdir(in("files").c_str(), 0700) != 0 && errno != EEXIST)
      return files::system_error("make", in("files"));
    files::sync_folder(in(".."));  // fails if we may write to the parent, but not read it
    return {};
  }

  uint64_t previous_ms() const { return done_.previous_ms; }

  Result<void> copy_all(const std::vector<Source>& sources) {
    for (const Source& source : sources) done_.bytes += source.size;
    for (const Source& source : sources) PTWOP_CHECK(add(source));
    done_.files = sources.size();
    if (const char* name = list_.missing_file())
      return fail(Code::corrupt, "the data folder has lost its file {}", name);
    return {};
  }

  /// Returns the file with the identity and settings of the data folder's Kubo, if there is one.
  /// A damaged Kubo does not fail the backup, and the previous generation's copy stays in use.
  Result<std::optional<Source>> kubo_source(BytesView store_key) {
    const auto kubo = read_kubo(folder_);
    if (kubo && !*kubo) return std::optional<Source>();
    if (kubo) {
      const std::string path = fmt::format("{}/{}", folder_.in(kSnapshot), kKubo);
      const Bytes encrypted = encrypt_kubo(**kubo, store_key);
      PTWOP_CHECK(files::write_unsynced(path, encrypted));
      done_.kubo_peer_id = (*kubo)->peer_id;
      return std::optional(Source{kKubo, path, encrypted.size()});
    }
    PTWOP_TRY(const bool has_earlier,
              earlier_kubo_ ? has_copy(*earlier_kubo_) : Result<bool>(false));
    done_.warnings.push_back(fmt::format(
        "The data was backed up, but Kubo's identity and settings cannot be read: {}. {} Repair "
        "Kubo (manual/recover.md, \"Restore only Kubo\"), and back up again.",
        kubo.error().message,
        has_earlier ? "This backup has those of the previous one."
                    : "This backup lacks them, so a restore from it gets a new peer ID."));
    if (!has_earlier) return std::optional<Source>();
    return std::optional(Source{kKubo, in("files/" + earlier_kubo_->hash), earlier_kubo_->size});
  }

  /// Verifies the older generations that stay. Their damage is reported, and is not an error.
  Result<void> check_older() {
    for (const auto& [number, old] : old_) {
      // What this daemon may not read is not known to be damaged.
      bool intact = old.list.ok() || files::is_denied(in(old.name));
      for (size_t i = 0; intact && old.list && i < old.list->files.size(); ++i) {
        const BackupFile& file = old.list->files[i];
        PTWOP_TRY(intact, has_copy(file));
        intact |= files::is_denied(in("files/" + file.hash));
      }
      done_.older.push_back(in(old.name));
      if (intact) continue;
      done_.damaged.push_back(in(old.name));
      log::warn("store", "an older backup is damaged", {{"list", in(old.name)}});
    }
    return {};
  }

  /// Replaces the newest list. After an error, the earlier one is still in place.
  Result<void> commit(uint64_t wall_ms) {
    list_.made_ms = wall_ms;
    if (!files::sync_folder(in("files"))) return files::system_error("sync", in("files"));
    if (const auto previous = old_.find(previous_); previous != old_.end()) {
      // A copy, because FAT has no hard links. An empty file stands for a damaged list.
      const auto& [name, list] = previous->second;
      created_.push_back(in(name));
      PTWOP_CHECK(write_list(name, list ? encode_backup_list(*list) : ""));
      if (!files::sync_folder(to_)) return files::system_error("sync", to_);
    }
    if (!new_aside_.empty()) {
      created_.push_back(in(new_aside_));
      PTWOP_CHECK(write_list(new_aside_, encode_backup_list(*aside_.at(new_aside_))));
      if (!files::sync_folder(to_)) return files::system_error("sync", to_);
    }
    return write_list(kNewestList, encode_backup_list(list_));
  }

  /// After `commit`: makes it durable, and removes what no generation needs any more.
  Result<BackupDone> finish() {
    if (!files::sync_folder(to_)) return files::system_error("sync", to_);
    done_.keep = list_.keep;
    for (const std::string& name : expired_) ::unlink(in(name).c_str());
    ::unlink(in(kFormerPart).c_str());
    remove_unused_files();
    for (const auto& [name, list] : aside_) done_.aside.push_back(in(name));
    return done_;
  }

  /// Instead of `finish`: removes the files that this backup added.
  void abandon() {
    ::unlink(in(kPart).c_str());
    for (const std::string& path : created_) ::unlink(path.c_str());
  }

 private:
  /// Every file is written here, and is renamed once it has been read back.
  static constexpr const char* kPart = "files/copy.new";
  /// The temporary name that earlier formats used for the list. A crash may have left it.
  static constexpr const char* kFormerPart = "BACKUP.new";

  std::string in(const std::string& name) const { return to_ + '/' + name; }

  void remove_unused_files() const {
    std::set<std::string> used;
    for (const BackupFile& file : list_.files) used.insert(file.hash);
    const auto add = [&](const Result<BackupList>& list) {
      if (list)
        for (const BackupFile& file : list->files) used.insert(file.hash);
      return list.ok();
    };
    // An unreadable list may need any file, and may become readable again.
    if (!std::ranges::all_of(old_, [&](const auto& one) { return add(one.second.list); }) ||
        !std::ranges::all_of(aside_, [&](const auto& one) { return add(one.second); }))
      return;
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator(in("files"), ignored))
      if (!used.contains(entry.path().filename())) fs::remove(entry.path(), ignored);
  }

  /// True if the generation is encrypted with this folder's store key, which outlasts a rotation.
  bool has_own_key(const BackupList& list) const {
    const BackupFile *const key = list.find("store.key"), *const current =
                                                              list.find("rocksdb/CURRENT");
    const auto sealed = files::read_all(folder_.in("store.key"));
    return (key && sealed && key->hash == hex(ipld::sha256(*sealed))) ||
           (current && store_.is_own_current(in("files/" + current->hash)));
  }

  bool was_passed_over_by_restore(const BackupList& list) const {
    const auto text = files::read_all(folder_.in(kRestoredFrom));
    std::istringstream times(text ? *text : "");
    uint64_t made_ms = 0, restored_ms = 0;
    times >> made_ms >> restored_ms;
    return list.made_ms > made_ms && list.made_ms <= restored_ms;
  }

  /// Fails if the newest readable generation must not be displaced, or sets it aside.
  Result<void> protect_previous(const BackupOptions& options) {
    const auto newest = std::find_if(old_.rbegin(), old_.rend(),
                                     [](const auto& one) { return one.second.list.ok(); });
    if (newest == old_.rend()) return {};
    const auto [number, old] = *newest;
    const bool own_key = has_own_key(*old.list);
    if (!own_key && old.list->identity != list_.identity)
      return fail(
          Code::exists,
          "{} contains the backup of another data folder (identity {}): choose another folder", to_,
          old.list->identity);
    done_.previous_ms = old.list->made_ms;
    if (const BackupFile* kubo = old.list->find(kKubo); kubo && own_key) earlier_kubo_ = *kubo;
    const Origin origin =
        own_key && !was_passed_over_by_restore(*old.list) ? Origin::own : Origin::other_history;
    const auto loss = loss_by_backup(to_, *old.list, origin, options, list_.keep);
    PTWOP_CHECK(refuse_loss(loss, options.force));
    if (!loss && origin == Origin::own && old.list->made_ms >= options.accepted_loss_ms) return {};
    new_aside_ = aside_list_name(*old.list);
    aside_.insert_or_assign(new_aside_, old.list);
    expired_.push_back(old.name);
    old_.erase(number);
    done_.warnings.push_back(fmt::format(
        "The earlier backup may hold data that this daemon lacks. It is kept as {} until you "
        "delete that file.",
        in(new_aside_)));
    return {};
  }

  Result<void> find_generations() {
    std::error_code error;
    std::string foreign;
    for (const auto& entry : fs::directory_iterator(to_, error)) {
      const std::string name = entry.path().filename();
      if (const auto number = generation_in(name)) {
        drop_cached_pages(in(name));
        if (!old_.emplace(*number, OldGeneration{name, read_backup_list(in(name))}).second)
          foreign = name;
      } else if (is_aside_list(name)) {
        aside_.emplace(name, read_backup_list(in(name)));
      } else if (name != "files" && name != kNewestList && name != kFormerPart &&
                 !is_system_file(name)) {
        foreign = name;
      }
    }
    if (error) return fail(Code::internal, "cannot read {}: {}", to_, error.message());
    const auto list = read_backup_list(in(kNewestList));
    PTWOP_CHECK(refuse_later(list));
    for (const auto& [number, old] : old_) PTWOP_CHECK(refuse_later(old.list));
    for (const auto& [name, aside] : aside_) PTWOP_CHECK(refuse_later(aside));
    if (!foreign.empty() && list && !list->later_release.empty())
      return refuse_later(later_backup(to_, list->later_release, "its file " + foreign));
    if (!foreign.empty())
      return fail(Code::exists,
                  "{} contains files that are not a PtwopDB backup, such as {}: move them away, or "
                  "choose an empty or new folder",
                  to_, valid_utf8(foreign) ? foreign : hex(foreign));
    if (!list && list.error().code == Code::not_found) return {};
    if (!list && list.error().code != Code::corrupt) return list.error();
    const uint64_t next = old_.empty() ? 1 : old_.rbegin()->first + 1;
    previous_ = list ? list->generation : next;
    // An interrupted backup may have copied it already.
    old_.insert_or_assign(
        previous_, OldGeneration{older_list_name(list ? list->made_ms : 0, previous_), list});
    return {};
  }

  Result<void> add(const Source& source) {
    PTWOP_TRY(const std::string hash, hash_of(source.path, source.size));
    const BackupFile& file = list_.files.emplace_back(BackupFile{source.name, hash, source.size});
    done_.identity |= source.name == "identity";
    PTWOP_TRY(const bool reusable, has_copy(file));
    if (reusable) return advance(source.size);
    const std::string path = in("files/" + hash);
    if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT)
      created_.push_back(path);
    else if (!files::is_denied(path))
      log::warn("store", "replacing a damaged file in the backup", {{"file", path}});
    PTWOP_TRY(auto copy, files::NewFile::make(in(kPart), ""));
    const auto write = [&](BytesView piece) -> Result<void> {
      PTWOP_CHECK(copy.write(piece));
      return advance(piece.size());
    };
    PTWOP_CHECK(read(source.path, source.size, write));
    PTWOP_CHECK(install(copy, file, path));
    intact_[hash] = true;
    ++done_.copied_files;
    done_.copied_bytes += source.size;
    return {};
  }

  Result<void> write_list(const std::string& name, const std::string& text) {
    PTWOP_TRY(auto part, files::NewFile::make(in(kPart), ""));
    PTWOP_CHECK(part.write(text));
    return install(part, {name, hex(ipld::sha256(text)), text.size()}, in(name));
  }

  /// Syncs `part`, reads it back, and renames it to `path`.
  Result<void> install(files::NewFile& part, const BackupFile& file, const std::string& path) {
    PTWOP_CHECK(part.finish());
    PTWOP_TRY(const bool intact, matches(in(kPart), file));
    if (!intact)
      return fail(Code::corrupt, "the copy of {} in {} differs from the original: check both disks",
                  file.name, to_);
    if (::rename(in(kPart).c_str(), path.c_str()) != 0) return files::system_error("write", path);
    return {};
  }

  /// Whether the folder has an intact copy. Reads each copy once.
  Result<bool> has_copy(const BackupFile& file) {
    if (!intact_.contains(file.hash)) {
      PTWOP_TRY(intact_[file.hash], matches(in("files/" + file.hash), file));
    }
    return intact_[file.hash];
  }

  /// Whether the disk holds exactly `file` at `path`. Fails only if the backup is to stop.
  Result<bool> matches(const std::string& path, const BackupFile& file) {
    std::error_code ignored;
    if (fs::file_size(path, ignored) != file.size) return false;
    drop_cached_pages(path);
    const auto hash = hash_of(path, file.size);
    if (!hash && hash.error().code == Code::shutting_down) return hash.error();
    return hash && *hash == file.hash;
  }

  Result<std::string> hash_of(const std::string& path, uint64_t size) {
    ipld::Sha256 hash;
    PTWOP_CHECK(read(path, size, [&](BytesView piece) {
      hash.add(piece);
      return advance(0);
    }));
    return hex(hash.finish());
  }

  /// Passes the first `size` bytes of a file to `take`, in pieces.
  static Result<void> read(const std::string& path, uint64_t size,
                           const std::function<Result<void>(BytesView)>& take) {
    PTWOP_TRY(auto from, files::Input::open(path, false));
    Bytes piece(kCopyBytes, '\0');
    for (uint64_t left = size; left > 0;) {
      PTWOP_TRY(const size_t got, from.read(piece.data(), std::min<uint64_t>(left, piece.size())));
      if (got == 0) return fail(Code::corrupt, "{} is shorter than it should be", path);
      PTWOP_CHECK(take(BytesView(piece).substr(0, got)));
      left -= got;
    }
    return {};
  }

  /// Reports progress, and fails if the backup is to stop.
  Result<void> advance(uint64_t bytes) {
    finished_bytes_ += bytes;
    if (progress_(finished_bytes_, done_.bytes)) return {};
    return fail(Code::shutting_down, "The daemon is stopping. Back up again after the restart.");
  }

  const DataFolder& folder_;
  const RocksStore& store_;
  const std::string to_;
  const Progress& progress_;
  files::Fd lock_;
  std::map<uint64_t, OldGeneration> old_;            ///< The generations that stay, by number.
  uint64_t previous_ = 0;                            ///< The generation in `kNewestList`, if any.
  std::map<std::string, Result<BackupList>> aside_;  ///< By name.
  std::string new_aside_;                   ///< The one of `aside_` that `commit` writes, if any.
  std::vector<std::string> expired_;        ///< Names of the lists that `finish` removes.
  std::vector<std::string> created_;        ///< Paths that `abandon` removes.
  std::map<std::string, bool> intact_;      ///< By hash.
  std::optional<BackupFile> earlier_kubo_;  ///< In the previous generation.
  BackupList list_;
  BackupDone done_;
  uint64_t finished_bytes_ = 0;
};

/// Returns a path whose content stays the same. Nothing is there if the data folder lacks the file.
Result<std::string> fixed_version(const DataFolder& folder, const StoredFile& file,
                                  const std::string& backup_folders) {
  if (file.backup == StoredFile::Backup::copied) return folder.in(file);
  std::string path = fmt::format("{}/{}", folder.in(kSnapshot), file.name);
  if (file.name == kBackupFolders && !backup_folders.empty())
    PTWOP_CHECK(files::write_unsynced(path, backup_folders));
  else if (::link(folder.in(file).c_str(), path.c_str()) != 0 && errno != ENOENT)
    return files::system_error("link", path);
  return path;
}

Result<std::vector<Source>> sources_of(const DataFolder& folder, RocksStore& store,
                                       const std::string& backup_folders) {
  const std::string snapshot = folder.in(kSnapshot);
  if (::mkdir(snapshot.c_str(), 0700) != 0) return files::system_error("make", snapshot);
  std::vector<Source> sources;
  for (const StoredFile& stored : kStoredFiles) {
    if (stored.backup == StoredFile::Backup::snapshot) {
      PTWOP_TRY(const auto files, store.snapshot(snapshot));
      for (const SnapshotFile& file : files)
        sources.push_back(
            {fmt::format("{}/{}", stored.name, file.name), snapshot + '/' + file.name, file.size});
    } else if (stored.is_in_backup()) {
      PTWOP_TRY(const std::string path, fixed_version(folder, stored, backup_folders));
      if (struct stat info{}; ::stat(path.c_str(), &info) == 0)
        sources.push_back({std::string(stored.name), path, static_cast<uint64_t>(info.st_size)});
    }
  }
  return sources;
}

}  // namespace

Result<BackupDone> back_up(const DataFolder& folder, RocksStore& store, const std::string& identity,
                           const std::string& to, uint64_t wall_ms, const Progress& progress,
                           const BackupOptions& options) {
  if (!files::is_outside(to, folder.path()) || !fs::path(to).is_absolute())
    return fail(
        Code::invalid_params,
        "cannot back up to {}: choose a folder outside the data folder, preferably on another disk",
        to);
  Backup backup(folder, store, to, progress);
  const std::string snapshot = folder.in(kSnapshot);
  const auto write = [&]() -> Result<void> {
    const std::string backup_folders =
        options.backup_folders ? options.backup_folders(backup.previous_ms()) : "";
    PTWOP_TRY(auto sources, sources_of(folder, store, backup_folders));
    if (!options.store_key.empty()) {
      PTWOP_TRY(const auto kubo, backup.kubo_source(options.store_key));
      if (kubo) sources.push_back(*kubo);
    }
    PTWOP_CHECK(backup.copy_all(sources));
    if (options.check_source) PTWOP_CHECK(options.check_source());
    PTWOP_CHECK(backup.check_older());
    return backup.commit(wall_ms);
  };
  const auto run = [&]() -> Result<BackupDone> {
    PTWOP_CHECK(backup.open(identity, options));
    std::error_code ignored;
    fs::remove_all(snapshot, ignored);  // left by a crash
    const auto written = write();
    fs::remove_all(snapshot, ignored);
    if (written) return backup.finish();
    backup.abandon();
    Error error = written.error();
    if (!error.message.ends_with('.')) error.message += '.';
    error.message += " Nothing was backed up, and any earlier backup is unchanged.";
    if (error.code == Code::disk_full)
      error.message +=
          " Free space there, for example by deleting older BACKUP-* lists, and back up again.";
    return error;
  };
  auto done = run();
  if (!done && done.error().code == Code::not_found)  // the place went away meanwhile
    return fail(Code::internal, done.error().message);
  return done;
}

std::optional<uint64_t> last_backup_ms(const std::string& to, const std::string& identity) {
  const auto list = read_backup_list(to + '/' + kNewestList);
  return list && list->identity == identity ? std::optional(list->made_ms) : std::nullopt;
}

}  // namespace ptwop::store
