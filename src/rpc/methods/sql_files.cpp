// sql.export and sql.import: copy a partition to or from an ordinary SQLite file. Both run on the
// `ptwop-files` thread.
#include <fmt/format.h>
#include <sys/stat.h>

#include <filesystem>

#include "base/files.h"
#include "base/json_lazy.h"
#include "base/json_text.h"
#include "base/json_value.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/export_target.h"
#include "rpc/methods/sql.h"
#include "rpc/methods/tables.h"
#include "rpc/methods/work.h"
#include "sql/common/migrations.h"
#include "sql/databases/databases.h"
#include "sql/sqlite/connection.h"
#include "sql/sqlite/export_mark.h"
#include "sql/sqlite/hidden_rows.h"
#include "sql/sqlite/overlay.h"
#include "sql/sqlite/plain.h"
#include "sql/tables/conflicts/conflicts_table.h"
#include "types/sql.h"

namespace ptwop::rpc {
namespace {

using engine::Engine;

constexpr size_t kFlushBytes = 256 << 10;
/// How long to wait for a quorum: for the initial read barrier, and for each step of an import.
constexpr uint64_t kBeginMs = 10'000, kStepMs = 60'000;
/// The number of proposals in flight during an import.
constexpr size_t kOpsInFlight = 4;

engine::GroupRef group_of(const Database& database) {
  return sqldb::group_of(database.channel, database.partition);
}

/// Blocks until every acknowledged write to the partition is applied locally. Returns the position
/// token.
Result<std::string> catch_up(const Backend& backend, const Database& database) {
  return ask_engine<std::string>(backend, &Engine::read_barrier, group_of(database), kBeginMs);
}

/// Returns the position of the local copy. Needs no quorum.
Result<std::string> local_position(const Backend& backend, const Database& database) {
  return ask_engine<std::string>(backend, &Engine::applied, group_of(database));
}

// --- export --------------------------------------------------------------------------------------

/// Fails if a non-empty journal or WAL exists for `path`. SQLite would apply it to the exported
/// file.
Result<void> check_no_journal(const std::string& path) {
  for (const char* const end : {"-journal", "-wal"})
    if (struct stat its{}; ::stat((path + end).c_str(), &its) == 0 && its.st_size > 0)
      return fail(
          Code::invalid_params,
          "{}{} belongs to a database that is in use or was not closed. Export to another file.",
          path, end);
  return {};
}

struct Exported {
  std::shared_ptr<const sql::Pages> pages;
  uint64_t schema = 0;
  std::string at;
};

struct ExportOptions {
  std::string to;
  bool stale = false, force = false;
  std::optional<int64_t> aside;
  bool omit_hidden = false, overwrite = false;
};

bool is_database_export(files::Input& file) {
  Bytes header(sql::kFileHeaderBytes, '\0');
  const auto size = file.read(header.data(), header.size());
  return size && sql::has_export_mark(BytesView(header).substr(0, *size));
}

Result<void> check_no_hidden_rows(const Backend& backend, const engine::ChannelView& channel,
                                  const sqldb::SharedView& view) {
  constexpr size_t kResultBytesMax = 1 << 20;
  if (view->count() == 0) return {};
  const sql::Bounds bounds{1, kResultBytesMax, UINT64_MAX, backend.ending};
  sql::Connection connection(*backend.clock, false);
  connection.set_setup([&connection](sqlite3* handle) {
    tables::add_conflicts_table(handle, connection);
    return Result<void>();
  });
  PTWOP_CHECK(connection.begin(view, false));
  std::string text;
  PTWOP_CHECK(connection.run_query(sql::kHiddenRowsSql, nullptr, bounds, text));
  PTWOP_TRY(const json::Value result, json::parse(text));
  const auto& rows = json::member(result, "rows").items;
  if (rows.empty()) return {};
  return fail(Code::would_lose_data, sql::hidden_rows_refusal(channel.name, rows[0].items[0].text,
                                                              "Nothing was exported."));
}

Result<Exported> read_derived(Backend& backend, const engine::ChannelRef& channel,
                              const ExportOptions& options) {
  auto view = backend.databases->current_view(channel, UINT64_MAX, backend.ending);
  if (!view && view.error().code == Code::disk_full && options.stale)
    if (auto stored = backend.databases->stored_view(channel)) view = std::move(stored);
  if (!view) return view.error();
  if (!options.omit_hidden) PTWOP_CHECK(check_no_hidden_rows(backend, *channel, *view));
  return Exported{*view, 0, (*view)->head().at};
}

/// Reads a database that was kept when a forced new group replaced it.
Result<Exported> read_kept(Backend& backend, const engine::ChannelRef& channel, int64_t number) {
  const auto store = backend.store->as_now();
  PTWOP_TRY(const auto kept, engine::kept_databases(*store, channel->number));
  const auto found =
      std::ranges::find_if(kept, [&](const auto& one) { return one.first == number; });
  if (found == kept.end())
    return fail(Code::not_found,
                "No database is kept under that number. ptwopctl doctor lists them.");
  const auto pages = std::make_shared<sqldb::StoredPages>(store, channel->number, found->second);
  PTWOP_CHECK(pages->open(found->first));
  PTWOP_TRY(std::string at, local_position(backend, {channel, "main"}));
  return Exported{pages, pages->head().schema, std::move(at)};
}

Result<Exported> read_database(Backend& backend, const Database& database,
                               const ExportOptions& options) {
  if (options.aside) return read_kept(backend, database.channel, *options.aside);
  if (database.channel->is_derived()) return read_derived(backend, database.channel, options);
  PTWOP_TRY(std::string at, (options.stale ? local_position : catch_up)(backend, database));
  PTWOP_TRY(const auto pages, sqldb::stored_pages(backend.store->as_now(), database.channel->number,
                                                  database.partition));
  return Exported{pages, pages->head().schema, std::move(at)};
}

Result<void> check_may_overwrite(const Backend& backend, const Database& database,
                                 const ExportOptions& options) {
  PTWOP_TRY(const auto corrupt,
            engine::corrupt_databases(*backend.store, database.channel->number));
  std::error_code ignored;
  if (options.aside || !corrupt.contains(database.partition) ||
      !std::filesystem::exists(options.to, ignored))
    return {};
  return refuse_loss(
      Loss{fmt::format("This database is corrupt, and {} may be an intact export of it.",
                       options.to),
           "Export to another file."},
      options.force);
}

Result<std::string> export_database(Backend& backend, const Database& database,
                                    const ExportOptions& options) {
  const std::string& to = options.to;
  PTWOP_CHECK(check_outside(backend, to));
  PTWOP_CHECK(check_no_journal(to));
  PTWOP_CHECK(check_may_overwrite(backend, database, options));
  PTWOP_CHECK(check_export_target(to, options.overwrite, is_database_export));
  Shown shown(backend, "sql.export");
  PTWOP_TRY(const Exported current, read_database(backend, database, options));
  const uint32_t count = current.pages->count();
  if (count == 0)
    return fail(
        Code::not_found,
        "The partition \"{}\" has never been written. sql.partitions lists the existing ones.",
        database.partition);
  auto file = files::NewFile::make(to, ".ptwop-part");
  if (!file) return path_error(file.error());
  Bytes buffer;
  for (uint32_t number = 1; number <= count; ++number) {
    PTWOP_TRY(Bytes page, current.pages->page(number));
    if (number == 1) sql::mark_as_export(page);
    buffer += page;
    if (buffer.size() < kFlushBytes && number < count) continue;
    if (backend.ending()) return ending();
    PTWOP_CHECK(file->write(buffer));
    buffer.clear();
    shown.tell(file->written(), uint64_t{count} * types::kSqlPageBytes);
  }
  PTWOP_CHECK(check_export_target(to, options.overwrite, is_database_export));
  if (const auto finished = file->finish(); !finished) return path_error(finished.error());
  return json::object_text("bytes", file->written(), "schema", current.schema, "at", current.at);
}

// --- import --------------------------------------------------------------------------------------

/// A temporary folder, which the destructor removes.
class TempFolder {
 public:
  explicit TempFolder(const Backend& backend) : path_(backend.data + '/' + sqldb::kImportFolder) {}
  ~TempFolder() { remove(); }
  TempFolder(const TempFolder&) = delete;
  TempFolder& operator=(const TempFolder&) = delete;
  const std::string& path() const { return path_; }
  Result<void> make() {
    remove();
    return ::mkdir(path_.c_str(), 0700) == 0 ? Result<void>() : files::system_error("make", path_);
  }

 private:
  void remove() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  const std::string path_;
};

/// Checks the file `from` of `bytes` bytes, and copies it into `temp`. That is half of an import.
Result<std::shared_ptr<const sql::Pages>> checked_copy(const Backend& backend,
                                                       const std::string& from, uint64_t bytes,
                                                       TempFolder& temp, Shown& shown) {
  PTWOP_CHECK(temp.make());
  const std::string copy = temp.path() + "/copy";
  PTWOP_CHECK(sql::copy_plain(from, copy, [&](uint64_t copied) {
    shown.tell(std::min(copied, bytes) / 2, bytes);
    return !backend.ending();
  }));
  return sql::plain_pages(copy);
}

Result<std::string> import_into_tables(Backend& backend, const engine::ChannelRef& channel,
                                       const std::string& from, ImportOptions options) {
  const auto file = files::Input::open(from);
  if (!file) return path_error(file.error());
  const uint64_t bytes = file->size();
  Shown shown(backend, "sql.import");
  TempFolder temp(backend);
  PTWOP_TRY(const auto pages, checked_copy(backend, from, bytes, temp, shown));
  return import_rows(backend, channel, pages, options, [&](uint64_t rows, uint64_t all) {
    shown.tell(bytes / 2 + bytes / 2 * rows / all, bytes);
  });
}

/// Imports a file atomically. A series of transactions writes the pages to a hidden staging
/// partition, and a last one gives it the target's name. An abandoned staging partition is removed
/// automatically.
class DatabaseImport {
 public:
  DatabaseImport(Backend& backend, Database database, std::string from, uint64_t schema,
                 bool replace)
      : backend_(backend),
        database_(std::move(database)),
        from_(std::move(from)),
        schema_(schema),
        replace_(replace),
        staging_(std::string(types::kSqlStaging) + hex(new_id())) {}

  Result<std::string> run() {
    if (const auto file = files::Input::open(from_))
      all_bytes_ = file->size();
    else
      return path_error(file.error());
    Shown shown(backend_, "sql.import");
    PTWOP_CHECK(check_target());
    TempFolder temp(backend_);
    PTWOP_TRY(const auto pages, checked_copy(backend_, from_, all_bytes_, temp, shown));
    PTWOP_CHECK(has_tables(pages));  // checks that the schema loads under our restrictions
    PTWOP_CHECK(send(*pages, shown));
    return commit(*pages);
  }

 private:
  Bytes new_id() const { return backend_.databases->new_id(); }

  Result<bool> has_tables(const std::shared_ptr<const sql::Pages>& pages) const {
    if (pages->count() == 0) return false;
    std::string out;
    PTWOP_CHECK(sql::run_query(pages, "select 1 from sqlite_schema limit 1", nullptr,
                               {1, 1000, backend_.clock->mono_ms() + kStepMs, backend_.ending},
                               *backend_.clock, out));
    return json::count(json::outline(json::member_text(out, "rows"))) > 0;
  }

  /// Checks, before the file is read, that the target has no tables (unless it is to be
  /// replaced) and that this daemon may write it.
  Result<void> check_target() {
    PTWOP_TRY(const auto pages, read_target());
    PTWOP_TRY(const auto migrations,
              sqldb::read_migrations(pages->store(), database_.channel->number, *backend_.clock));
    if (schema_ > (migrations.empty() ? 0 : migrations.rbegin()->first))
      return fail(Code::invalid_params,
                  "The channel's schema has no version {} yet. Add it with sql.migrate.", schema_);
    const types::SqlHead& head = last_ = pages->head();
    PTWOP_CHECK(check_replaceable(pages));
    types::SqlWrite nothing{
        .partition = database_.partition, .base = head.id, .schema = head.schema};
    nothing.id = new_id();
    nothing.count = head.count;
    nothing.rows.emplace();
    PTWOP_CHECK(step({types::sql_pages_op(nothing)}));  // commit() handles a conflict
    return {};
  }

  Result<std::shared_ptr<const sqldb::StoredPages>> read_target() const {
    PTWOP_CHECK(catch_up(backend_, database_));
    return sqldb::stored_pages(backend_.store->as_now(), database_.channel->number,
                               database_.partition);
  }

  /// Fails if the target has tables or, with `replace`, if a client has written it since `last_`.
  Result<void> check_replaceable(const std::shared_ptr<const sqldb::StoredPages>& target) const {
    if (replace_) {
      if (sqldb::same_content(target->head().id, last_.id)) return {};
      return fail(Code::other_version,
                  "The partition was written during the import, so nothing was changed. Stop its "
                  "writers, and check that the file does not lack their writes before you retry.");
    }
    PTWOP_TRY(const bool full, has_tables(target));
    if (!full) return {};
    return fail(Code::exists,
                "The partition \"{}\" already has tables, so nothing was changed. Import into "
                "another partition, or pass replace=true.",
                database_.partition);
  }

  /// Proposes `ops` and waits for their outcomes. Returns false if the state machine rejects one.
  Result<bool> propose(std::vector<Bytes> ops) {
    const auto answers = std::make_shared<Answers<engine::ProposalResult>>(ops.size());
    backend_.submit([answers, ops = std::move(ops), of = group_of(database_)](Engine& engine) {
      for (size_t i = 0; i < ops.size(); ++i)
        engine.propose(of, &types::sql_type(), ops[i], kStepMs,
                       [answers, i](Result<engine::ProposalResult> done) {
                         answers->bring(i, std::move(done));
                       });
    });
    PTWOP_TRY(const auto all, answers->wait(backend_.ending));
    for (const auto& one : all) {
      if (!*one) return one->error();
      if (!(*one)->outcome.held) return false;
      at_ = (*one)->at;
    }
    return true;
  }

  static Error too_slow() {
    return fail(Code::timed_out,
                "The Raft group did not commit the import in time, so nothing was imported. Run "
                "the import again.");
  }

  /// Proposes a step before the final commit. Such a step has no visible effect, so an unknown
  /// outcome is reported as a plain timeout.
  Result<bool> step(std::vector<Bytes> ops) {
    auto done = propose(std::move(ops));
    return !done && done.error().code == Code::outcome_unknown ? too_slow() : done;
  }

  Result<void> send(const sql::Pages& pages, Shown& shown) {
    const Bytes zeros(types::kSqlPageBytes, '\0');
    std::vector<Bytes> ops;
    std::vector<sql::Range> ranges;
    size_t bytes = 0;
    for (uint32_t number = 1; number <= pages.count(); ++number) {
      PTWOP_TRY(Bytes page, pages.page(number));
      const size_t before = ranges.size();
      sql::append_ranges(ranges, number, zeros, std::move(page));
      for (size_t i = before; i < ranges.size(); ++i) bytes += ranges[i].bytes.size();
      const bool end = number == pages.count();
      if (bytes < types::kSqlPartBytes && !end) continue;
      types::SqlWrite write{.partition = staging_, .base = std::exchange(id_, new_id())};
      write.id = id_;
      write.count = number;
      for (const sql::Range& range : ranges)
        write.ranges.push_back({range.page, range.offset, range.bytes});
      ops.push_back(types::sql_pages_op(write));
      ranges.clear();
      bytes = 0;
      if (ops.size() < kOpsInFlight && !end) continue;
      PTWOP_TRY(const bool accepted, step(std::exchange(ops, {})));
      if (!accepted) return too_slow();
      shown.tell(all_bytes_ / 2 + all_bytes_ / 2 * number / pages.count(), all_bytes_);
    }
    return {};
  }

  /// Commits the import by moving the staged pages to the target partition. Tries again after a
  /// conflict that leaves the target replaceable, such as one with a background vacuum step.
  Result<std::string> commit(const sql::Pages& pages) {
    const uint64_t until_ms = backend_.clock->mono_ms() + kStepMs;
    types::SqlWrite write{.partition = database_.partition, .base = last_.id, .schema = schema_};
    write.id = id_;
    write.from = staging_;
    for (;;) {
      const auto done = propose({types::sql_pages_op(write)});
      if (!done && done.error().code == Code::outcome_unknown)
        return fail(Code::outcome_unknown,
                    "The outcome is unknown: either all of the file was imported, or none of it. "
                    "Query the partition \"{}\" to see whether it has the file's tables and rows.",
                    database_.partition);
      if (!done) return done.error();
      if (*done) break;
      PTWOP_TRY(const auto target, read_target());
      PTWOP_CHECK(check_replaceable(target));
      // If the base is still current, the staging partition has expired.
      if (target->head().id == write.base || backend_.clock->mono_ms() >= until_ms)
        return too_slow();
      write.base = target->head().id;
    }
    return json::object_text("bytes", uint64_t{pages.count()} * sql::kPageBytes, "at", at_);
  }

  Backend& backend_;
  const Database database_;
  const std::string from_;
  const uint64_t schema_;
  const bool replace_;
  const std::string staging_;
  uint64_t all_bytes_ = 0;
  types::SqlHead last_;  ///< The target's state before the import.
  Bytes id_;             ///< ID of the last transaction in the staging partition.
  std::string at_;
};

}  // namespace

Result<void> sql_export(Request& request, const SqlExportParams& params) {
  PTWOP_CHECK(check_path(params.file));
  PTWOP_TRY(const Database database, database_of(request, params.partition));
  return run_job(request, export_database, database,
                 ExportOptions{std::string(params.file), params.stale, params.force, params.aside,
                               params.omit_hidden, params.overwrite});
}

Result<void> sql_import(Request& request, const SqlImportParams& params) {
  PTWOP_CHECK(check_path(params.file));
  PTWOP_TRY(const Database database, database_of(request, params.partition));
  if (params.schema < 0 || (params.schema > 0 && database.channel->is_derived()))
    return fail(Code::invalid_params, "\"schema\" must be a version from sql.migrate, or 0.");
  if (params.share_schema.value_or(false) && !database.channel->is_derived())
    return fail(Code::invalid_params, "\"share_schema\" is only for tables channels.");
  const std::string from(params.file);
  if (database.channel->is_derived())
    return run_job(request, import_into_tables, database.channel, from,
                   ImportOptions{params.replace, params.share_schema});
  return run_job(request, [=, schema = static_cast<uint64_t>(params.schema),
                           replace = params.replace](Backend& backend) {
    return DatabaseImport(backend, database, from, schema, replace).run();
  });
}

}  // namespace ptwop::rpc
