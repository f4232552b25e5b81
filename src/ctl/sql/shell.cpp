#include "ctl/sql/shell.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/limits.h"
#include "ctl/decode.h"
#include "ctl/paging.h"
#include "ctl/remarks.h"
#include "ctl/sql/characters.h"
#include "ctl/sql/line_editor.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "sql/sqlite/pragmas.h"

namespace ptwop::ctl {
namespace {

constexpr std::string_view kNothingWritten = "Nothing was written.";
constexpr std::string_view kRowsMissing =
    "The result exceeds one response, so the remaining rows are missing. Fetch them with WHERE, or "
    "with LIMIT and OFFSET.";
constexpr std::string_view kStaleAdvice =
    "To read this replica's copy, which may be out of date, use --stale or .stale on.";
constexpr std::string_view kBehindAdvice = "In the shell, that is --stale or .stale on.";
constexpr std::string_view kSplitAdvice =
    "In the shell, that is .split on, or split=true after the channel's name.";
constexpr size_t kBatchStatementsMax = 1000, kBatchBytesMax = 128 << 10;

bool has_input(int fd) {
  pollfd ready{fd, POLLIN, 0};
  return ::poll(&ready, 1, 0) > 0;
}

/// Returns the history file's path, or "" if there is no home folder. It is outside the daemon's
/// data folder, ~/.local/state/ptwop.
std::string history_path() {
  const char* const state = std::getenv("XDG_STATE_HOME");
  if (state && *state == '/') return std::string(state) + "/ptwopctl/sql_history";
  const char* const home = std::getenv("HOME");
  return home && *home == '/' ? std::string(home) + "/.local/state/ptwopctl/sql_history" : "";
}

SqlMode mode_of(const Options& options, const Output& out) {
  if (options.csv) return options.csv == CsvStyle::exact ? SqlMode::csv : SqlMode::spreadsheet;
  if (options.raw) return SqlMode::raw;
  return options.json || !out.terminal() ? SqlMode::answer : SqlMode::column;
}

/// Returns the script line of the character at `offset` in the statement. `offset` counts
/// characters, not bytes.
size_t line_of(const SqlStatement& statement, int64_t offset) {
  size_t line = statement.line;
  for (const char c : statement.sql) {
    if ((c & 0xc0) != 0x80 && offset-- <= 0) break;
    line += c == '\n';
  }
  return line;
}

std::string too_long_message(const SqlText& text) {
  return fmt::format(
      "The statement is longer than the limit of {} MiB, so it was not run. A row may have 1 MiB. "
      "{}",
      limits::kRequestBytesMax >> 20,
      text.in_string_or_comment() ? "Check it for a string or comment that is never closed."
                                  : "Split it, or check it for a missing semicolon or quote.");
}

}  // namespace

SqlShell::SqlShell(const Options& options, std::string channel, std::string partition, Output& out)
    : session_(options, std::move(channel), std::move(partition)),
      out_(out),
      mode_(mode_of(options, out)) {}

// --- Input sources ---

int SqlShell::run_interactive() {
  source_.at_prompt = interactive_ = true;
  // Check the connection and the channel now, before the user types a long statement.
  if (const auto known = session_.partitions(""); !known || !known->ok)
    return failed(known, {}, "");
  const std::string name = clean(session_.channel()) +
                           (session_.partition().empty() ? "" : "/" + clean(session_.partition()));
  note(fmt::format("{}: end statements with a semicolon. .help lists the commands, .quit exits.",
                   name));
  LineEditor editor(history_path(), [this](std::string_view before, size_t& begin) {
    return complete(before, begin);
  });
  const Interruptible interruptible;
  SqlText text;
  while (!quit_) {
    was_interrupted();
    const std::string first = name + (open_ ? "*> " : "> ");
    const size_t size = width(first);
    const std::string prompt =
        text.begun() ? std::string(size - std::min<size_t>(size, 5), ' ') + "...> " : first;
    std::string line;
    const LineEditor::Outcome input = editor.read(prompt, line);
    if (input == LineEditor::Outcome::end) break;
    if (input == LineEditor::Outcome::interrupted) {
      text.clear();
      note("");
      continue;
    }
    text.add(line + '\n');
    if (run_pieces(text) != kDone) text.clear();
    if (open_) open_->transaction.pause();  // a dot command may have left it open in the daemon
    if (!out_.flush()) return kFailed;
  }
  if (!quit_) note("");
  if (!open_) return kDone;
  open_->transaction.release();
  note("The open transaction was rolled back. Nothing in it was written.");
  return kDone;
}

int SqlShell::run_all(std::string_view all) {
  SqlText text;
  text.keep_quoted_crlf();
  text.add(all);
  return finish(text);
}

int SqlShell::run_file(int fd, const std::string& source) {
  const Source before = std::exchange(source_, {source, false});
  SqlText text;
  Decoder decoder(Decoder::Mode::verbatim);
  std::string chunk(64 << 10, '\0'), input;
  int code = kDone;
  while (code == kDone && !quit_) {
    // The producer may be waiting for the rows of its last statement.
    if (!has_input(fd)) code = open_ && open_->rows_pending ? run_pending() : flush_batch();
    if (code != kDone) break;
    const ssize_t size = ::read(fd, chunk.data(), chunk.size());
    if (size < 0 && errno == EINTR && !was_interrupted()) continue;
    if (size < 0) {
      code = report_error(0, fmt::format("The input cannot be read: {}.", std::strerror(errno)),
                          kUsage);
      break;
    }
    input.clear();
    const auto done = size > 0 ? decoder.add({chunk.data(), static_cast<size_t>(size)}, input)
                               : decoder.finish(input);
    text.add(input);
    code = run_pieces(text);
    if (!done && code == kDone && !quit_) code = unreadable(text.line(), done.error().message);
    if (size == 0) break;
  }
  if (code == kDone) code = finish(text);
  source_ = before;
  return code;
}

int SqlShell::run_pieces(SqlText& text) {
  while (!quit_) {
    const auto piece = text.next();
    if (!piece && text.pending_bytes() > limits::kRequestBytesMax)
      return unreadable(text.line(), too_long_message(text));
    if (!piece) break;
    if (const auto bad = find_bad_character(*piece)) return unreadable(bad->line, bad->message);
    if (const int code = run(*piece); code != kDone) return code;
  }
  return kDone;
}

/// Refuses input that cannot be read as SQL, after writing the statements before it.
int SqlShell::unreadable(size_t line, const std::string& why) {
  if (const int code = flush_batch(); code != kDone) return code;
  const bool abandoned = open_ && !source_.at_prompt;
  return report_error(line, why + (abandoned ? " The open transaction was not committed." : ""),
                      kUsage);
}

/// Handles the end of the input: runs the remaining statements, and reports an unclosed quote,
/// comment or transaction.
int SqlShell::finish(SqlText& text) {
  text.finish();
  if (const int code = run_pieces(text); code != kDone) return code;
  if (const int code = flush_batch(); code != kDone) return code;
  if (!quit_ && text.never_closed())
    return report_error(
        text.line(), "A string or comment is never closed, so the statement was not run.", kUsage);
  if (session_.is_migration() && depth_ == 0 && !open_->is_nested) return commit({text.line(), ""});
  // A file run by .read may leave its transaction open for the caller to finish.
  return !open_ || depth_ > 0 ? run_pending() : abandon();
}

// --- Statements ---

int SqlShell::run(const SqlPiece& piece) {
  if (const auto instead = sql::storage_pragma(piece.text))
    return instead->empty() ? kDone : run({piece.line, *instead});
  const SqlKind kind = piece.command ? SqlKind::query : sql_kind(piece.text);
  if (kind == SqlKind::write && !open_ && !source_.name.empty() && sql_can_be_batched(piece.text)) {
    batch_.push_back({piece.text, {}, piece.line});
    batch_bytes_ += piece.text.size();
    const bool many = batch_.size() >= kBatchStatementsMax || batch_bytes_ >= kBatchBytesMax;
    return many ? flush_batch() : kDone;
  }
  if (const int code = flush_batch(); code != kDone) return code;
  if (piece.command) {
    const int code = run_pending();
    return code == kDone ? command(piece) : code;
  }
  if (piece.text == kMigrationPragma) {
    if (!open_ && !interactive_) begin_migration();
    return kDone;
  }
  if (session_.is_migration() &&
      (kind == SqlKind::begin || kind == SqlKind::commit || kind == SqlKind::rollback))
    return nest(kind, piece);
  switch (kind) {
    case SqlKind::begin:
      return begin(piece);
    case SqlKind::commit:
      return commit(piece);
    case SqlKind::rollback:
      return rollback(piece);
    case SqlKind::vacuum:
      return vacuum(piece);
    case SqlKind::savepoint:
    case SqlKind::release:
    case SqlKind::rollback_to:
      return savepoint(kind, piece);
    case SqlKind::flag:
      return set_flag(piece);
    case SqlKind::writable_schema:
    case SqlKind::edits_schema:
      return edit_schema(kind, piece);
    default:
      if (open_) return add(piece);
      return kind == SqlKind::query ? query(piece) : write(piece);
  }
}

int SqlShell::query(const SqlPiece& piece) {
  const SqlStatement statement{piece.text, {}, piece.line};
  auto answer = session_.query(piece.text, nullptr, true);
  if (says(answer, Code::app_behind)) return failed(answer, {&statement, 1}, "", kBehindAdvice);
  if (!answer || !answer->ok)
    return failed(answer, {&statement, 1}, "", says(answer, Code::no_majority) ? kStaleAdvice : "");
  for (bool first = true;; first = false) {
    const json::Value page = std::move(answer->body);
    const bool last = !page.find("cursor");
    out_.write(sql_rows(page, mode_, headings_, out_.terminal(), csv_, {first, last}));
    const bool written = out_.flush();
    if (last && page.find("warning")) warn(clean(member_text(page, "warning")));
    if (last && page.find("omitted")) return report_error(piece.line, omitted_partitions(page));
    if (last) return member_true(page, "more") ? report_error(piece.line, kRowsMissing) : kDone;
    if (!written) {
      session_.close_cursor(page);
      return kFailed;
    }
    answer = session_.next_page(page);
    // An expired cursor is `not_found`, whose exit code would mean a missing key.
    if (!answer || !answer->ok)
      return report_error(piece.line, "The output is incomplete. " + message_of(answer),
                          answer ? kFailed : kUnreachable);
    carry_over(page, answer->body);
  }
}

int SqlShell::write(const SqlPiece& piece) {
  const std::vector<SqlStatement> statements{{piece.text, {}, piece.line}};
  const auto answer = session_.write(statements);
  if (!answer || !answer->ok) return failed(answer, statements, kNothingWritten);
  const json::Value& result = member(answer->body, "results").items.back();
  if (source_.at_prompt && !result.find("columns") && !sql_defines(piece.text))
    note(rows_changed(result));
  return show_results(answer->body, piece.line, "The statement was committed.");
}

int SqlShell::flush_batch() {
  batch_bytes_ = 0;
  const std::vector<SqlStatement> statements = std::exchange(batch_, {});
  return statements.empty() ? kDone : write_all(statements);
}

/// Commits `statements` in one transaction if possible. If a statement fails, or the batch is too
/// large or too slow, splits the batch, so that all statements before the first error are
/// committed.
int SqlShell::write_all(std::span<const SqlStatement> statements) {
  const auto answer = session_.write({statements.begin(), statements.end()});
  if (answer && answer->ok)
    return show_results(answer->body, statements.back().line,
                        "The statements up to this line were committed.");
  const bool statement_error = says(answer, Code::invalid_params) ||
                               says(answer, Code::too_large) || says(answer, Code::timed_out);
  const json::Value* const number =
      statement_error ? member(answer->body, "data").find("statement") : nullptr;
  const size_t good = number ? static_cast<size_t>(number->integer) - 1 : statements.size() / 2;
  if (!statement_error || good == 0 || good >= statements.size())
    return failed(answer, statements, kNothingWritten);
  const int code = write_all(statements.first(good));
  return code == kDone ? write_all(statements.subspan(good)) : code;
}

/// As in SQLite, the flag outlasts a rollback, and setting it needs no write access.
int SqlShell::set_flag(const SqlPiece& piece) {
  const std::string name = sql_pragma_name(piece.text);
  const std::optional<bool> on = sql_pragma_flag(piece.text);
  if (!on) return report_error(piece.line, fmt::format("PRAGMA {} takes ON or OFF.", name));
  if (const auto answer = session_.set_flag(name, *on); !answer || !answer->ok) {
    const SqlStatement statement{piece.text, {}, piece.line};
    return failed(answer, {&statement, 1}, "");
  }
  return open_ ? add(piece) : kDone;
}

/// Vacuums in steps, so that other writers do not wait and no size limit applies. Stops when a step
/// frees no pages.
int SqlShell::vacuum(const SqlPiece& piece) {
  if (open_) return report_error(piece.line, "VACUUM cannot run inside a transaction.");
  const std::vector<SqlStatement> step{{"PRAGMA incremental_vacuum(1000)", {}, piece.line}};
  for (int64_t before = 0;;) {
    const auto free = session_.query("PRAGMA freelist_count");
    if (!free || !free->ok) return failed(free, step, "");
    const int64_t now = member(free->body, "rows").items[0].items[0].integer;
    if (now == before) return kDone;
    before = now;
    const auto answer = session_.write(step);
    if (!answer || !answer->ok) return failed(answer, step, "Earlier VACUUM steps were committed.");
  }
}

// --- Output and errors ---

int SqlShell::show_results(const json::Value& answer, size_t line, std::string_view outcome) {
  bool cut_off = false;
  for (const json::Value& result : member(answer, "results").items) {
    if (result.find("columns")) {
      out_.write(sql_rows(result, mode_, headings_, out_.terminal(), csv_));
      out_.flush();  // so that messages on stderr appear after the rows
    }
    cut_off = cut_off || member_true(result, "more");
  }
  if (!cut_off) return kDone;
  return report_error(line,
                      fmt::format("{}{}{}", kRowsMissing, outcome.empty() ? "" : " ", outcome));
}

void SqlShell::print_sql(const std::string& sql) {
  out_.line(out_.terminal() ? clean_lines(sql) : sql);
}

std::string SqlShell::rows_changed(const json::Value& result) {
  return counted(member_integer(result, "changed"), "row") + " changed.";
}

int SqlShell::report_error(size_t line, std::string_view what, int code) {
  out_.flush();
  if (source_.at_prompt)
    note(what);
  else if (source_.name.empty() || line == 0)
    complain(source_.name.empty() ? std::string(what) : fmt::format("{}: {}", source_.name, what));
  else
    complain(fmt::format("{}, line {}: {}\nThe script stopped here. {}", source_.name, line, what,
                         session_.is_migration()
                             ? "Its migration was rolled back."
                             : "Earlier statements were run, later ones were not."));
  if (open_ && !source_.at_prompt && !interactive_) {
    open_->transaction.release();
    note("Nothing in the open transaction was written.");
  }
  return code;
}

int SqlShell::failed(const Result<Answer>& answer, std::span<const SqlStatement> statements,
                     std::string_view outcome, std::string_view advice) {
  if (!answer)
    return report_error(statements.empty() ? 0 : statements.front().line, message_of(answer),
                        answer.error().code == Code::invalid_params ? kUsage : kUnreachable);
  const json::Value& data = member(answer->body, "data");
  const Code code = code_of(answer->body);
  const auto number = static_cast<size_t>(member_integer(data, "statement", 1));
  size_t line = 0;
  if (number >= 1 && number <= statements.size())
    line = line_of(statements[number - 1], member_integer(data, "offset"));
  std::string what = without_statement_number(message_of(answer));
  if (code == Code::outcome_unknown)  // a rerun of the shell has a new idempotency key
    what =
        "The outcome is unknown: the transaction may still commit. Check the data before you run "
        "it again.";
  else if (!outcome.empty() && what.find("othing was ") == what.npos)
    what += ' ' + std::string(outcome);
  if (code == Code::too_large && what.find("split=true") != what.npos) advice = kSplitAdvice;
  if (!advice.empty()) what += '\n' + std::string(advice);
  if (const std::string_view next = next_step_after(answer->body); !next.empty())
    what += '\n' + std::string(next);
  return report_error(line, what, error_row(code).exit_code);
}

}  // namespace ptwop::ctl
