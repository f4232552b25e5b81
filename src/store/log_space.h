// Log files that are longer than what is in them: where the bytes were there before, as zeros, a
// sync has no new length and no new blocks to write down, nor a journal to wait for. Internal to
// this room.
#pragma once
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "base/files.h"

namespace ptwop::store {

/// Zeros ahead of the data of one log that is being written. They go when it is closed.
class LogSpace {
 public:
  /// `size`: of what is in the file already.
  LogSpace(const std::string& path, uint64_t size)
      : fd_(::open(path.c_str(), O_WRONLY | O_CLOEXEC)) {
    appended(size);
  }

  ~LogSpace() { close(); }

  void appended(uint64_t bytes) {
    size_ += bytes;
    if (!fd_ || size_ < until_) return;
    static constexpr std::array<char, kSpaceBytes> zeros{};
    const ssize_t made = ::pwrite(fd_.get(), zeros.data(), zeros.size(), static_cast<off_t>(size_));
    // Without it syncs are slower, that is all: a full disk is the next append's to tell.
    until_ = made > 0 ? size_ + static_cast<uint64_t>(made) : UINT64_MAX;
  }

  /// After the file itself.
  void close() {
    if (!fd_) return;
    struct stat now {};
    // A log that was cut off meanwhile is not to grow again.
    if (::fstat(fd_.get(), &now) == 0 && static_cast<uint64_t>(now.st_size) > size_ &&
        ::ftruncate(fd_.get(), static_cast<off_t>(size_)) != 0) {
      // it is trimmed when it is opened
    }
    fd_.close();
  }

 private:
  static constexpr uint64_t kSpaceBytes = 256 << 10;

  files::Fd fd_;  ///< Its own: RocksDB does not show its one.
  uint64_t size_ = 0, until_ = 0;
};

/// Takes the zeros off a log that was not closed, and makes durable what a killed process left in
/// it: others are promised what is read from it. The data is ciphertext: that it ends in a few
/// zeros itself is provided for, that it ends in more does not happen.
inline void trim_log(const std::string& path) {
  // Fewer than the 7 bytes of a record's header (rocksdb/db/log_format.h), and so no record.
  constexpr uint64_t kZerosKept = 6;
  const files::Fd fd(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (!fd) return;
  struct stat info {};
  const uint64_t size = ::fstat(fd.get(), &info) == 0 ? static_cast<uint64_t>(info.st_size) : 0;
  uint64_t end = size;  // after the last byte that is not zero
  std::array<char, 16 << 10> block;
  for (bool found = false; !found && end > 0;) {
    const uint64_t from = end - std::min<uint64_t>(end, block.size());
    const ssize_t got = ::pread(fd.get(), block.data(), end - from, static_cast<off_t>(from));
    if (got < 0 || static_cast<uint64_t>(got) != end - from) return;
    while (end > from && block[end - from - 1] == 0) --end;
    found = end > from;
  }
  const uint64_t kept = std::min(size, end + kZerosKept);
  if (kept < size && ::ftruncate(fd.get(), static_cast<off_t>(kept)) != 0) {
    // RocksDB stops reading at zeros that are no record
  }
  ::fsync(fd.get());  // on a full disk no commit of ours does it
}

}  // namespace ptwop::store
