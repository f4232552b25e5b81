// The shell's BEGIN, COMMIT, ROLLBACK and savepoints, and the statements between them.
#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "ctl/sql/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::ctl {

int SqlShell::begin(const SqlPiece& piece) {
  if (open_)
    return report_error(piece.line,
                        "A transaction is already open. End it with COMMIT or ROLLBACK.");
  open_.emplace(session_, piece.line);
  std::string_view rest = piece.text;
  if (sql::take_token(rest).is({"begin"}) && sql::take_token(rest).is({"immediate", "exclusive"})) {
    if (const auto locked = open_->transaction.lock(); !locked || !locked->ok) {
      open_.reset();
      const SqlStatement statement{piece.text, {}, piece.line};
      return failed(locked, {&statement, 1}, "No transaction was begun.");
    }
    if (source_.at_prompt) note("Writers on all machines now wait for COMMIT or ROLLBACK.");
    return kDone;
  }
  if (source_.at_prompt)
    note(
        "Until COMMIT, each statement is only a dry run. COMMIT runs them all again as one "
        "transaction, against the data at that time.");
  return kDone;
}

/// As in SQLite, a SAVEPOINT outside a transaction begins one, and its RELEASE commits.
int SqlShell::savepoint(SqlKind kind, const SqlPiece& piece) {
  const bool outermost = !open_ && kind == SqlKind::savepoint;
  if (!open_ && !outermost) return write(piece);  // SQLite reports the missing savepoint
  if (outermost) {
    begin(piece);
    open_->by_savepoint = true;
  }
  const std::string name = lower(sql_unquoted(sql_tokens(piece.text).back()));
  std::vector<std::string>& names = open_->savepoints;
  const auto found = std::find(names.rbegin(), names.rend(), name);
  const bool commits = kind == SqlKind::release && open_->by_savepoint && found != names.rend() &&
                       found.base() == names.begin() + 1;
  if (commits) return commit(piece);
  if (const int code = add(piece); code != kDone) {
    if (outermost) open_.reset();
    return code;
  }
  if (kind == SqlKind::savepoint)
    names.push_back(name);
  else if (found != names.rend())
    names.erase(found.base() - (kind == SqlKind::release ? 1 : 0), names.end());
  return kDone;
}

void SqlShell::begin_migration() {
  session_.set_migration();
  open_.emplace(session_, 0);
}

int SqlShell::nest(SqlKind kind, const SqlPiece& piece) {
  if (open_->is_nested == (kind == SqlKind::begin))
    return report_error(piece.line, open_->is_nested ? "A transaction is already open."
                                                     : "No transaction is open.");
  open_->is_nested = !open_->is_nested;
  open_->line = piece.line;
  if (kind == SqlKind::rollback)
    open_->transaction.add({"ROLLBACK TO ptwop_script", {}, piece.line});
  return add({piece.line, open_->is_nested ? "SAVEPOINT ptwop_script" : "RELEASE ptwop_script"});
}

int SqlShell::add(const SqlPiece& piece) {
  SqlTransaction& transaction = open_->transaction;
  const SqlKind kind = sql_kind(piece.text);
  transaction.add({piece.text, {}, piece.line});
  if (!source_.at_prompt) {
    open_->rows_pending |=
        kind == SqlKind::query || lower(piece.text).find("returning") != std::string::npos;
    return transaction.has_full_request() ? run_pending() : kDone;
  }
  // A person who is typing must not block other writers without asking for it.
  const auto answer = transaction.run();
  transaction.pause();
  if (transaction.is_immediate() && !transaction.is_open()) {  // It has lost the lock.
    const int code = failed(answer, transaction.statements(), "");
    note("The transaction was rolled back. Nothing in it was written.");
    open_.reset();
    return code;
  }
  if (!answer || !answer->ok) {
    const int code = failed(answer, transaction.statements(),
                            "The statement was discarded. The transaction is still open.");
    transaction.remove_last();
    return code;
  }
  if (kind == SqlKind::query && !transaction.is_immediate()) transaction.remove_last();
  const json::Value& result = member(answer->body, "results").items.back();
  if (kind == SqlKind::write && !result.find("columns") && !sql_defines(piece.text))
    note(fmt::format("{} (Not written until COMMIT.)", rows_changed(result)));
  return show_results(answer->body, piece.line, "");
}

int SqlShell::run_pending() {
  if (!open_ || !open_->transaction.has_pending()) return kDone;
  open_->rows_pending = false;
  const auto answer = open_->transaction.run();
  if (!answer || !answer->ok) return transaction_failed(answer);
  return show_results(answer->body, open_->transaction.statements().back().line, "");
}

int SqlShell::commit(const SqlPiece& piece) {
  if (!open_) return report_error(piece.line, "No transaction is open. BEGIN starts one.");
  if (const int code = restore_virtual_tables(); code != kDone) return code;
  const size_t count = open_->transaction.statements().size();
  if (count == 0) {
    open_->transaction.release();
    open_.reset();
    if (source_.at_prompt) note("The transaction was empty. Nothing was written.");
    return kDone;
  }
  const auto answer = open_->transaction.commit();
  if (!answer || !answer->ok) return transaction_failed(answer);
  open_.reset();
  if (source_.at_prompt) note(fmt::format("Committed {}.", counted(count, "statement")));
  return show_results(answer->body, piece.line, "The transaction was committed.");
}

int SqlShell::rollback(const SqlPiece& piece) {
  if (!open_) return report_error(piece.line, "No transaction is open. Nothing was changed.");
  // A script's queries print their rows even if the transaction is rolled back.
  if (const int code = source_.at_prompt ? kDone : run_pending(); code != kDone) return code;
  open_->transaction.release();
  open_.reset();
  if (source_.at_prompt) note("Rolled back. Nothing was written.");
  return kDone;
}

/// Reports an error in the open transaction. In a script, also discards the transaction.
int SqlShell::transaction_failed(const Result<Answer>& answer) {
  if (source_.at_prompt)
    return failed(answer, open_->transaction.statements(),
                  "Nothing in the transaction was written. It is still open: COMMIT retries it, "
                  "ROLLBACK discards it.");
  open_->transaction.release();
  const std::vector<SqlStatement> statements = open_->transaction.take_statements();
  open_.reset();
  const bool too_much = says(answer, Code::too_large) || says(answer, Code::timed_out) ||
                        says(answer, Code::not_found);
  return failed(answer, statements, "Nothing in its transaction was written.",
                too_much && !session_.is_migration()
                    ? "If the transaction is too large, load the SQLite file itself with "
                      "`ptwopctl sql import CHANNEL FILE`, or remove BEGIN and COMMIT to "
                      "write the script in steps."
                    : "");
}

/// Rolls back a transaction that is still open at the end of a script, and reports it as an error.
int SqlShell::abandon() {
  if (const int code = run_pending(); code != kDone) return code;
  const size_t line = open_->line;
  const bool by_savepoint = open_->by_savepoint;
  open_->transaction.release();
  open_.reset();
  return report_error(
      line,
      fmt::format("The transaction that begins on this line has no {}: nothing in it was written.",
                  by_savepoint ? "RELEASE" : "COMMIT"));
}

}  // namespace ptwop::ctl
