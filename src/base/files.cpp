#include "base/files.h"

#include <endian.h>
#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <linux/xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

namespace ptwop::files {

Error system_error(std::string_view what, const std::string& path) {
  const int number = errno;
  const Code code = number == ENOSPC || number == EDQUOT ? Code::disk_full
                    : number == ENOENT                   ? Code::not_found
                                                         : Code::internal;
  return fail(code, "cannot {} {}: {}", what, path, std::strerror(number));
}

void Fd::close() {
  if (number_ >= 0) ::close(std::exchange(number_, -1));
}

bool is_outside(const std::string& path, const std::string& folder) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path own = fs::weakly_canonical(folder, error);
  const fs::path there = fs::weakly_canonical(path, error);
  return !error &&
         std::mismatch(own.begin(), own.end(), there.begin(), there.end()).first != own.end();
}

namespace {

/// One entry of an access control list lets in nobody but the owner, ourselves and root.
bool is_private(const posix_acl_xattr_entry& entry) {
  switch (le16toh(entry.e_tag)) {
    case ACL_USER_OBJ:
    case ACL_MASK:  // the most that the others may
      return true;
    case ACL_USER:
      if (const uint32_t uid = le32toh(entry.e_id); uid == ::geteuid() || uid == 0) return true;
      break;
    default:
      break;
  }
  return le16toh(entry.e_perm) == 0;
}

}  // namespace

std::optional<uint64_t> free_bytes(const std::string& path) {
  std::error_code unknown;
  const auto space = std::filesystem::space(path, unknown);
  return unknown ? std::nullopt : std::optional<uint64_t>(space.available);
}

bool is_private(int fd) {
  struct stat info {};
  if (::fstat(fd, &info) != 0 || (info.st_mode & S_IRWXO)) return false;
  if (!(info.st_mode & S_IRWXG)) return true;
  // With a list these bits are its mask, and the group's own stand in it.
  std::array<char, 1024> list{};
  const ssize_t size = ::fgetxattr(fd, XATTR_NAME_POSIX_ACL_ACCESS, list.data(), list.size());
  if (size < 0) return false;
  BytesView rest(list.data(), static_cast<size_t>(size));
  posix_acl_xattr_header header{};
  posix_acl_xattr_entry entry{};
  if (rest.size() < sizeof header) return false;
  std::memcpy(&header, rest.data(), sizeof header);
  if (le32toh(header.a_version) != POSIX_ACL_XATTR_VERSION) return false;
  for (rest.remove_prefix(sizeof header); !rest.empty(); rest.remove_prefix(sizeof entry)) {
    if (rest.size() < sizeof entry) return false;
    std::memcpy(&entry, rest.data(), sizeof entry);
    if (!is_private(entry)) return false;
  }
  return true;
}

bool is_same_file(int fd, const std::string& path) {
  struct stat open {
  }, named{};
  if (::stat(path.c_str(), &named) != 0) return errno != ENOENT && errno != ENOTDIR;
  return ::fstat(fd, &open) == 0 && open.st_dev == named.st_dev && open.st_ino == named.st_ino;
}

bool is_denied(const std::string& path) {
  std::error_code ignored;
  const int wanted = std::filesystem::is_directory(path, ignored) ? R_OK | W_OK | X_OK : R_OK;
  return ::access(path.c_str(), wanted) != 0 && errno == EACCES;
}

Result<void> check_permitted(const std::string& path) {
  if (!is_denied(path)) return {};
  return fail(Code::internal,
              "permission denied for {}: give the user with the ID {} "
              "access to it, with chown or chmod",
              path, ::getuid());
}

bool write_all(int fd, BytesView bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::write(fd, bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(n));
  }
  return true;
}

bool sync_folder(const std::string& path) {
  const Fd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return folder && ::fsync(folder.get()) == 0;
}

Result<Input> Input::open(const std::string& path, bool follow) {
  // Not to hang on a pipe that nobody writes to.
  Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | (follow ? 0 : O_NOFOLLOW)));
  if (!fd && errno == ENAMETOOLONG)
    return fail(Code::invalid_params, "cannot open {}: a name is too long", path);
  if (!fd) return system_error("open", path);
  struct stat info {};
  if (::fstat(fd.get(), &info) != 0) return system_error("stat", path);
  if (!S_ISREG(info.st_mode)) return fail(Code::invalid_params, "{} is not a regular file", path);
  return Input(std::move(fd), path, static_cast<uint64_t>(info.st_size));
}

Result<size_t> Input::read(char* to, size_t size) {
  size_t got = 0;
  while (got < size) {
    const ssize_t n = ::read(fd_.get(), to + got, size - got);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return system_error("read", path_);
    if (n == 0) break;
    got += static_cast<size_t>(n);
  }
  return got;
}

Result<NewFile> NewFile::make(std::string path, std::string_view suffix) {
  std::string fresh = path;
  fresh += suffix;
  ::unlink(fresh.c_str());  // left by a crash
  Fd fd(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!fd) return system_error("make", fresh);
  return NewFile(std::move(fd), std::move(path), std::move(fresh));
}

NewFile::~NewFile() {
  if (fd_) ::unlink(fresh_.c_str());
}

Result<void> NewFile::write(BytesView bytes) {
  if (!write_all(fd_.get(), bytes)) return system_error("write", fresh_);
  written_ += bytes.size();
  // Else the last sync of a large file would take as long as all of it.
  constexpr uint64_t kSyncBytes = 64 << 20;
  if (written_ - synced_ < kSyncBytes) return {};
  synced_ = written_;
  if (::fdatasync(fd_.get()) != 0) return system_error("write", fresh_);
  return {};
}

Result<void> NewFile::finish() {
  if (::fsync(fd_.get()) != 0) return system_error("write", fresh_);
  if (::rename(fresh_.c_str(), path_.c_str()) != 0) return system_error("rename", fresh_);
  fd_.close();
  const std::string folder = path_.substr(0, path_.rfind('/') + 1);  // "" for a name alone
  if (!sync_folder(folder.empty() ? "." : folder)) return system_error("sync", folder);
  return {};
}

}  // namespace ptwop::files
