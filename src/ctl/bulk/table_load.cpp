#include "ctl/bulk/table_load.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json_lazy.h"
#include "ctl/bulk/batches.h"
#include "ctl/output.h"
#include "ctl/sql/text.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// The type of a new column, after a space, or "" for none.
const char* type_clause(ImportColumn::Type type) {
  if (type == ImportColumn::Type::number) return " NUMERIC";
  return type == ImportColumn::Type::text ? " TEXT" : "";
}

class TableLoader {
 public:
  TableLoader(SqlSession& session, LoadOptions options)
      : session_(session), options_(std::move(options)), table_(options_.file.table) {}

  TableLoadResult run() {
    const json::Value& state = session_.state();
    const bool foreign_keys = !state.find("foreign_keys") || member_true(state, "foreign_keys");
    if (!options_.foreign_keys) session_.set_foreign_keys(false);
    load();
    if (!options_.foreign_keys) session_.set_foreign_keys(foreign_keys);
    return result_;
  }

 private:
  /// Records the failure, and returns false.
  bool stop(std::string_view why, int exit_code,
            std::string_view outcome = " Nothing was written.") {
    result_.failure = std::string(why).append(outcome);
    result_.exit_code = exit_code;
    return false;
  }

  bool stop(const Result<Answer>& answer, std::string_view outcome = " Nothing was written.") {
    if (!answer) return stop(message_of(answer), kUnreachable, outcome);
    const Code why = code_of(answer->body);
    const std::string_view next = next_step(why);
    return stop(without_statement_number(message_of(answer)), error_row(why).exit_code,
                fmt::format("{}{}{}", outcome, next.empty() ? "" : "\n", next));
  }

  bool load() {
    const json::Value name = text_list({table_});
    const auto described = session_.query(kTableColumnsSql, &name);
    if (!described || !described->ok) return stop(described);
    const std::vector<ImportColumn> columns = table_columns(described->body);
    const auto generated = session_.query(kGeneratedColumnsSql, &name);
    if (!generated || !generated->ok) return stop(generated);
    for (const json::Value& row : member(generated->body, "rows").items)
      options_.file.generated.push_back(row.items[0].text);
    const auto defined = session_.query(kTableDefinitionSql, &name);
    if (!defined || !defined->ok) return stop(defined);
    for (const json::Value& row : member(defined->body, "rows").items)
      options_.file.drops_rows = drops_rows(row.items[0].text);
    const auto input = LoadInput::check(options_, ChannelKind::table, columns);
    if (!input) return stop(input.error().message, kUsage);
    if (columns.empty() && !create(input->csv()->columns())) return false;

    std::optional<Interruptible> interruptible;
    if (!options_.in_shell) interruptible.emplace();
    const uint64_t skipped = position_ = input->csv() ? input->csv()->layout().skip : options_.skip;
    const uint64_t rows = input->totals().rows;
    const auto read = input->read([&](const LoadBatch& batch) -> Result<void> {
      return write(*input, batch) ? Result<void>() : wrong("Stopped.");
    });
    status_.erase();
    if (read || result_.written > 0)
      for (const LoadFinding& finding : input->findings()) warn(finding.message);
    result_.replaced = input->totals().duplicates.rows;
    if (read) return true;
    if (result_.failure.empty())
      return stop(fmt::format("{} changed during the import: it had {} rows at first, but {} were "
                              "written to {}. Check them before you import it again.",
                              options_.file.source.path, rows, result_.written, table_),
                  kFailed, "");
    result_.failure += fmt::format(
        "\n{} of {} rows are in {}{}: {}", skipped + result_.written, skipped + rows, table_,
        uncertain_ == 0 ? ", the others are not. To resume"
                        : fmt::format(". The next {} may have been written too, so check the "
                                      "table. If they were not, resume with",
                                      uncertain_),
        resume_command(*input));
    return false;
  }

  bool create(ImportColumns columns) {
    std::vector<std::string> definitions;
    for (const ImportColumn& column : columns)
      definitions.push_back(sql_quoted_name(column.name) + type_clause(column.type) +
                            (column.key > 0 ? " PRIMARY KEY" : ""));
    const auto created = session_.write({{fmt::format(
        "CREATE TABLE {}({})", sql_quoted_name(table_), fmt::join(definitions, ", "))}});
    if (created && created->ok) return true;
    stop(created, " No row was written.");
    if (result_.failure.find("without a primary key") != std::string::npos)
      result_.failure += "\nIf a column of the file is the key, name it with --key.";
    return false;
  }

  /// Commits the batch in as many transactions as the channel's limits require.
  bool write(const LoadInput& input, const LoadBatch& batch) {
    const auto all = json::with_items(json::outline('[' + batch.ops + ']')).items;
    for (size_t done = 0; done < all.size();) {
      const auto part = std::span(all).subspan(done, std::min(all.size() - done, at_once_));
      const auto answer = session_.execute(
          {.kind = json::Kind::array, .items = {part.begin(), part.end()}}, session_.state());
      if (says(answer, Code::too_large) && part.size() > 1) {
        at_once_ = part.size() / 2;
        continue;
      }
      if (!answer || !answer->ok) {
        if (answer ? says(answer, Code::outcome_unknown)
                   : answer.error().code != Code::invalid_params)
          uncertain_ = part.size();
        stop(answer, "");
        if (says(answer, Code::invalid_params) || says(answer, Code::too_large))
          name_row(input, batch, done, part.size(), member(answer->body, "data"));
        return false;
      }
      done += part.size();
      result_.written += part.size();
      position_ = batch.positions[done - 1];
      status_.show(rows_line(table_, result_.written, input.totals().rows));
      if (was_interrupted()) return stop("Interrupted.", kFailed, "");
    }
    return true;
  }

  /// Adds the line of the refused row, one of the `count` from `first` on, to the failure.
  void name_row(const LoadInput& input, const LoadBatch& batch, size_t first, size_t count,
                const json::Value& data) {
    const auto index = static_cast<size_t>(member_integer(data, "statement", 1)) - 1;
    if (index >= count) return;
    result_.failure =
        input.row_error(batch.lines[first + index], batch.positions[first + index], result_.failure)
            .message;
    const std::string constraint(member_text(data, "constraint"));
    if (constraint == "foreign_key")
      result_.failure += " Load its parent first, or add --no-foreign-keys.";
    else if (!constraint.empty() && constraint != "check" && options_.file.drops_rows &&
             !options_.force)
      result_.failure +=
          " The table's ON CONFLICT clauses can drop rows, so they apply only with --force.";
  }

  /// The command that continues after the written rows, and reads the file the same way.
  std::string resume_command(const LoadInput& input) const {
    const std::string flags =
        fmt::format("{}{} --skip {}", options_.given,
                    input.csv() ? input.csv()->detected_flags() : "", position_);
    if (!options_.in_shell) return "the same command, with the flags" + flags;
    return fmt::format(".import{} {} {}", flags, shell_quoted(options_.file.source.path),
                       shell_quoted(table_));
  }

  SqlSession& session_;
  LoadOptions options_;
  const std::string& table_;
  TableLoadResult result_;
  StatusLine status_;
  size_t at_once_ = SIZE_MAX;  ///< The most rows in a transaction.
  uint64_t position_ = 0;      ///< The --skip that continues after the written rows.
  uint64_t uncertain_ = 0;     ///< The rows of a last transaction whose outcome is unknown.
};

}  // namespace

TableLoadResult load_table(SqlSession& session, const LoadOptions& options) {
  return TableLoader(session, options).run();
}

}  // namespace ptwop::ctl
