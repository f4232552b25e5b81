#include "rpc/methods/tables.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_text.h"
#include "base/json_value.h"
#include "engine/common/roster.h"
#include "rpc/methods/work.h"
#include "sql/databases/databases.h"
#include "sql/tables/derivation/starting_schema.h"
#include "sql/tables/import/import_plan.h"
#include "sql/tables/schema/journals.h"

namespace ptwop::rpc {
namespace {

/// A row counts with the size of a statement for it alone, which is usually more than its
/// operations.
constexpr size_t kImportBatchBytes = 800 << 10;
constexpr uint64_t kImportBatchMs = 600'000;

std::string statement_json(std::string_view sql, std::string_view args = {}) {
  std::string out = R"({"sql":)";
  json::append_string(out, sql);
  return out += fmt::format(R"(,"args":[{}]}})", args);
}

/// A row of the file: its placeholders in VALUES, and its arguments as JSON.
struct ImportedRow {
  std::string values, args;
};

/// Returns statements that insert `rows`. Each takes several, because running a statement costs
/// more than inserting a row.
std::vector<std::string> insert_statements(const tables::TableImport& table,
                                           std::span<const ImportedRow> rows) {
  constexpr size_t kValuesBytesMax = 1 << 10;
  std::vector<std::string> statements;
  std::string values, args;
  for (const ImportedRow& row : rows) {
    values.append(values.empty() ? "" : "), (").append(row.values);
    args.append(args.empty() ? "" : ",").append(row.args);
    if (values.size() < kValuesBytesMax && &row != &rows.back()) continue;
    statements.push_back(statement_json(table.insert(values), args));
    values.clear();
    args.clear();
  }
  return statements;
}

class RowImport {
 public:
  RowImport(Backend& backend, engine::ChannelRef channel, ImportOptions options,
            std::function<void(uint64_t, uint64_t)> on_progress)
      : backend_(backend),
        channel_(std::move(channel)),
        options_(options),
        on_progress_(std::move(on_progress)) {}

  /// Returns the last members of the response, and its closing brace.
  Result<std::string> run(sqlite3* file) {
    const bool must_share = is_own_ && options_.share_schema.value_or(false);
    if (must_share) PTWOP_CHECK(tables::check_may_share_schema(*channel_));
    PTWOP_TRY(const tables::ImportPlan plan, checked_plan(file));
    file_version_ = plan.file_version;
    PTWOP_CHECK(create_schema(plan));
    std::string hint;
    if (must_share) {
      PTWOP_CHECK(share_schema());
    } else if (plan.is_first_schema) {
      PTWOP_TRY(hint, share_first_schema());
    }
    for (const tables::TableImport& table : plan.tables) all_rows_ += table.rows();
    for (const tables::TableImport& table : plan.tables)
      if (const auto copied = copy_rows(file, table); !copied)
        return fail(copied.error().code,
                    "The import stopped, and its schema and {} of its rows stay in the channel. "
                    "Remove the cause, and run it again with replace=true. {}",
                    rows_, copied.error().message);
    if (!hint.empty()) return fmt::format(R"("hint":"{}",{})", hint, at_);
    if (plan.omitted.empty()) return at_;
    std::string out = R"("warning":)";
    json::append_string(out, fmt::format("The rows were imported into this device's schema, which "
                                         "lacks the file's {}. Create any that you need.",
                                         fmt::join(plan.omitted, ", ")));
    return out + ',' + at_;
  }

 private:
  /// Runs one transaction. Foreign keys are off, because rows may come before their parents.
  /// Triggers are off, because the file's rows include their effects.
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
         .is_migration = is_migration,
         .skips_triggers = !is_migration,
         .file_version = file_version_});
    PTWOP_TRY(auto all, answers->wait(backend_.ending));
    PTWOP_TRY(const std::string response, std::move(*all[0]));
    at_ = fmt::format(R"("at":{}}})", json::member_text(response, "at"));
    return {};
  }

  /// Writes nothing. Tries the rows of each existing table on pages that are then discarded.
  Result<tables::ImportPlan> checked_plan(sqlite3* file) const {
    PTWOP_TRY(const auto view,
              backend_.databases->current_view(channel_, UINT64_MAX, backend_.ending));
    PTWOP_TRY(const auto schema, view->schema());
    PTWOP_TRY(tables::ImportPlan plan, tables::plan_import(file, *schema, options_.replace));
    sql::Connection trial(*backend_.clock, true);
    trial.set_capacity({.written_pages = UINT32_MAX,
                        .range_pages = 0,
                        .folder = backend_.data + '/' + sqldb::kImportFolder});
    for (const tables::TableImport& table : plan.tables) {
      if (!table.needs_trial()) continue;
      PTWOP_CHECK(trial.begin(view, false));
      trial.set_foreign_keys(false);
      const auto tried = trial.use({.until_ms = UINT64_MAX, .ending = backend_.ending},
                                   [&](sqlite3* pages) { return table.try_rows(file, pages); });
      if (!tried) return tables::refuse_import("table " + table.name(), tried.error());
    }
    return plan;
  }

  /// One transaction creates all, so that a stopped import lacks only rows.
  Result<void> create_schema(const tables::ImportPlan& plan) {
    std::vector<std::string> statements{statement_json("SELECT 1")};
    for (const auto& step : plan.steps) statements.push_back(statement_json(step.sql));
    const auto created = write(statements, is_own_ && !plan.steps.empty());
    if (created) return {};
    const auto data = json::parse('{' + created.error().data + '}');
    const int64_t failed = data ? json::member_integer(*data, "statement", 1) : 1;
    return tables::refuse_import(
        failed < 2 ? "schema" : plan.steps[static_cast<size_t>(failed) - 2].subject,
        created.error());
  }

  Result<void> share_schema() {
    PTWOP_TRY(const auto view,
              backend_.databases->current_view(channel_, UINT64_MAX, backend_.ending));
    PTWOP_TRY(Bytes op, tables::starting_schema_op(*view));
    PTWOP_TRY(const std::string at,
              ask_engine<std::string>(backend_, &engine::Engine::commit_rows, channel_,
                                      engine::RowCommit{.ops = {std::move(op)}}));
    at_ = fmt::format(R"("at":"{}"}})", at);
    return {};
  }

  /// Shares the schema if that is allowed and possible. Otherwise returns a hint, which needs no
  /// escaping in JSON.
  Result<std::string> share_first_schema() {
    const auto hint = [](std::string_view cause, std::string_view remedy) {
      return fmt::format(
          "The schema was not shared, because {}. Other devices show no tables until they run all "
          "of the app's migrations, which can hide values and double default rows.{}",
          cause, remedy);
    };
    constexpr std::string_view kRemedy =
        " To let them start from this file's schema, import the file on an admin's device with "
        "share_schema=true replace=true, before the app writes.";
    if (options_.share_schema.has_value()) return hint("of share_schema=false", kRemedy);
    const auto shared = share_schema();
    if (shared) return std::string();
    if (shared.error().code == Code::not_admin)
      return hint("this device is not an admin of the channel", kRemedy);
    if (shared.error().code == Code::too_large) return hint("it is larger than 900 KiB", "");
    return fail(
        shared.error().code,
        "The tables were created, but the schema was not shared, and no row was imported. "
        "Remove the cause, and run the import again with share_schema=true replace=true. {}",
        shared.error().message);
  }

  Result<void> copy_rows(sqlite3* file, const tables::TableImport& table) {
    const size_t statement_bytes = statement_json(table.insert("")).size();
    std::vector<ImportedRow> batch;
    size_t bytes = 0;
    Result<void> written;
    PTWOP_CHECK(table.each_row(file, [&](const tables::Cells& row) {
      auto& [values, args] = batch.emplace_back();
      for (const Bytes& cell : row) {
        const sql::Value value = tables::value_of(cell);
        // JSON carries such text as a blob.
        const bool is_raw = value.is_text() && !valid_utf8(value.bytes);
        values.append(args.empty() ? "" : ", ").append(is_raw ? "CAST(? AS TEXT)" : "?");
        value.append_json(args += args.empty() ? "" : ",");
      }
      bytes += statement_bytes + values.size() + args.size();
      if (bytes < kImportBatchBytes) return true;
      bytes = 0;
      written = write_rows(table, std::exchange(batch, {}));
      return written.ok();
    }));
    return written ? write_rows(table, batch) : written;
  }

  Result<void> write_rows(const tables::TableImport& table, std::span<const ImportedRow> rows) {
    if (rows.empty()) return {};
    Result<void> written = write(insert_statements(table, rows));
    if (written) on_progress_(rows_ += rows.size(), all_rows_);
    if (written || written.error().code != Code::too_large || rows.size() == 1) return written;
    PTWOP_CHECK(write_rows(table, rows.first(rows.size() / 2)));
    return write_rows(table, rows.subspan(rows.size() / 2));
  }

  Backend& backend_;
  const engine::ChannelRef channel_;
  const ImportOptions options_;
  const bool is_own_ = channel_->has(types::Feature::own_schema);
  const std::function<void(uint64_t, uint64_t)> on_progress_;
  tables::Steps file_version_;
  uint64_t rows_ = 0, all_rows_ = 0;
  std::string at_;  ///< The last response's `at` member, and a closing brace.
};

}  // namespace

Result<std::string> import_rows(Backend& backend, const engine::ChannelRef& channel,
                                const std::shared_ptr<const sql::Pages>& file,
                                ImportOptions options,
                                const std::function<void(uint64_t, uint64_t)>& on_progress) {
  sql::Connection connection(*backend.clock, false);
  PTWOP_CHECK(connection.begin(file, false));
  std::string end;
  PTWOP_CHECK(connection.use(
      {.until_ms = UINT64_MAX, .ending = backend.ending}, [&](sqlite3* handle) -> Result<void> {
        PTWOP_TRY(end, RowImport(backend, channel, options, on_progress).run(handle));
        return {};
      }));
  return fmt::format(R"({{"bytes":{},{})", uint64_t{file->count()} * sql::kPageBytes, end);
}

bool lacks_schema(const Backend& backend, const engine::ChannelRef& channel) {
  if (!channel->has(types::Feature::own_schema)) return false;
  const auto view = backend.databases->deriver(channel)->view_of(backend.store->as_now());
  const auto lacks = view ? tables::has_rows_without_schema(*view) : view.error();
  return lacks && *lacks;
}

// Migration tools probe for their journal, and some compare the error's text. So that one stays.
Error explain_missing_table(const Backend& backend, const engine::ChannelRef& channel, Error error,
                            std::string_view prefix) {
  if (error.code != Code::invalid_params || !error.message.ends_with('.')) return error;
  const std::string message = lower(error.message);
  const std::string missing = ": no such table: " + lower(std::string(prefix));
  const size_t at = message.find(missing);
  if (at == std::string::npos) return error;
  std::string table = message.substr(at + missing.size());
  if (table.ends_with('.')) table.pop_back();
  if (table.starts_with("main.")) table.erase(0, table.find('.') + 1);
  const auto roster = channel->roster();
  if (tables::Journals{roster ? lower(roster->journal) : ""}.contains(table) ||
      !lacks_schema(backend, channel))
    return error;
  error.message +=
      " The channel has rows, but this device has no schema: it has not run the app's migrations, "
      "and no admin has shared a schema. Run the app's migrations on this device.";
  return error;
}

}  // namespace ptwop::rpc
