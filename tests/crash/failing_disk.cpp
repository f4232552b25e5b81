// Makes reads or syncs fail with EIO, when it is loaded before libc (LD_PRELOAD). The symbolic link
// that PTWOP_FAILING_DISK names holds the fault:
//   "read INODE OFFSET"   reads of the 4 KiB page at that offset of that file fail
//   "sync"                all syncs fail
#include <dlfcn.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <string>

namespace {

std::string fault() {
  static const char* const path = std::getenv("PTWOP_FAILING_DISK");
  const int before = errno;
  char text[64];
  const ssize_t size = path ? ::readlink(path, text, sizeof text) : -1;
  errno = before;
  return size < 0 ? std::string() : std::string(text, size);
}

bool is_unreadable(int fd, off_t offset, size_t size) {
  const std::string text = fault();
  if (!text.starts_with("read ")) return false;
  ino_t inode = 0;
  off_t page = 0;
  std::istringstream(text.substr(5)) >> inode >> page;
  struct stat file {};
  return ::fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && file.st_ino == inode &&
         offset < page + 4096 && offset + static_cast<off_t>(size) > page;
}

int io_error() {
  errno = EIO;
  return -1;
}

template <typename Function>
Function* real(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved.
extern "C" {

int fdatasync(int fd) {
  static auto* const next = real<int(int)>("fdatasync");
  return fault() == "sync" ? io_error() : next(fd);
}

int fsync(int fd) {
  static auto* const next = real<int(int)>("fsync");
  return fault() == "sync" ? io_error() : next(fd);
}

ssize_t read(int fd, void* to, size_t size) {
  static auto* const next = real<ssize_t(int, void*, size_t)>("read");
  return is_unreadable(fd, ::lseek(fd, 0, SEEK_CUR), size) ? io_error() : next(fd, to, size);
}

// RocksDB reads logs and manifests with this, and libc then calls its own `read`.
size_t(fread_unlocked)(void* to, size_t size, size_t count, FILE* file) {
  static auto* const next = real<size_t(void*, size_t, size_t, FILE*)>("fread_unlocked");
  if (!is_unreadable(::fileno(file), ::ftello(file), size * count))
    return next(to, size, count, file);
  errno = EIO;
  return 0;
}

ssize_t pread64(int fd, void* to, size_t size, off64_t offset) {
  static auto* const next = real<ssize_t(int, void*, size_t, off64_t)>("pread64");
  return is_unreadable(fd, offset, size) ? io_error() : next(fd, to, size, offset);
}

// RocksDB calls this name, which the headers redirect to the one above.
ssize_t plain_pread(int fd, void* to, size_t size, off_t offset) __asm__("pread");
ssize_t plain_pread(int fd, void* to, size_t size, off_t offset) {
  return pread64(fd, to, size, offset);
}

ssize_t preadv64v2(int fd, const iovec* parts, int count, off64_t offset, int flags) {
  static auto* const next = real<ssize_t(int, const iovec*, int, off64_t, int)>("preadv64v2");
  return is_unreadable(fd, offset, parts[0].iov_len) ? io_error()
                                                     : next(fd, parts, count, offset, flags);
}
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
