#include "sql/sqlite/files.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <cstring>

#include "sql/sqlite/statement.h"

namespace ptwop::sql {
namespace {

int record_failure(Overlay& overlay, const Error& error, int code) {
  if (!overlay.failed) overlay.failed = error;
  return code;
}

/// A journal or temporary file. Unwritten parts read as zeros.
struct TempFile {
  Blocks blocks;
  uint64_t size = 0;
};

struct File : sqlite3_file {
  Overlay* overlay;
  std::atomic<size_t>* used;  ///< The temporary blocks that count against its Capacity.
  TempFile* temp;             ///< Null for the database file.
};

File& of(sqlite3_file* file) { return *static_cast<File*>(file); }

/// Splits a byte range at multiples of `chunk`, and calls `part(chunk number, offset in the chunk,
/// offset in the range, size)` for each piece. Stops at the first error.
template <class Part>
int in_parts(size_t chunk, sqlite3_int64 from, int size, const Part& part) {
  const auto start = static_cast<uint64_t>(from);
  for (size_t done = 0; done < static_cast<size_t>(size);) {
    const size_t offset = (start + done) % chunk,
                 bytes = std::min(static_cast<size_t>(size) - done, chunk - offset);
    if (const int code = part((start + done) / chunk, offset, done, bytes)) return code;
    done += bytes;
  }
  return SQLITE_OK;
}

int read_pages(sqlite3_file* file, void* to, int size, sqlite3_int64 from) {
  Overlay& overlay = *of(file).overlay;
  if (overlay.late && overlay.late())
    return record_failure(overlay, sqlite_error(nullptr, SQLITE_INTERRUPT), SQLITE_IOERR_READ);
  auto* const out = static_cast<char*>(to);
  return in_parts(kPageBytes, from, size,
                  [&](uint64_t before, size_t offset, size_t done, size_t bytes) -> int {
                    if (before >= overlay.count()) {
                      std::memset(out + done, 0, static_cast<size_t>(size) - done);
                      return SQLITE_IOERR_SHORT_READ;
                    }
                    const auto page = overlay.page(static_cast<uint32_t>(before + 1));
                    if (!page) return record_failure(overlay, page.error(), SQLITE_IOERR_READ);
                    std::memcpy(out + done, page->data() + offset, bytes);
                    return SQLITE_OK;
                  });
}

int write_page(sqlite3_file* file, const void* from, int size, sqlite3_int64 at) {
  Overlay& overlay = *of(file).overlay;
  const uint64_t number = static_cast<uint64_t>(at) / kPageBytes + 1;
  if (size != kPageBytes || at % kPageBytes != 0 || number > UINT32_MAX)
    return record_failure(overlay,
                          fail(Code::corrupt, "The database's page size is not 4096 bytes."),
                          SQLITE_IOERR_WRITE);
  const auto written =
      overlay.write(static_cast<uint32_t>(number), {static_cast<const char*>(from), kPageBytes});
  return written ? SQLITE_OK : record_failure(overlay, written.error(), SQLITE_FULL);
}

int truncate_pages(sqlite3_file* file, sqlite3_int64 size) {
  of(file).overlay->truncate(static_cast<uint32_t>((size + kPageBytes - 1) / kPageBytes));
  return SQLITE_OK;
}

int read_temp(sqlite3_file* file, void* to, int size, sqlite3_int64 from) {
  const TempFile& temp = *of(file).temp;
  auto* const out = static_cast<char*>(to);
  const int code =
      in_parts(kPageBytes, from, size,
               [&](uint64_t number, size_t offset, size_t done, size_t bytes) -> int {
                 const auto block = temp.blocks.read(static_cast<uint32_t>(number));
                 if (!block)
                   return record_failure(*of(file).overlay, block.error(), SQLITE_IOERR_READ);
                 std::memcpy(out + done, block->data() + offset, bytes);
                 return SQLITE_OK;
               });
  const bool whole = static_cast<uint64_t>(from + size) <= temp.size;
  return code != SQLITE_OK || whole ? code : SQLITE_IOERR_SHORT_READ;
}

int truncate_temp(sqlite3_file* file, sqlite3_int64 size) {
  TempFile& temp = *of(file).temp;
  temp.size = std::min(temp.size, static_cast<uint64_t>(size));
  const size_t before = temp.blocks.size(), end = temp.size % kPageBytes;
  temp.blocks.truncate((temp.size + kPageBytes - 1) / kPageBytes);
  *of(file).used -= before - temp.blocks.size();
  const auto last = static_cast<uint32_t>(temp.size / kPageBytes);
  if (!temp.blocks.contains(last)) return SQLITE_OK;
  const auto cleared = temp.blocks.write(last, end, Bytes(kPageBytes - end, '\0'), {});
  return cleared ? SQLITE_OK
                 : record_failure(*of(file).overlay, cleared.error(), SQLITE_IOERR_TRUNCATE);
}

int write_temp(sqlite3_file* file, const void* from, int size, sqlite3_int64 at) {
  File& its = of(file);
  TempFile& temp = *its.temp;
  const Capacity& capacity = its.overlay->capacity;
  const auto* const in = static_cast<const char*>(from);
  const int code = in_parts(
      kPageBytes, at, size, [&](uint64_t number, size_t offset, size_t done, size_t bytes) -> int {
        if (number >= capacity.temp_pages || *its.used >= capacity.temp_pages)
          return record_failure(*its.overlay, capacity.no_temp_space(), SQLITE_FULL);
        const size_t before = temp.blocks.size();
        const auto written = temp.blocks.write(static_cast<uint32_t>(number), offset,
                                               {in + done, bytes}, capacity.overflow_at(*its.used));
        *its.used += temp.blocks.size() - before;
        return written ? SQLITE_OK : record_failure(*its.overlay, written.error(), SQLITE_FULL);
      });
  if (code == SQLITE_OK) temp.size = std::max(temp.size, static_cast<uint64_t>(at + size));
  return code;
}

int close_temp(sqlite3_file* file) {
  truncate_temp(file, 0);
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
    *size = static_cast<sqlite3_int64>(of(file).temp->size);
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
    std::atomic<size_t>* const shared = its.overlay.capacity.shared_temp;
    of(file).used = shared ? shared : &its.used;
    of(file).temp = main ? nullptr : new TempFile;
    file->pMethods = main ? &kOverlayMethods : &kTempMethods;
    if (out_flags) *out_flags = flags;
    return SQLITE_OK;
  }

  Overlay& overlay;
  const std::string name;
  std::atomic<size_t> used = 0;
  bool opening = false;
};

Files::Files(Overlay& overlay) {
  sqlite3_initialize();
  vfs_ = std::make_unique<Vfs>(overlay);
}

Files::~Files() = default;

Handle Files::open(bool writes) {
  if (sqlite3_vfs_register(vfs_.get(), 0) != SQLITE_OK) return {};
  vfs_->opening = true;
  Handle handle;
  const int code = open_database(
      handle, "pages", writes ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY, vfs_->zName);
  vfs_->opening = false;
  sqlite3_vfs_unregister(vfs_.get());
  return code == SQLITE_OK ? std::move(handle) : Handle();
}

}  // namespace ptwop::sql
