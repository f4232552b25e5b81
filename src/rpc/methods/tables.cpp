#include "rpc/methods/tables.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "base/json_text.h"
#include "base/json_value.h"
#include "rpc/methods/work.h"
#include "sql/databases/databases.h"
#include "sql/tables/backfill.h"
#include "sql/tables/own_schema.h"

namespace ptwop::rpc {
namespace {

/// A batch's statements are usually larger than its operations.
constexpr size_t kImportBatchBytes = 800 << 10;
constexpr uint64_t kImportBatchMs = 600'000;

std::string statement_json(std::string_view sql, std::string_view args = {}) {
  std::string out = R"({"sql":)";
  json::append_string(out, sql);
  return out += fmt::format(R"(,"args":[{}]}})", args);
}

class RowImport {
 public:
  RowImport(Backend& backend, engine::ChannelRef channel, bool replace,
            std::function<void(uint64_t, uint64_t)> on_progress)
      : backend_(backend),
        channel_(std::move(channel)),
        replace_(replace),
        on_progress_(std::move(on_progress)) {}

  /// Returns `at_`.
  Result<std::string> run(sqlite3* file) {
    PTWOP_TRY(const auto objects, tables::read_objects(file));
    PTWOP_CHECK(create_schema(objects));
    Result<void> copied = count_rows(file);
    for (const tables::Definition& table : tables_)
      if (copied) copied = copy_rows(file, table);
    if (copied && is_own_) copied = finish_own(file, objects);
    if (copied) return at_;
    return fail(copied.error().code,
                "The import stopped, and its schema and {} of its rows stay in the channel. Remove "
                "the cause, and run it again with replace=true. {}",
                rows_, copied.error().message);
  }

 private:
  /// Runs one transaction. Foreign keys are off, because rows may come before their parents.
  Result<void> write(std::span<const std::string> statements, bool is_migration = false) {
    const auto answers = std::make_shared<Answers<std::string>>(1);
    backend_.databases->run(
        {.channel = channel_,
         .partition = "main",
         .statements = fmt::format(R"([{{"session":{{"foreign_keys":false}},{}])",
                                   fmt::format("{}", fmt::join(statements, ",")).substr(1)),
         .until_ms = backend_.clock->mono_ms() + kImportBatchMs,
         .abandoned = backend_.ending,
         .done = [answers](const Result<std::string>& answer) { answers->bring(0, answer); },
         .is_migration = is_migration});
    PTWOP_TRY(auto all, answers->wait(backend_.ending));
    PTWOP_TRY(const std::string response, std::move(*all[0]));
    at_ = fmt::format(R"("at":{}}})", json::member_text(response, "at"));
    return {};
  }

  Result<void> create_schema(const std::vector<tables::SchemaObject>& objects) {
    PTWOP_TRY(const auto view,
              backend_.databases->current_view(channel_, UINT64_MAX, backend_.ending));
    PTWOP_TRY(const auto schema, view->schema());
    std::set<std::string> names;
    for (const auto& [prefix, table] : schema->tables) names.insert(lower(table.name()));
    for (const tables::SchemaObject& object : schema->objects) names.insert(lower(object.name));
    std::vector<std::string> statements{statement_json("SELECT 1")};
    std::vector<std::string> subjects{"schema"};
    for (const tables::SchemaObject& object : objects) {
      const auto& [type, name, sql] = object;
      if (names.contains(lower(name)) && !replace_)
        return fail(Code::exists,
                    "The channel already has {}, so nothing was changed. Import into a new "
                    "channel, or pass replace=true to overwrite its rows.",
                    name);
      const std::string subject = fmt::format("{} {}", type, name);
      if (is_own_ ? tables::is_replicated(object) : type == "table") {
        auto table = tables::describe_table(
            sql, is_own_ ? tables::SchemaKind::own : tables::SchemaKind::shared);
        if (!table) return refused(subject, table.error());
        tables_.push_back(std::move(*table));
      }
      const bool is_trigger = is_own_ && type == "trigger";
      if (is_trigger) triggers_.push_back(statement_json(sql));
      if (names.contains(lower(name)) != is_trigger) continue;
      statements.push_back(
          statement_json(is_trigger ? "DROP TRIGGER " + sql::quote_name(name) : sql));
      subjects.push_back(subject);
    }
    const auto created = write(statements);
    if (created) return {};
    const auto data = json::parse('{' + created.error().data + '}');
    const int64_t failed = data ? json::member_integer(*data, "statement", 1) : 1;
    return refused(subjects[static_cast<size_t>(failed) - 1], created.error());
  }

  /// The triggers come last, because the file's rows include their effects.
  Result<void> finish_own(sqlite3* file, const std::vector<tables::SchemaObject>& objects) {
    PTWOP_TRY(const auto state, tables::read_local_state(file, objects));
    for (const std::string& sql : state) triggers_.push_back(statement_json(sql));
    return write(triggers_, true);
  }

  static Error refused(const std::string& subject, const Error& error) {
    return fail(error.code, "Nothing was imported, because of the file's {}. {}", subject,
                error.message);
  }

  Result<void> count_rows(sqlite3* file) {
    for (const tables::Definition& table : tables_)
      PTWOP_CHECK(tables::execute(file, "SELECT count(*) FROM " + sql::quote_name(table.name()),
                                  [this](sqlite3_stmt* row) {
                                    all_rows_ += std::stoull(tables::text_at(row, 0));
                                    return false;
                                  }));
    return {};
  }

  Result<void> copy_rows(sqlite3* file, const tables::Definition& table) {
    const std::string insert = fmt::format("INSERT OR REPLACE INTO {} ({}) VALUES (",
                                           sql::quote_name(table.name()), table.column_list());
    std::vector<std::string> batch;
    size_t bytes = 0;
    Result<void> written;
    PTWOP_CHECK(tables::execute(
        file, fmt::format("SELECT {} FROM {}", table.column_list(), sql::quote_name(table.name())),
        [&](sqlite3_stmt* row) {
          std::string sql = insert, args;
          for (const Bytes& cell : tables::cells_of(row)) {
            const sql::Value value = tables::value_of(cell);
            // JSON carries such text as a blob.
            const bool is_raw = value.is_text() && !valid_utf8(value.bytes);
            sql.append(args.empty() ? "" : ", ").append(is_raw ? "CAST(? AS TEXT)" : "?");
            value.append_json(args += args.empty() ? "" : ",");
          }
          bytes += batch.emplace_back(statement_json(sql += ')', args)).size();
          if (bytes < kImportBatchBytes) return true;
          bytes = 0;
          written = write_rows(std::exchange(batch, {}));
          return written.ok();
        }));
    return written ? write_rows(batch) : written;
  }

  Result<void> write_rows(std::span<const std::string> rows) {
    if (rows.empty()) return {};
    Result<void> written = write(rows);
    if (written) on_progress_(rows_ += rows.size(), all_rows_);
    if (written || written.error().code != Code::too_large || rows.size() == 1) return written;
    PTWOP_CHECK(write_rows(rows.first(rows.size() / 2)));
    return write_rows(rows.subspan(rows.size() / 2));
  }

  Backend& backend_;
  const engine::ChannelRef channel_;
  const bool replace_;
  const std::function<void(uint64_t, uint64_t)> on_progress_;
  const bool is_own_ = channel_->has(types::Feature::own_schema);
  std::vector<tables::Definition> tables_;
  std::vector<std::string> triggers_;
  uint64_t rows_ = 0, all_rows_ = 0;
  std::string at_;  ///< The last response's `at` member, and a closing brace.
};

}  // namespace

Result<std::string> import_rows(Backend& backend, const engine::ChannelRef& channel,
                                const std::shared_ptr<const sql::Pages>& file, bool replace,
                                const std::function<void(uint64_t, uint64_t)>& on_progress) {
  sql::Connection connection(*backend.clock, false);
  PTWOP_CHECK(connection.begin(file, false));
  std::string end;
  PTWOP_CHECK(connection.use(
      {.until_ms = UINT64_MAX, .ending = backend.ending}, [&](sqlite3* handle) -> Result<void> {
        PTWOP_TRY(end, RowImport(backend, channel, replace, on_progress).run(handle));
        return {};
      }));
  return fmt::format(R"({{"bytes":{},{})", uint64_t{file->count()} * sql::kPageBytes, end);
}

Result<void> prepare_purge(Backend& backend, const engine::ChannelRef& channel) {
  for (std::optional<Bytes> from = Bytes(); from;) {
    const auto store = backend.store->as_now();
    tables::OpBatch batch(true);
    PTWOP_TRY(from, tables::replace_lost_weak_values(engine::StateView(*store, channel->number),
                                                     *from, batch));
    PTWOP_CHECK(ask_engine<std::string>(backend, &engine::Engine::commit_rows, channel,
                                        std::move(batch.commit)));
  }
  return {};
}

}  // namespace ptwop::rpc
