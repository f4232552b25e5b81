#include "sql/sqlite/schema_calls.h"

#include <utility>

#include "sql/sqlite/tokens.h"

namespace ptwop::sql {
namespace {

/// Whether a name that "(" follows is a table, view, module or type if it comes after `token`.
bool precedes_other_name(const Token& token) {
  return token.is({"table", "exists", "into", "references", "as", "."});
}

/// LIKE, GLOB, REGEXP and MATCH are operators between two expressions, and plain names elsewhere.
bool is_operator_call(const Token& before, const Token& token, const Token& next) {
  if (!token.is({"like", "glob", "regexp", "match"})) return false;
  if (next.type == Token::Type::string) return true;
  const bool operand_follows =
      !next.is({"", ",", ")", ";", ".", "=", "!=", "<>", "||", "as", "from", "is", "in"});
  const bool operand_precedes =
      (before.type != Token::Type::symbol || before.is({")"})) &&
      !before.is({"add",    "and",    "as",       "by",      "case",   "column", "constraint",
                  "drop",   "else",   "from",     "into",    "join",   "of",     "on",
                  "or",     "rename", "select",   "set",     "table",  "then",   "to",
                  "update", "when",   "distinct", "trigger", "exists", "where",  "references"});
  return operand_precedes && operand_follows;
}

}  // namespace

std::optional<RoutineName> find_schema_call(std::string_view sql, const NameFilter& wanted) {
  const Token verb = take_verb(sql);
  if (!verb.is({"create", "alter"})) return std::nullopt;
  Token before = take_token(sql);
  const bool creates_table = verb.is({"create"}) && before.is({"table"});
  // The header of a CREATE statement names the object and its table. It has no expressions.
  bool in_header = verb.is({"create"}) && !before.is({"trigger"});
  for (Token token = take_token(sql); !token.source.empty();) {
    const Token next = take_token(sql);
    // CREATE TABLE … AS SELECT stores the result of its query, but not the query.
    if (in_header && creates_table && token.is({"as"})) break;
    in_header &= !token.is({"(", "as"});
    const bool collation = before.is({"collate"});
    const bool call = token.is({"current_date", "current_time", "current_timestamp"}) ||
                      is_operator_call(before, token, next) ||
                      (next.is({"("}) && !precedes_other_name(before));
    if (!in_header && (collation || call))
      if (RoutineName name{lower(name_of(token)), collation}; wanted(name)) return name;
    before = std::exchange(token, next);
  }
  return std::nullopt;
}

bool creates_view_or_trigger(std::string_view sql) {
  return take_verb(sql).is({"create"}) && take_token(sql).is({"view", "trigger"});
}

}  // namespace ptwop::sql
