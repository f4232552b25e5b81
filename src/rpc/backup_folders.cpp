#include "rpc/backup_folders.h"

#include <algorithm>
#include <filesystem>
#include <tuple>

#include "base/json_value.h"
#include "base/log.h"

namespace ptwop::rpc {
namespace {

/// A script may back up into a new folder each day.
constexpr size_t kBackupFoldersMax = 32;

std::string normal_path(const std::string& path) {
  std::string normal = std::filesystem::path(path).lexically_normal();
  if (normal.size() > 1 && normal.ends_with('/')) normal.pop_back();
  return normal;
}

BackupFolder folder_from(const json::Value& stored) {
  const auto time = [&](std::string_view name) {
    return static_cast<uint64_t>(std::max<int64_t>(0, json::member_integer(stored, name)));
  };
  return {.path = std::string(json::member_text(stored, "path")),
          .first_ms = time("first_ms"),
          .success_ms = time("success_ms"),
          .error_ms = time("error_ms"),
          .error = std::string(json::member_text(stored, "error")),
          .has_failed = json::member_true(stored, "failed"),
          .interval_ms = time("interval_ms"),
          .vanished_ms = time("vanished_ms")};
}

using ByPath = std::map<std::string, BackupFolder>;

std::string text_of(const ByPath& folders) {
  std::string text;
  json::Writer w(text);
  w.array();
  for (const auto& [path, folder] : folders) {
    write_backup_folder(w.object(), folder);
    w.key("first_ms").number(folder.first_ms).end_object();
  }
  w.end_array();
  return text;
}

/// Returns true if the folder's earlier backup has vanished.
bool add_attempt(ByPath& folders, const BackupFolders::Attempt& attempt) {
  const std::string path = normal_path(attempt.path);
  if (!folders.contains(path) && folders.size() >= kBackupFoldersMax)
    folders.erase(std::ranges::min_element(folders, {}, [](const auto& item) {
      const BackupFolder& one = item.second;
      return std::tuple(one.interval_ms > 0, one.has_failed && one.success_ms > 0,
                        std::max(one.success_ms, one.error_ms));
    }));
  // A folder may have worked before attempts were recorded, or before a restore.
  const BackupFolder fresh{
      .path = path, .first_ms = attempt.at_ms, .success_ms = attempt.previous_ms};
  BackupFolder& folder = folders.try_emplace(path, fresh).first->second;
  const bool has_vanished = !attempt.error && folder.success_ms > 0 && attempt.previous_ms == 0;
  folder.interval_ms = attempt.interval_ms.value_or(folder.interval_ms);
  folder.has_failed = attempt.error.has_value();
  if (attempt.error) {
    folder.error = *attempt.error;
    folder.error_ms = attempt.at_ms;
  } else {
    folder.success_ms = attempt.at_ms;
    if (attempt.previous_ms < folder.vanished_ms) folder.vanished_ms = 0;  // It is back.
    if (has_vanished) folder.vanished_ms = attempt.at_ms;
  }
  return has_vanished;
}

}  // namespace

void write_backup_folder(json::Writer& w, const BackupFolder& folder) {
  using json::or_null;
  w.members("path", folder.path, "failed", folder.has_failed);
  w.members("success_ms", or_null(folder.success_ms), "error_ms", or_null(folder.error_ms));
  w.members("error", or_null(folder.error), "interval_ms", or_null(folder.interval_ms));
  w.members("vanished_ms", or_null(folder.vanished_ms));
}

Result<void> BackupFolders::load(std::string path) {
  const MutexLock lock(mutex_);
  const Error damaged = fail(Code::corrupt, "{} is damaged: back up again", path);
  PTWOP_TRY(const json::Value stored, file_.read(std::move(path), damaged));
  for (const json::Value& one : stored.items)
    if (BackupFolder folder = folder_from(one); !folder.path.empty())
      folders_.try_emplace(folder.path, folder);
  return {};
}

bool BackupFolders::record(const Attempt& attempt) {
  const MutexLock lock(mutex_);
  const bool has_vanished = add_attempt(folders_, attempt);
  if (const auto saved = file_.write(text_of(folders_)); !saved)
    log::warn("app", "cannot save the outcome of a backup", {{"why", saved.error().message}});
  return has_vanished;
}

std::string BackupFolders::text_after(const Attempt& attempt) const {
  const MutexLock lock(mutex_);
  ByPath after = folders_;
  add_attempt(after, attempt);
  return text_of(after);
}

Result<void> BackupFolders::dismiss(const std::string& path) {
  const MutexLock lock(mutex_);
  ByPath rest = folders_;
  if (rest.erase(normal_path(path)) == 0)
    return fail(Code::not_found, "{} is not a known backup folder. ptwopctl status lists them.",
                path);
  PTWOP_CHECK(file_.write(text_of(rest)));
  folders_ = std::move(rest);
  return {};
}

}  // namespace ptwop::rpc
