#include "sql/sqlite/plain.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <tuple>

#include "base/answers.h"
#include "base/files.h"
#include "sql/sqlite/handle.h"
#include "sql/sqlite/newer_definition.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/watchdog.h"

namespace ptwop::sql {
namespace {

constexpr int kBusyMs = 5'000;
constexpr int kPagesAtOnce = 1000;
/// Generates queries that find a row above the size limit, one for every 100 columns of a table.
constexpr const char* kLargeRowQueries =
    "select t.name, 'select 1 from \"' || replace(t.name, '\"', '\"\"') || '\" where ' ||"
    " group_concat('coalesce(length(\"' || replace(c.name, '\"', '\"\"') || '\"), 0)', '+') ||"
    " ' > ' || ?1 || ' limit 1'"
    " from sqlite_schema t, pragma_table_info(t.name) c where t.type = 'table' and t.rootpage > 0"
    " group by t.name, c.cid / 100";

/// The exclusive locking mode keeps other programs from changing the file while it is read.
constexpr const char* kPlainSettings =
    "PRAGMA cell_size_check=ON;"
    "PRAGMA mmap_size=0;"
    "PRAGMA synchronous=OFF;"
    "PRAGMA cache_size=-8000;"
    "PRAGMA temp_store=MEMORY;"
    "PRAGMA locking_mode=EXCLUSIVE";

uint64_t size_of(const std::string& path) {
  struct stat its {};
  return ::stat(path.c_str(), &its) == 0 ? static_cast<uint64_t>(its.st_size) : 0;
}

/// Changes when the file is written or replaced.
auto version_of(const std::string& path) {
  struct stat its {};
  ::stat(path.c_str(), &its);
  return std::tuple(its.st_ino, its.st_size, its.st_mtim.tv_sec, its.st_mtim.tv_nsec);
}

struct PlainHeader {
  bool wal = false;
  uint64_t file_bytes = 0;
  /// The size of the complete file. SQLite itself reads a missing part of the last page as zeros.
  uint64_t expected_bytes = 0;
  uint32_t writer = 0;  ///< See writer_version().
};

/// Fails if the file is not a SQLite database.
Result<PlainHeader> read_plain_header(const std::string& path) {
  PTWOP_TRY(auto file, files::Input::open(path));
  Bytes header(100, '\0');
  PTWOP_TRY(const size_t size, file.read(header.data(), header.size()));
  using namespace std::literals;
  if (size < header.size() || !header.starts_with("SQLite format 3\0"sv))
    return fail(Code::corrupt, "{} is not a SQLite database. Nothing was changed.", path);
  const auto field = [&](size_t at) -> uint64_t { return read_be32(header.substr(at, 4)); };
  const uint64_t page_size = field(16) >> 16, page_bytes = page_size <= 1 ? 65536 : page_size;
  // The page count is valid only if it was written together with the change counter.
  const bool counted = field(28) > 0 && field(24) == field(92);
  const uint64_t pages = counted ? field(28) : (file.size() + page_bytes - 1) / page_bytes;
  return PlainHeader{header[18] == 2 || header[19] == 2, file.size(), pages * page_bytes,
                     writer_version(header)};
}

/// Returns `path` as a percent-encoded SQLite URI.
std::string uri_of(const std::string& path, bool immutable) {
  std::string out = "file:";
  for (const char c : path) {
    const bool plain = c == '/' || c == '.' || c == '-' || c == '_' || (c >= '0' && c <= '9') ||
                       (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    out += plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out + (immutable ? "?immutable=1" : "");
}

class FileCopier {
 public:
  FileCopier(const std::string& from, const std::string& to,
             const std::function<bool(uint64_t)>& on_progress)
      : from_(from), to_(to), raw_copy_(to + "-taken"), on_progress_(on_progress) {}

  Result<void> run() {
    PTWOP_TRY(const PlainHeader header, read_plain_header(from_));
    PTWOP_CHECK(copy_raw(header));
    if (const int code = open_database(handle_, raw_copy_.c_str(), SQLITE_OPEN_READWRITE))
      return import_error(code);
    sqlite3* const made = handle_.get();
    PTWOP_CHECK(apply_limits(made));
    sqlite3_db_config(made, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
    sqlite3_db_config(made, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
    sqlite3_progress_handler(
        made, kProgressInterval,
        [](void* self) {
          return static_cast<int>(!static_cast<FileCopier*>(self)->report_progress());
        },
        this);
    Watch watch(made, [] { return false; });  // an import has no deadline, but ends at shutdown
    const Result<void> done = rebuild();
    return watch.finish() ? done : ending();
  }

 private:
  /// Checks `raw_copy_`, and copies it to `to_`.
  Result<void> rebuild() {
    sqlite3* const made = handle_.get();
    PTWOP_CHECK(execute(kPlainSettings));
    PTWOP_CHECK(check());
    PTWOP_CHECK(check_rows());
    // VACUUM INTO rebuilds every page, so no page of the untrusted file is imported as it is.
    sqlite3_limit(made, SQLITE_LIMIT_ATTACHED, 1);
    PTWOP_CHECK(execute("PRAGMA page_size=4096; PRAGMA auto_vacuum=INCREMENTAL"));
    sqlite3_stmt* vacuum = nullptr;
    const int prepared = sqlite3_prepare_v2(made, "VACUUM INTO ?", -1, &vacuum, nullptr);
    const Statement statement(vacuum);
    if (prepared != SQLITE_OK) return import_error(prepared);
    sqlite3_bind_text(vacuum, 1, to_.c_str(), -1, SQLITE_STATIC);
    if (const int done = sqlite3_step(vacuum); done != SQLITE_DONE) return import_error(done);
    ::unlink(raw_copy_.c_str());  // frees disk space for the imported pages
    return {};
  }

  /// Reading a WAL creates files next to it, which the database's owner might be unable to open.
  Result<void> check_no_wal() const {
    std::error_code ignored;  // SQLite keeps the WAL next to the target of a symbolic link
    if (size_of(std::filesystem::canonical(from_, ignored).string() + "-wal") == 0) return {};
    return fail(Code::invalid_params,
                "{} is in use or was not closed, so part of its data is in its WAL. Make a copy "
                "with `sqlite3 FILE \"vacuum into 'COPY'\"` and import that.",
                from_);
  }

  /// Closes a descriptor of the file, which releases this process's locks on it.
  Result<void> check_complete() const {
    PTWOP_TRY(const PlainHeader header, read_plain_header(from_));
    if (header.file_bytes >= header.expected_bytes) return {};
    return fail(Code::corrupt,
                "{} is damaged: it ends after {} of its {} bytes. Nothing was changed. Copy the "
                "file again.",
                from_, header.file_bytes, header.expected_bytes);
  }

  bool report_progress() {
    return !aborted_ && !(aborted_ = !on_progress_(size_of(raw_copy_) / 2 + size_of(to_) / 2));
  }

  /// Copies the pages unchanged to `raw_copy_`. The source is opened read-only, and in that mode
  /// SQLite ignores CHECK constraints and cannot vacuum some databases with generated columns. So
  /// the checks run on this writable copy.
  Result<void> copy_raw(const PlainHeader& header) {
    const bool wal = header.wal;
    auto version = version_of(from_);
    if (wal) PTWOP_CHECK(check_no_wal());
    Handle from, to;
    int code =
        open_database(from, uri_of(from_, wal).c_str(), SQLITE_OPEN_READONLY | SQLITE_OPEN_URI);
    if (code == SQLITE_OK)
      code = open_database(to, raw_copy_.c_str(), SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE);
    if (code != SQLITE_OK) return import_error(code);
    sqlite3 *const source = from.get(), *const target = to.get();
    sqlite3_busy_timeout(source, kBusyMs);
    for (const auto& [one, sql] : {std::pair{target, kPlainSettings},
                                   {source, kPlainSettings},
                                   {source, "PRAGMA schema_version"}}) {  // takes the lock
      code = run_script(one, sql);
      if ((code & 0xff) == SQLITE_CORRUPT) {
        const Error error = explain_schema_error(sqlite_error(one, code), header.writer);
        PTWOP_CHECK(check_complete());
        return with_file_name(error);
      }
      if (code != SQLITE_OK) return import_error(code);
    }
    if (!wal) version = version_of(from_);  // a writer may have committed before the lock
    sqlite3_backup* const backup = sqlite3_backup_init(target, "main", source, "main");
    if (!backup) return import_error(sqlite3_errcode(target));
    while ((code = sqlite3_backup_step(backup, kPagesAtOnce)) == SQLITE_OK && report_progress()) {
    }
    sqlite3_backup_finish(backup);
    const Result<void> complete = check_complete();
    // The lock does not stop `cp` or a download, and a database in WAL mode is read without one.
    if (version_of(from_) != version)
      return fail(Code::invalid_params,
                  "{} was written while it was read. Nothing was changed. Import it again when no "
                  "program is writing it.",
                  from_);
    if (!complete) return complete.error();
    return code == SQLITE_DONE ? Result<void>() : import_error(code);
  }

  Result<void> execute(const char* sql) {
    const int code = run_script(handle_.get(), sql);
    return code == SQLITE_OK ? Result<void>() : import_error(code);
  }

  Result<void> check() {
    const auto statement = prepare(handle_.get(), "PRAGMA integrity_check(1)");
    if (!statement) return with_file_name(statement.error());
    const int code = sqlite3_step(statement->get());
    if (code != SQLITE_ROW) return import_error(code);
    const std::string found = text_at(statement->get(), 0);
    if (found == "ok") return {};
    if (found.starts_with("CHECK constraint failed") || found.starts_with("NULL value in"))
      return fail(Code::corrupt,
                  "{} has a row that violates a constraint, and nothing was changed. SQLite's "
                  "integrity_check says: {}. Correct the row, and import the file again. In a "
                  "tables channel, ptwop_conflicts lists such rows.",
                  from_, found.substr(0, 300));
    return fail(Code::corrupt,
                "{} is damaged, and nothing was changed. SQLite's integrity_check says: {}", from_,
                found.substr(0, 300));
  }

  Result<void> check_rows() {
    PTWOP_TRY(const Statement tables, prepare(handle_.get(), kLargeRowQueries));
    sqlite3_bind_int(tables.get(), 1, kTextBytesMax);
    int code = SQLITE_ROW;
    while ((code = sqlite3_step(tables.get())) == SQLITE_ROW) {
      const auto rows = prepare(handle_.get(), text_at(tables.get(), 1));
      if (!rows) return with_file_name(rows.error());
      const int found = sqlite3_step(rows->get());
      if (found == SQLITE_ROW || (found & 0xff) == SQLITE_TOOBIG)
        return fail(Code::too_large,
                    "{} was not imported: its table {} has a row above the limit of 1 MiB.", from_,
                    text_at(tables.get(), 0).substr(0, 100));
      if (found != SQLITE_DONE) return import_error(found);
    }
    return code == SQLITE_DONE ? Result<void>() : import_error(code);
  }

  /// Converts a SQLite result code into an error about the imported file.
  Error import_error(int code) {
    if (aborted_) return ending();
    if ((code & 0xff) == SQLITE_FULL)
      return fail(Code::disk_full,
                  "The data folder has no space for two copies of the file. Nothing was changed.");
    if ((code & 0xff) == SQLITE_BUSY)
      return fail(Code::invalid_params,
                  "Another program is writing {}. Nothing was changed. Close that program first.",
                  from_);
    if ((code & 0xff) == SQLITE_READONLY)
      return fail(Code::invalid_params,
                  "{} has an unfinished transaction. Open it once with sqlite3 to roll that back, "
                  "then import it.",
                  from_);
    return with_file_name(sqlite_error(handle_.get(), code));
  }
  Error with_file_name(Error error) const {
    error.message = fmt::format("{} was not imported. {}", from_, error.message);
    return error;
  }

  const std::string &from_, &to_;
  const std::string raw_copy_;
  const std::function<bool(uint64_t)>& on_progress_;
  bool aborted_ = false;
  Handle handle_;
};

class PlainPages final : public Pages {
 public:
  PlainPages(files::Fd file, std::string path, uint32_t count)
      : file_(std::move(file)), path_(std::move(path)), count_(count) {}
  uint32_t count() const override { return count_; }
  Result<Bytes> page(uint32_t number) const override {
    Bytes out(kPageBytes, '\0');
    const auto at = static_cast<off_t>((uint64_t{number} - 1) * kPageBytes);
    if (::pread(file_.get(), out.data(), out.size(), at) != static_cast<ssize_t>(out.size()))
      return files::system_error("read", path_);
    return out;
  }

 private:
  const files::Fd file_;
  const std::string path_;
  const uint32_t count_;
};

}  // namespace

Result<void> copy_plain(const std::string& from, const std::string& to,
                        const std::function<bool(uint64_t)>& on_progress) {
  return FileCopier(from, to, on_progress).run();
}

Result<std::shared_ptr<const Pages>> plain_pages(const std::string& path) {
  files::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file) return files::system_error("read", path);
  const uint64_t count = size_of(path) / kPageBytes;
  if (count > UINT32_MAX) return fail(Code::too_large, path + " has too many pages.");
  return {std::make_shared<PlainPages>(std::move(file), path, static_cast<uint32_t>(count))};
}

}  // namespace ptwop::sql
