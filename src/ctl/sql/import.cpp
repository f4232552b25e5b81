// The SQL shell's `.import`: checks the whole file, then writes it in several transactions.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>

#include "ctl/csv/import_rows.h"
#include "ctl/csv/import_values.h"
#include "ctl/progress.h"
#include "ctl/sql/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kRowsAtOnce = 1000, kBytesAtOnce = 256 << 10;

/// The result of checking a whole file.
struct ImportPlan {
  ImportLayout layout;
  ImportValues values;
  uint64_t rows = 0;  ///< The number of rows to write.
  std::vector<std::string> notes;
};

Result<ImportPlan> plan_import(const ImportOptions& options, ImportColumns columns) {
  PTWOP_TRY(const ImportLayout layout, detect_layout(options, columns));
  ImportPlan plan{layout, ImportValues(options, layout, columns.empty()), 0, layout.notes};
  PTWOP_TRY(ImportRows rows, ImportRows::open(options, layout));
  for (;; ++plan.rows) {
    PTWOP_TRY(const auto row, rows.next());
    if (!row) break;
    PTWOP_CHECK(plan.values.inspect(*row));
  }
  PTWOP_CHECK(plan.values.settle());
  for (const auto& more : {rows.notes(), plan.values.notes()})
    plan.notes.insert(plan.notes.end(), more.begin(), more.end());
  return plan;
}

/// The command that continues an import at `position`, and reads the file the same way.
std::string resume_command(ImportOptions options, const ImportPlan& plan, uint64_t position) {
  options.skip = position;
  options.decimal = plan.values.decimal();
  if (plan.layout.header) {
    options.header = true;
    options.header_line = plan.layout.header->line;
  }
  return import_command(options);
}

std::vector<std::string> quoted_columns(const ImportLayout& layout) {
  std::vector<std::string> names;
  for (const ImportColumn& column : layout.stored_columns())
    names.push_back(sql_quoted_name(column.name));
  return names;
}

struct ImportCounts {
  uint64_t written;        ///< Committed rows.
  uint64_t position;       ///< The `--skip` that continues after them.
  uint64_t uncertain = 0;  ///< Rows of a last transaction whose outcome is unknown.
};

struct ImportFailure {
  std::string message;
  int exit_code;
};

/// Names the line of the row that the daemon refused, if it refused a row.
ImportFailure refused_row(const json::Value& error, std::span<const SqlStatement> rows,
                          const std::string& path) {
  const auto why = static_cast<Code>(member_integer(error, "code"));
  const auto index = static_cast<size_t>(member_integer(member(error, "data"), "statement", 1));
  std::string message(member_text(error, "message"));
  const bool one_row = why == Code::invalid_params || why == Code::too_large;
  if (one_row && index >= 1 && index <= rows.size()) {
    if (message.starts_with("Statement ")) message.erase(0, message.find(": ") + 2);
    message = csv_error(path, rows[index - 1].line, message).message;
  }
  return {message, error_row(why).exit_code};
}

/// Writes the rows. Updates `counts` after each commit.
std::optional<ImportFailure> write_rows(SqlSession& session, const ImportOptions& options,
                                        const ImportPlan& plan, ImportCounts& counts) {
  const std::vector<std::string> names = quoted_columns(plan.layout);
  const std::string insert =
      fmt::format("INSERT INTO {}({}) VALUES({})", sql_quoted_name(options.table),
                  fmt::join(names, ","), fmt::join(std::vector<char>(names.size(), '?'), ","));
  auto rows = ImportRows::open(options, plan.layout);
  if (!rows) return ImportFailure{rows.error().message, kUsage};
  StatusLine progress;
  std::vector<SqlStatement> pending;
  std::vector<uint64_t> positions;  // after each pending row
  size_t at_once = kRowsAtOnce;
  for (;;) {
    // Rows that a failed attempt left behind are written before more are read.
    const bool refill = pending.empty();
    for (size_t bytes = 0; refill && pending.size() < at_once && bytes < kBytesAtOnce;) {
      auto row = rows->next();
      if (!row) return ImportFailure{row.error().message, kUsage};
      if (!*row) break;
      for (const std::string& cell : (*row)->cells) bytes += cell.size();
      const size_t line = (*row)->line;
      pending.push_back({insert, plan.values.convert(std::move(**row)), line});
      positions.push_back(rows->position());
    }
    if (pending.empty()) return std::nullopt;
    const auto count = static_cast<ptrdiff_t>(std::min(pending.size(), at_once));
    const std::vector<SqlStatement> part(pending.begin(), pending.begin() + count);
    const auto done = session.write(part);
    if (done ? says(done, Code::outcome_unknown) : done.error().code != Code::invalid_params)
      counts.uncertain = part.size();
    if (!done) return ImportFailure{done.error().message, kUnreachable};
    if (says(done, Code::too_large) && count > 1) {  // indexes can enlarge a transaction
      at_once = part.size() / 2;
      continue;
    }
    if (!done->ok) return refused_row(done->body, part, options.source.path);
    counts.written += part.size();
    counts.position = positions[part.size() - 1];
    pending.erase(pending.begin(), pending.begin() + count);
    positions.erase(positions.begin(), positions.begin() + count);
    progress.show(
        fmt::format("{}: {} of {} rows", clean(options.table), counts.written, plan.rows));
    if (was_interrupted()) return ImportFailure{"Interrupted.", kFailed};
  }
}

}  // namespace

int SqlShell::import(std::span<const std::string> words, const SqlPiece& piece) {
  if (std::ranges::find(words, "--help") != words.end()) {
    out_.write(import_help());
    return kDone;
  }
  const auto options = parse_import_options(words);
  if (!options) return report_error(piece.line, options.error().message, kUsage);
  if (open_)
    return report_error(
        piece.line,
        "A transaction is open, but .import runs its own transactions: COMMIT or ROLLBACK first.",
        kUsage);
  const std::string& table = options->table;

  int code = kDone;
  json::Value name;
  name.kind = json::Kind::array;
  name.items.push_back(text_value(table));
  const auto known = rows_of(
      "select name, type, \"notnull\" or pk, "
      "exists(select 1 from pragma_table_list(?1) where strict) or (pk and not "
      "exists(select 1 from pragma_index_list(?1) where origin = 'pk')) from pragma_table_info(?1)",
      &name, code);
  if (!known) return code;
  std::vector<ImportColumn> columns;
  columns.reserve(known->items.size());
  for (const json::Value& row : known->items)
    columns.push_back({row.items[0].text, import_type(row.items[1].text), row.items[2].integer != 0,
                       row.items[3].integer != 0});

  const auto plan = plan_import(*options, columns);
  if (!plan)
    return report_error(piece.line, plan.error().message + " Nothing was written.", kUsage);
  if (columns.empty()) {
    const std::vector<SqlStatement> create = {
        {fmt::format("CREATE TABLE {}({} TEXT)", sql_quoted_name(table),
                     fmt::join(quoted_columns(plan->layout), " TEXT, ")),
         {},
         piece.line}};
    const auto created = session_.write(create);
    if (!created || !created->ok) return failed(created, create, "Nothing was written.");
  }

  ImportCounts counts{0, plan->layout.skip};
  const auto failure = write_rows(session_, *options, *plan, counts);
  out_.flush();
  if (!failure && counts.written != plan->rows)
    return report_error(
        piece.line,
        fmt::format(
            "{} changed during the import: it had {} rows at first, but {} were written to "
            "{}. The last of them may be incomplete. Delete them and import the file again.",
            options->source.path, plan->rows, counts.written, table));
  if (!failure || counts.written > 0)
    for (const std::string& warning : plan->notes) warn(warning);
  if (failure) {
    const std::string rest = counts.uncertain == 0
                                 ? ", the others are not. To resume"
                                 : fmt::format(
                                       ". The next {} may have been written too, so check the "
                                       "table. If they were not, resume with",
                                       counts.uncertain);
    return report_error(
        piece.line,
        fmt::format("{}\n{} of {} rows are in {}{}: {}", failure->message,
                    plan->layout.skip + counts.written, plan->layout.skip + plan->rows, table, rest,
                    resume_command(*options, *plan, counts.position)),
        failure->exit_code);
  }
  if (source_.at_prompt || ::isatty(STDERR_FILENO) == 1)
    note(fmt::format("Imported {} row{} into {}.", counts.written, counts.written == 1 ? "" : "s",
                     table));
  return kDone;
}

}  // namespace ptwop::ctl
