#include "sql/sqlite/regexp.h"

#include <re2/re2.h>
#include <sqlite3.h>

#include <memory>
#include <string>

#include "sql/sqlite/schema_calls.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/watchdog.h"

namespace ptwop::sql {
namespace {

/// A match cannot be interrupted. At worst it takes one step for each byte of the text and each
/// instruction of the compiled pattern.
constexpr int64_t kRegexpStepsMax = int64_t{1} << 27;
/// For a compiled pattern and its cache of states, which are not on SQLite's limited heap.
constexpr int64_t kRegexpMemoryMax = 2 << 20;

/// Keeps one pattern for each thread. SQLite's own cache for arguments would keep one for each
/// REGEXP in a statement, which may have thousands.
const RE2& compiled_pattern(std::string_view pattern) {
  thread_local std::unique_ptr<RE2> last;
  if (!last || last->pattern() != pattern) {
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(kRegexpMemoryMax);
    options.set_never_capture(true);
    last = std::make_unique<RE2>(std::string(pattern), options);
  }
  return *last;
}

void match_regexp(sqlite3_context* to, int, sqlite3_value** args) {
  if (sqlite3_value_type(args[0]) == SQLITE_NULL || sqlite3_value_type(args[1]) == SQLITE_NULL)
    return;
  if (Watch::interrupted()) return sqlite3_result_error_code(to, SQLITE_INTERRUPT);
  const auto* const pattern = reinterpret_cast<const char*>(sqlite3_value_text(args[0]));
  const auto* const text = reinterpret_cast<const char*>(sqlite3_value_text(args[1]));
  if (!pattern || !text) return sqlite3_result_error_nomem(to);
  const int pattern_bytes = sqlite3_value_bytes(args[0]), text_bytes = sqlite3_value_bytes(args[1]);
  if (pattern_bytes > kPatternBytesMax)
    return sqlite3_result_error(to, "a REGEXP pattern must not exceed 1000 bytes", -1);
  const RE2& expression = compiled_pattern({pattern, static_cast<size_t>(pattern_bytes)});
  if (!expression.ok())
    return sqlite3_result_error(to, ("invalid REGEXP pattern: " + expression.error()).c_str(), -1);
  if (int64_t{expression.ProgramSize()} * text_bytes > kRegexpStepsMax)
    return sqlite3_result_error(to, "the REGEXP pattern is too complex for a text this long", -1);
  sqlite3_result_int(to, RE2::PartialMatch({text, static_cast<size_t>(text_bytes)}, expression));
}

}  // namespace

Result<void> add_regexp(sqlite3* connection) {
  return add_function(connection, "regexp", 2, SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, nullptr,
                      match_regexp);
}

Result<void> check_no_stored_regexp(std::string_view sql) {
  const auto is_regexp = [](const RoutineName& used) {
    return !used.collation && used.name == "regexp";
  };
  if (!find_schema_call(sql, is_regexp)) return {};
  return fail(Code::invalid_params,
              "A schema cannot use REGEXP, because plain SQLite lacks it. The statement was not "
              "run. Use GLOB or LIKE there.");
}

}  // namespace ptwop::sql
