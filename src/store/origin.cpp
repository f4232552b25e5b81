#include "store/origin.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <sstream>

namespace ptwop::store {
namespace {

struct Stamp {
  uint64_t inode = 0;
  uint64_t birth_ns = 0;  ///< 0 if the file system does not report it.

  /// Prefers the birth time, because some file systems number their inodes again at a remount. It
  /// is as coarse as the kernel's tick, but no daemon starts and is copied within one.
  bool is_of_same_file(const Stamp& other) const {
    return birth_ns != 0 && other.birth_ns != 0 ? birth_ns == other.birth_ns : inode == other.inode;
  }
};

/// True for the file systems on which a remount may change both values.
bool has_unstable_stamps(const std::string& path) {
  constexpr auto kUnstable =
      std::to_array<uint32_t>({FUSE_SUPER_MAGIC, MSDOS_SUPER_MAGIC, EXFAT_SUPER_MAGIC,
                               CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC, V9FS_MAGIC});
  struct statfs system {};
  return ::statfs(path.c_str(), &system) != 0 ||
         std::ranges::count(kUnstable, static_cast<uint32_t>(system.f_type)) > 0;
}

std::optional<Stamp> stamp_of(const std::string& path) {
  constexpr uint64_t kNsPerSecond = 1'000'000'000;
  struct statx file {};
  if (has_unstable_stamps(path) ||
      ::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &file) != 0)
    return std::nullopt;
  if ((file.stx_mask & STATX_BTIME) == 0) return Stamp{file.stx_ino};
  const auto seconds = static_cast<uint64_t>(file.stx_btime.tv_sec);
  return Stamp{file.stx_ino, seconds * kNsPerSecond + file.stx_btime.tv_nsec};
}

Result<void> write_stamp(const DataFolder& folder) {
  constexpr const char* kSuffix = ".new";
  const std::string path = folder.in(kStamp);
  PTWOP_TRY(files::NewFile file, files::NewFile::make(path, kSuffix));
  const auto stamp = stamp_of(path + kSuffix);  // A rename keeps it.
  PTWOP_CHECK(file.write(stamp ? fmt::format("{} {}\n", stamp->inode, stamp->birth_ns) : "none\n"));
  return file.finish();
}

}  // namespace

engine::Origin find_origin(const DataFolder& folder) {
  if (folder.has(kRestored)) return engine::Origin::backup;
  const auto text = folder.read(kStamp);
  Stamp written;
  if (!text || !*text || !(std::istringstream(**text) >> written.inode >> written.birth_ns))
    return engine::Origin::unchanged;
  // Only another file system can have written a stamp that this one cannot check.
  const auto actual = stamp_of(folder.in(kStamp));
  return actual && actual->is_of_same_file(written) ? engine::Origin::unchanged
                                                    : engine::Origin::copy;
}

Result<void> settle_origin(const DataFolder& folder) {
  // On a full disk the daemon still serves reads. The earlier stamp stays, which is safe.
  if (auto written = write_stamp(folder); !written && written.error().code != Code::disk_full)
    return written;
  return folder.has(kRestored) ? folder.remove(kRestored) : Result<void>();
}

Result<void> renew_stamp(const DataFolder& folder) {
  return find_origin(folder) == engine::Origin::unchanged ? write_stamp(folder) : Result<void>();
}

}  // namespace ptwop::store
