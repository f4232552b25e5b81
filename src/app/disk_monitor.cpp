#include "app/disk_monitor.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "app/identity_file.h"
#include "base/files.h"
#include "base/json.h"
#include "base/log.h"
#include "base/spare_file.h"

namespace ptwop::app {
namespace {

std::vector<store::StoredFile> files_with_spare() {
  std::vector files(store::kStoredFiles.begin(), store::kStoredFiles.end());
  std::erase_if(files, [](const auto& file) { return !file.has_spare(); });
  return files;
}

/// Exists while the database is known to be damaged.
constexpr const char* kDamagedMarker = "DAMAGED";
/// Empty. Its modification time is that of the last check.
constexpr const char* kCheckedMarker = "CHECKED";

Result<bool> restore_from_spare(const store::DataFolder& folder, store::FileName name) {
  const auto spare = files::spare_if_damaged(folder.in(name));
  if (spare) PTWOP_CHECK(folder.write(name, *spare));
  return spare.has_value();
}

bool has_bad_syntax(const store::DataFolder& folder, const store::StoredFile& file) {
  if (file.repair != store::StoredFile::Repair::json) return false;
  const auto text = files::read_all(folder.in(file));
  return text && !json::parse(*text);
}

/// Moves a file that cannot be restored into a folder in damaged/, and returns the report.
Result<std::string> set_file_aside(const store::DataFolder& folder, const store::StoredFile& file) {
  const std::string aside = fmt::format("{}/{}", folder.in("damaged"), file.name);
  for (const std::string& path : {folder.in("damaged"), aside}) ::mkdir(path.c_str(), 0700);
  std::string report = fmt::format(
      "The settings in the file {} are lost, because its spare copy was damaged too. Set them "
      "again, or restore a backup. The damaged file is kept in {}",
      file.name, aside);
  PTWOP_TRY(const Bytes text, files::read_all(folder.in(file)));
  PTWOP_CHECK(files::replace(fmt::format("{}/{}", aside, file.name), text));
  PTWOP_CHECK(files::replace(aside + "/REPORT", report + '\n'));
  PTWOP_CHECK(folder.remove(file));
  return report;
}

}  // namespace

Result<bool> restore_format(const store::DataFolder& folder) {
  PTWOP_TRY(const bool restored, restore_from_spare(folder, "FORMAT"));
  if (restored) log::warn("repair", "the file FORMAT was restored from its spare copy");
  return restored;
}

DiskMonitor::DiskMonitor(const store::DataFolder& folder) : folder_(folder) {
  if (auto file = read_key(folder.in("identity"))) identity_file_ = std::move(*file);
  if (folder.has(kDamagedMarker))
    set_damage("rocksdb", "a file in rocksdb/ could not be read before the last restart");
  if (!folder.has(kCheckedMarker)) (void)files::write_unsynced(folder.in(kCheckedMarker), {});
}

rpc::DiskStatus DiskMonitor::status() const {
  rpc::DiskStatus out{.is_deleted = folder_.is_gone(), .denied = denied_file().value_or("")};
  const MutexLock lock(mutex_);
  out.repair = repair_;
  for (const auto& [name, cause] : damage_) out.damage.push_back(cause);
  return out;
}

std::optional<std::string> DiskMonitor::denied_file() const {
  std::vector paths{folder_.path(), folder_.in("identity")};
  for (const auto& file : files_with_spare()) paths.push_back(folder_.in(file));
  const auto denied = std::ranges::find_if(paths, files::is_denied);
  return denied != paths.end() ? *denied : store::denied_database_file(folder_.in("rocksdb"));
}

Result<void> DiskMonitor::check_accessible() const {
  if (folder_.is_gone())
    return fail(Code::would_lose_data,
                "The data folder {} was deleted or moved. Nothing was changed. {}", folder_.path(),
                rpc::kFolderDeletedAdvice);
  const auto denied = denied_file();
  return denied ? files::check_permitted(*denied) : Result<void>();
}

void DiskMonitor::set_repair(rpc::RepairStatus repair) {
  const MutexLock lock(mutex_);
  repair_ = std::move(repair);
}

uint64_t DiskMonitor::next_repair_pause_ms() {
  constexpr uint64_t kPauseMsMin = 5'000, kPauseMsMax = 86'400'000;
  const MutexLock lock(mutex_);
  return std::exchange(repair_pause_ms_,
                       std::clamp(2 * repair_pause_ms_, kPauseMsMin, kPauseMsMax));
}

bool DiskMonitor::set_damage(const std::string& name, const std::string& cause) {
  const MutexLock lock(mutex_);
  if (cause.empty()) return damage_.erase(name) > 0;
  // RocksDB's messages can quote damaged bytes.
  const std::string text = valid_utf8(cause) ? cause : name + " cannot be read";
  const bool news = damage_.insert_or_assign(name, text).second;
  if (news) log::error("store", "the data folder is damaged: run ptwopctl repair", {{"why", text}});
  return news;
}

void DiskMonitor::set_store_damage(const std::string& cause) {
  if (folder_.is_gone() || !set_damage("rocksdb", cause)) return;
  // If this fails, the next check corrects it.
  (void)(cause.empty() ? folder_.remove(kDamagedMarker)
                       : files::write_unsynced(folder_.in(kDamagedMarker), {}));
}

bool DiskMonitor::is_identity_intact() const {
  const auto file = read_key(folder_.in("identity"));
  return !identity_file_ || (file && *file && BytesView(**file) == BytesView(*identity_file_));
}

void DiskMonitor::check_small_files() {
  if (folder_.is_gone()) return;
  for (const auto& file : files_with_spare())
    set_damage(std::string(file.name),
               !files::is_denied(folder_.in(file)) &&
                       (files::spare_if_damaged(folder_.in(file)) || has_bad_syntax(folder_, file))
                   ? fmt::format("the file {} is corrupt or missing", file.name)
                   : "");
  set_damage("identity", files::is_denied(folder_.in("identity")) || is_identity_intact()
                             ? ""
                             : "the file identity is corrupt or missing, and only this running "
                               "daemon still has the private key: do not stop it");
}

Result<void> DiskMonitor::check(store::RocksStore& store,
                                const store::RocksStore::CheckStep& step) {
  PTWOP_CHECK(check_accessible());
  check_small_files();
  const auto intact = store.check(step);
  if (!intact && intact.error().code != Code::corrupt) return intact.error();
  set_store_damage(intact ? "" : intact.error().message);
  (void)files::write_unsynced(folder_.in(kCheckedMarker), {});
  const auto damage = status().damage;
  if (damage.empty()) return {};
  return fail(Code::corrupt, "the data folder is damaged ({}): run ptwopctl repair",
              damage.front());
}

uint64_t DiskMonitor::last_check_ms() const {
  struct stat info {};
  if (::stat(folder_.in(kCheckedMarker).c_str(), &info) != 0) return 0;
  return static_cast<uint64_t>(info.st_mtime) * 1000;
}

Result<std::vector<std::string>> DiskMonitor::restore_small_files() {
  PTWOP_CHECK(check_accessible());
  std::vector<std::string> report;
  if (identity_file_ && !is_identity_intact()) {
    PTWOP_CHECK(folder_.write("identity", *identity_file_));
    report.emplace_back("The file identity was restored from memory");
  }
  for (const auto& file : files_with_spare()) {
    PTWOP_TRY(const bool restored, restore_from_spare(folder_, file));
    if (restored)
      report.push_back(fmt::format("The file {} was restored from its spare copy", file.name));
    if (!has_bad_syntax(folder_, file)) continue;
    PTWOP_TRY(std::string loss, set_file_aside(folder_, file));
    report.push_back(std::move(loss));
  }
  check_small_files();
  return report;
}

}  // namespace ptwop::app
