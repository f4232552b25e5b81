#include "sql/common/statements.h"

#include <fmt/format.h>

#include "base/json_lazy.h"
#include "sql/common/callbacks.h"
#include "sql/sqlite/regexp.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::sqldb {
namespace {

constexpr size_t kRowsMax = 100'000, kAnswerBytesMax = 4 << 20;
constexpr size_t kAllResultsBytesMax = 16 << 20;  ///< Of all statements in one request.
/// Leaves room for a schema change that rewrites 256 MiB of rows, with the overhead of their pages.
constexpr size_t kWrittenBytesMax = 320 << 20, kTempBytesMax = size_t{1} << 30;

/// SQLite cannot run VACUUM in a transaction. An incremental vacuum also returns all free pages.
std::string_view without_vacuum(std::string_view sql) {
  std::string_view rest = sql;
  if (!sql::take_verb(rest).is({"vacuum"})) return sql;
  if (std::string_view after = rest; sql::take_token(after).is({"main"})) rest = after;
  return sql::take_verb(rest).source.empty() ? "PRAGMA incremental_vacuum" : sql;
}

/// A stored migration may create a view or trigger that names REGEXP, because format 3
/// allowed those. It must still apply to new partitions.
Result<void> check_portable(const SqlTask& task, std::string_view text) {
  if (task.kind == SqlTask::Kind::migrate && sql::creates_view_or_trigger(text)) return {};
  return sql::check_no_stored_regexp(text);
}

}  // namespace

sql::Capacity transaction_capacity(const SqlPorts& ports, size_t range_pages) {
  return {.written_pages = kWrittenBytesMax / sql::kPageBytes,
          .temp_pages = kTempBytesMax / sql::kPageBytes,
          .range_pages = range_pages,
          .folder = ports.temp_folder};
}

sql::Bounds bounds_of(const SqlTask& task) {
  return {kRowsMax, kAnswerBytesMax, task.until_ms, task.abandoned};
}

Result<std::string> run_all(const SqlTask& task, sql::Connection& connection,
                            const RunStatement& run, sql::Spool* spool) {
  sql::Bounds bounds = bounds_of(task);
  bounds.functions = task.conversation.get();
  PTWOP_TRY(const json::Value statements, json::parse_list(task.statements));
  const json::Value* const session =
      statements.items.empty() ? nullptr : statements.items.front().find("session");
  if (session && connection.in_transaction()) connection.resume(*session);
  std::string out = R"({"results":[)";
  for (size_t i = 0; i < statements.items.size(); ++i) {
    const json::Value& statement = statements.items[i];
    const json::Value* const args = statement.find("args");
    if (i > 0) out += ',';
    if (i + 1 == statements.items.size()) bounds.spool = spool;
    const std::string& text = statement.find("sql")->text;
    Result<void> done =
        out.size() > kAllResultsBytesMax
            ? fail(Code::too_large,
                   "The earlier statements returned more than 16 MiB, so this one was not run. "
                   "Select fewer rows, or use sql.query.")
            : check_portable(task, text);
    if (done)
      done = run ? run(without_vacuum(text), args, bounds, out)
                 : connection.run(without_vacuum(text), args, bounds, out);
    if (!done) {
      Error error = done.error();
      if (statements.items.size() > 1)
        error.message = fmt::format("Statement {}: {}", i + 1, error.message);
      error.data += fmt::format(R"({}"statement":{})", error.data.empty() ? "" : ",", i + 1);
      return error;
    }
  }
  out += ']';
  if (session) out += R"(,"session":)" + connection.session();
  return out;
}

std::string with_token(std::string_view response, const std::string& at) {
  return fmt::format(R"({}"at":"{}"}})", response, at);
}

}  // namespace ptwop::sqldb
