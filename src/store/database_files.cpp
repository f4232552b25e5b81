#include "store/database_files.h"

#include <fcntl.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/files.h"

namespace ptwop::store {

FileKind kind_of(std::string_view name) {
  if (name.ends_with(".sst")) return FileKind::table;
  if (name.ends_with(".log")) return FileKind::log;
  return name.starts_with("MANIFEST-") ? FileKind::manifest : FileKind::other;
}

bool is_older(std::string_view name, std::string_view other) {
  return std::pair(name.size(), name) < std::pair(other.size(), other);
}

std::vector<std::string> files_of(const std::string& folder, FileKind kind) {
  std::vector<std::string> names;
  std::error_code missing;
  for (const auto& entry : std::filesystem::directory_iterator(folder, missing))
    if (std::string name = entry.path().filename(); kind_of(name) == kind)
      names.push_back(std::move(name));
  std::ranges::sort(names, is_older);
  return names;
}

void drop_cached_pages(const std::string& path) {
  const files::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW));
  if (fd) ::posix_fadvise(fd.get(), 0, 0, POSIX_FADV_DONTNEED);
}

rocksdb::Status check_table(rocksdb::Env& env, const std::string& path) {
  drop_cached_pages(path);
  rocksdb::BlockBasedTableOptions blocks;
  blocks.no_block_cache = true;
  rocksdb::Options options;
  options.env = &env;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(blocks));
  rocksdb::SstFileReader reader(options);
  const rocksdb::Status opened = reader.Open(path);
  return opened.ok() ? reader.VerifyChecksum() : opened;
}

bool is_current_intact(rocksdb::Env& env, const std::string& folder) {
  std::string text;
  return rocksdb::ReadFileToString(&env, folder + "/CURRENT", &text).ok() &&
         std::ranges::any_of(files_of(folder, FileKind::manifest),
                             [&](const std::string& name) { return name + '\n' == text; });
}

bool is_damage(const rocksdb::Status& status) {
  if (status.IsCorruption() || status.IsPathNotFound()) return true;
  // RocksDB keeps only the text of errno. ext4 and XFS report failed checksums with the last two.
  return std::ranges::any_of(std::array{EIO, EBADMSG, EUCLEAN}, [&](int code) {
    return status.ToString().find(std::strerror(code)) != std::string::npos;
  });
}

}  // namespace ptwop::store
