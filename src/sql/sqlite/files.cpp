#include "sql/sqlite/files.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <cstring>

#include "sql/sqlite/page_cache.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/temp_file.h"

namespace ptwop::sql {
namespace {

struct File : sqlite3_file {
  Overlay* overlay;
  TempFile* temp;    ///< Null for the database file.
  PageCache* cache;  ///< Only for a read-only database file.
};

File& of(sqlite3_file* file) { return *static_cast<File*>(file); }

/// Returns SQLITE_OK, or records the failure in the overlay and returns `code`.
int report(sqlite3_file* file, const Result<void>& done, int code) {
  if (!done && !of(file).overlay->failed) of(file).overlay->failed = done.error();
  return done ? SQLITE_OK : code;
}

/// Reads from a file of `file_size` bytes. `block_at` returns the block that holds a byte.
int read_blocks(sqlite3_file* file, void* to, int size, sqlite3_int64 from, uint64_t file_size,
                const auto& block_at) {
  auto* out = static_cast<char*>(to);
  for (auto at = static_cast<uint64_t>(from), end = at + static_cast<uint64_t>(size); at < end;) {
    if (at >= file_size) {
      std::memset(out, 0, end - at);
      return SQLITE_IOERR_SHORT_READ;
    }
    const Result<Bytes> block = block_at(at);
    if (!block) return report(file, block.error(), SQLITE_IOERR_READ);
    const size_t bytes = block->copy(out, std::min(end, file_size) - at, at % kPageBytes);
    out += bytes;
    at += bytes;
  }
  return SQLITE_OK;
}

int read_pages(sqlite3_file* file, void* to, int size, sqlite3_int64 from) {
  const Overlay& overlay = *of(file).overlay;
  if (overlay.late && overlay.late())
    return report(file, sqlite_error(nullptr, SQLITE_INTERRUPT), SQLITE_IOERR_READ);
  const auto number_at = [](uint64_t at) { return static_cast<uint32_t>(at / kPageBytes + 1); };
  const auto start = static_cast<uint64_t>(from);
  PageCache* const cache = size == kPageBytes && start % kPageBytes == 0 ? of(file).cache : nullptr;
  if (const Bytes* const page = cache ? cache->find(number_at(start)) : nullptr) {
    page->copy(static_cast<char*>(to), kPageBytes);
    return SQLITE_OK;
  }
  return read_blocks(file, to, size, from, uint64_t{overlay.count()} * kPageBytes,
                     [&](uint64_t at) {
                       Result<Bytes> page = overlay.page(number_at(at));
                       if (cache && page) cache->note_read(number_at(at), *page);
                       return page;
                     });
}

int write_page(sqlite3_file* file, const void* from, int size, sqlite3_int64 at) {
  const uint64_t number = static_cast<uint64_t>(at) / kPageBytes + 1;
  if (size != kPageBytes || at % kPageBytes != 0 || number > UINT32_MAX)
    return report(file, fail(Code::corrupt, "The database's page size is not 4096 bytes."),
                  SQLITE_IOERR_WRITE);
  const BytesView page(static_cast<const char*>(from), kPageBytes);
  return report(file, of(file).overlay->write(static_cast<uint32_t>(number), page), SQLITE_FULL);
}

int truncate_pages(sqlite3_file* file, sqlite3_int64 size) {
  of(file).overlay->truncate(static_cast<uint32_t>((size + kPageBytes - 1) / kPageBytes));
  return SQLITE_OK;
}

int read_temp(sqlite3_file* file, void* to, int size, sqlite3_int64 from) {
  const TempFile& temp = *of(file).temp;
  return read_blocks(file, to, size, from, temp.size(),
                     [&](uint64_t at) { return temp.block_at(at); });
}

int truncate_temp(sqlite3_file* file, sqlite3_int64 size) {
  return report(file, of(file).temp->truncate(static_cast<uint64_t>(size)), SQLITE_IOERR_TRUNCATE);
}

int write_temp(sqlite3_file* file, const void* from, int size, sqlite3_int64 at) {
  const BytesView bytes(static_cast<const char*>(from), static_cast<size_t>(size));
  return report(file, of(file).temp->write(static_cast<uint64_t>(at), bytes), SQLITE_FULL);
}

int close_temp(sqlite3_file* file) {
  delete of(file).temp;
  return SQLITE_OK;
}

constexpr sqlite3_io_methods common() {
  sqlite3_io_methods methods{};
  methods.iVersion = 1;  // version 1 has no shared memory, which rules out WAL mode
  methods.xSync = [](sqlite3_file*, int) { return SQLITE_OK; };
  methods.xLock = methods.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
  methods.xCheckReservedLock = [](sqlite3_file*, int* out) { return *out = 0, SQLITE_OK; };
  methods.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
  methods.xSectorSize = [](sqlite3_file*) { return static_cast<int>(kPageBytes); };
  methods.xDeviceCharacteristics = [](sqlite3_file*) { return SQLITE_IOCAP_POWERSAFE_OVERWRITE; };
  return methods;
}

constexpr sqlite3_io_methods kOverlayMethods = [] {
  sqlite3_io_methods methods = common();
  methods.xClose = [](sqlite3_file*) { return SQLITE_OK; };
  methods.xRead = read_pages;
  methods.xWrite = write_page;
  methods.xTruncate = truncate_pages;
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    *size = static_cast<sqlite3_int64>(of(file).overlay->count()) * kPageBytes;
    return SQLITE_OK;
  };
  return methods;
}();

constexpr sqlite3_io_methods kTempMethods = [] {
  sqlite3_io_methods methods = common();
  methods.xClose = close_temp;
  methods.xRead = read_temp;
  methods.xWrite = write_temp;
  methods.xTruncate = truncate_temp;
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    *size = static_cast<sqlite3_int64>(of(file).temp->size());
    return SQLITE_OK;
  };
  return methods;
}();

int full_name(sqlite3_vfs*, const char* name, int size, char* out) {
  sqlite3_snprintf(size, out, "%s", name);
  return SQLITE_OK;
}

}  // namespace

/// Each connection has its own VFS, which links its files to its overlay. The VFS is registered
/// only during Files::open(), so a client cannot reach it by name.
struct Files::Vfs : sqlite3_vfs {
  explicit Vfs(Overlay& its)
      : sqlite3_vfs{}, overlay(its), name(fmt::format("{}", fmt::ptr(this))) {
    const sqlite3_vfs* const usual = sqlite3_vfs_find(nullptr);
    iVersion = 1;
    szOsFile = sizeof(File);
    mxPathname = 64;
    zName = name.c_str();
    xOpen = open;
    xDelete = [](sqlite3_vfs*, const char*, int) { return SQLITE_OK; };
    xAccess = [](sqlite3_vfs*, const char*, int, int* out) { return *out = 0, SQLITE_OK; };
    xFullPathname = full_name;
    xDlOpen = [](sqlite3_vfs*, const char*) -> void* { return nullptr; };
    xDlError = [](sqlite3_vfs*, int size, char* out) { sqlite3_snprintf(size, out, ""); };
    xDlClose = [](sqlite3_vfs*, void*) {};
    xRandomness = usual->xRandomness;
    xSleep = usual->xSleep;
    xCurrentTime = usual->xCurrentTime;
    xGetLastError = [](sqlite3_vfs*, int, char*) { return 0; };
  }

  static int open(sqlite3_vfs* vfs, const char*, sqlite3_file* file, int flags, int* out_flags) {
    constexpr int kTempFlags = SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_SUBJOURNAL |
                               SQLITE_OPEN_TEMP_DB | SQLITE_OPEN_TRANSIENT_DB |
                               SQLITE_OPEN_TEMP_JOURNAL;
    Vfs& its = *static_cast<Vfs*>(vfs);
    const bool main = flags & SQLITE_OPEN_MAIN_DB && its.opening;
    file->pMethods = nullptr;
    if (!main && !(flags & kTempFlags)) return SQLITE_CANTOPEN;
    of(file).overlay = &its.overlay;
    of(file).cache = main && flags & SQLITE_OPEN_READONLY ? &its.cache : nullptr;
    std::atomic<size_t>* const shared = its.overlay.capacity.shared_temp;
    of(file).temp =
        main ? nullptr : new TempFile(its.overlay.capacity, shared ? *shared : its.used);
    file->pMethods = main ? &kOverlayMethods : &kTempMethods;
    if (out_flags) *out_flags = flags;
    return SQLITE_OK;
  }

  Overlay& overlay;
  const std::string name;
  std::atomic<size_t> used = 0;
  PageCache cache;
  bool opening = false;
};

Files::Files(Overlay& overlay) {
  sqlite3_initialize();
  vfs_ = std::make_unique<Vfs>(overlay);
}

Files::~Files() = default;

Handle Files::open(bool writes) {
  return open("pages", writes ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY);
}

Handle Files::open_in_memory() { return open(":memory:", SQLITE_OPEN_READWRITE); }

void Files::clear_cache() { vfs_->cache.clear(); }

Handle Files::open(const char* name, int flags) {
  if (sqlite3_vfs_register(vfs_.get(), 0) != SQLITE_OK) return {};
  vfs_->opening = true;
  Handle handle;
  const int code = open_database(handle, name, flags, vfs_->zName);
  vfs_->opening = false;
  sqlite3_vfs_unregister(vfs_.get());
  return code == SQLITE_OK ? std::move(handle) : Handle();
}

}  // namespace ptwop::sql
