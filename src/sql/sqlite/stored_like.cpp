#include "sql/sqlite/stored_like.h"

#include <algorithm>
#include <optional>

#include "sql/sqlite/schema_calls.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::sql {
namespace {

/// Whether `rest` begins with a whole operand that is a literal without ASCII letters.
bool begins_with_caseless_pattern(std::string_view rest) {
  const Token pattern = take_token(rest), next = take_token(rest);
  return pattern.type == Token::Type::string && !next.is({"||", "->", "->>", "collate"}) &&
         std::ranges::none_of(pattern.source,
                              [](char c) { return lower(c) >= 'a' && lower(c) <= 'z'; });
}

bool depends_on_like_case(std::string_view sql) {
  std::string_view rest = sql;
  if (!take_verb(rest).is({"create", "alter"}) || creates_view_or_trigger(sql)) return false;
  std::string others;  // The statement, with the harmless uses of LIKE turned into comparisons.
  while (const Token token = take_token(sql))
    others.append(token.is({"like"}) && begins_with_caseless_pattern(sql) ? "=" : token.source) +=
        ' ';
  const auto is_like = [](const RoutineName& used) {
    return !used.collation && used.name == "like";
  };
  return find_schema_call(others, is_like).has_value();
}

}  // namespace

Result<void> check_schema_ignores_like_case(sqlite3* connection) {
  std::optional<std::string> name;
  PTWOP_CHECK(execute(connection,
                      "SELECT name, sql FROM sqlite_schema WHERE instr(lower(sql), 'like')",
                      [&](sqlite3_stmt* row) {
                        if (depends_on_like_case(text_at(row, 1))) name = text_at(row, 0);
                        return !name;
                      }));
  if (!name) return {};
  return fail(Code::invalid_params,
              "PRAGMA case_sensitive_like cannot be on, because the definition of {} uses LIKE, "
              "and must mean the same to all connections. The statement was not run. Turn the "
              "pragma off, and use GLOB in the query or in that definition.",
              quote_name(name->substr(0, 64)));
}

Result<void> check_definition_ignores_like_case(std::string_view sql) {
  if (!depends_on_like_case(sql)) return {};
  return fail(Code::invalid_params,
              "A table or index cannot use LIKE while PRAGMA case_sensitive_like is on, because it "
              "must mean the same to all connections. The statement was not run. Use GLOB there.");
}

}  // namespace ptwop::sql
