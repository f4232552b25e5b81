#include "base/spare_file.h"

#include <fcntl.h>
#include <sodium.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "base/files.h"
#include "base/log.h"
#include "base/mutex.h"

namespace ptwop::files {
namespace {

/// Keeps a check from creating the spare of a file that is being replaced.
Mutex spare_mutex;

std::string spare_path(const std::string& path) { return path + ".spare"; }

Bytes with_checksum(BytesView content) {
  Bytes out(crypto_generichash_BYTES, '\0');
  crypto_generichash(u8(out), out.size(), u8(content), content.size(), nullptr, 0);
  return out += content;
}

std::optional<Bytes> read_spare(const std::string& path) {
  const auto stored = read_all(spare_path(path));
  if (!stored && stored.error().code == Code::not_found) return std::nullopt;
  if (stored && stored->size() >= crypto_generichash_BYTES)
    if (Bytes content = stored->substr(crypto_generichash_BYTES); with_checksum(content) == *stored)
      return content;
  log::warn("store", "replacing a damaged spare copy", {{"file", spare_path(path)}});
  return std::nullopt;
}

}  // namespace

Result<Bytes> read_all(const std::string& path) {
  PTWOP_TRY(auto file, Input::open(path));
  Bytes bytes(file.size(), '\0');
  PTWOP_TRY(const size_t size, file.read(bytes.data(), bytes.size()));
  bytes.resize(size);
  return bytes;
}

Result<void> write_unsynced(const std::string& path, BytesView bytes) {
  const std::string fresh = path + ".new";
  const Fd fd(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (fd && write_all(fd.get(), bytes) && ::rename(fresh.c_str(), path.c_str()) == 0) return {};
  const Error error = system_error("write", path);
  ::unlink(fresh.c_str());
  return error;
}

Result<void> replace(const std::string& path, BytesView bytes) {
  const MutexLock lock(spare_mutex);
  PTWOP_TRY(auto file, NewFile::make(path));
  PTWOP_CHECK(file.write(bytes));
  // A spare that is about to replace its damaged file stays: it is the only good copy.
  if (read_spare(path) != bytes) PTWOP_CHECK(remove_spare(path));
  return file.finish();
}

Result<void> remove_spare(const std::string& path) {
  const bool gone = ::unlink(spare_path(path).c_str()) == 0
                        ? sync_folder(std::filesystem::path(path).parent_path())
                        : errno == ENOENT;
  return gone ? Result<void>() : system_error("remove", spare_path(path));
}

std::optional<Bytes> spare_if_damaged(const std::string& path) {
  const MutexLock lock(spare_mutex);
  const auto content = read_all(path);
  auto spare = read_spare(path);
  // On a full disk, the next check tries again.
  if (!spare && content) (void)write_unsynced(spare_path(path), with_checksum(*content));
  if (content && spare == *content) return std::nullopt;
  return spare;
}

}  // namespace ptwop::files
