#include "sql/sqlite/patterns.h"

#include <sqlite3.h>

#include <bit>
#include <cstring>
#include <memory>

#include "sql/sqlite/statement.h"
#include "sql/sqlite/tokens.h"
#include "sql/sqlite/watchdog.h"

namespace ptwop::sql {
namespace {

/// SQLite's own comparison takes at most about 0.2 s if the pattern has this many bytes after its
/// first wildcard, or if the product of the two lengths is as small as with such a pattern.
constexpr size_t kFastPatternBytes = 64;
constexpr int64_t kFastPatternProduct = int64_t{kFastPatternBytes} * kTextBytesMax;

/// Removes one character, and returns its code point; 0 at the end. Invalid UTF-8 yields the same
/// values as in SQLite.
uint32_t take_character(const char*& at) {
  const auto first = static_cast<unsigned char>(*at);
  if (first != 0) ++at;
  if (first < 0xc0) return first;
  uint32_t code = first & (0x7fU >> std::countl_one(first));
  for (; (*at & 0xc0) == 0x80; ++at) code = code << 6 | (static_cast<unsigned char>(*at) & 0x3fU);
  const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
  return code < 0x80 || is_surrogate || code == 0xfffe || code == 0xffff ? 0xfffd : code;
}

/// Removes the rest of a set such as `[^a-z]`, and returns whether it accepts `character`. A set
/// without its end accepts nothing.
bool take_set(const char*& at, uint32_t character) {
  const bool negated = *at == '^';
  if (negated) ++at;
  bool found = false;
  if (*at == ']') found = take_character(at) == character;
  for (uint32_t low = 0; *at != ']';) {
    const uint32_t member = take_character(at);
    if (member == 0) return false;
    if (member == '-' && low != 0 && *at != ']') {
      const uint32_t high = take_character(at);
      found |= low <= character && character <= high;
      low = 0;
    } else {
      found |= member == character;
      low = member;
    }
  }
  ++at;
  return found != negated;
}

/// Removes one element other than `any_text` from a pattern that is not empty. Returns whether it
/// accepts `character`.
bool take_element(const char*& at, uint32_t character, PatternSyntax syntax, uint32_t escape) {
  uint32_t wanted = take_character(at);
  if (wanted == escape)
    wanted = take_character(at);
  else if (wanted == static_cast<uint32_t>(syntax.set))
    return take_set(at, character);
  else if (wanted == static_cast<uint32_t>(syntax.any_character))
    return true;
  return wanted == character ||
         (syntax.ignores_case && wanted < 0x80 && character < 0x80 &&
          lower(static_cast<char>(wanted)) == lower(static_cast<char>(character)));
}

const char* characters_of(sqlite3_value* value) {
  return reinterpret_cast<const char*>(sqlite3_value_text(value));
}

/// The arguments are the pattern, the text, and optionally the escape character.
void compare_with_pattern(sqlite3_context* to, int count, sqlite3_value** args) {
  static const bool skips_blobs = sqlite3_compileoption_used("LIKE_DOESNT_MATCH_BLOBS") != 0;
  if (skips_blobs &&
      (sqlite3_value_type(args[0]) == SQLITE_BLOB || sqlite3_value_type(args[1]) == SQLITE_BLOB))
    return sqlite3_result_int(to, 0);
  const int pattern_bytes = sqlite3_value_bytes(args[0]);
  if (pattern_bytes > kPatternBytesMax)
    return sqlite3_result_error(to, "LIKE or GLOB pattern too complex", -1);
  uint32_t escape = 0;
  if (count == 3) {
    const char* given = characters_of(args[2]);
    if (!given) return;
    escape = take_character(given);
    if (escape == 0 || *given != '\0')
      return sqlite3_result_error(to, "ESCAPE expression must be a single character", -1);
  }
  const char *const pattern = characters_of(args[0]), *const text = characters_of(args[1]);
  if (!pattern || !text) return;
  const auto& syntax = *static_cast<const PatternSyntax*>(sqlite3_user_data(to));
  // sqlite3_strlike() is faster, but always ignores case, and no wildcard may be its escape.
  const bool delegates =
      syntax.ignores_case && escape != '%' && escape != '_' &&
      int64_t{pattern_bytes} * sqlite3_value_bytes(args[1]) <= kFastPatternProduct;
  const bool matches = delegates ? sqlite3_strlike(pattern, text, escape) == 0
                                 : matches_pattern(pattern, text, syntax, escape);
  if (Watch::interrupted()) return sqlite3_result_error_code(to, SQLITE_INTERRUPT);
  sqlite3_result_int(to, matches);
}

Result<void> add_pattern_function(sqlite3* connection, const char* name, int arity,
                                  const PatternSyntax& syntax) {
  return add_function(connection, name, arity, SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                      const_cast<PatternSyntax*>(&syntax), compare_with_pattern);
}

/// `sql` must have literals in place of its parameters.
bool has_slow_glob(std::string_view sql) {
  while (const Token token = take_token(sql)) {
    if (!token.is({"glob"})) continue;
    std::string_view rest = sql;
    Token pattern = take_token(rest);
    while (pattern.is({"("})) pattern = take_token(rest);
    Token next = take_token(rest);
    while (next.is({")"})) next = take_token(rest);
    if (pattern.type != Token::Type::string || next.is({"||", "->", "->>", "collate"})) return true;
    const size_t star = pattern.source.find('*');
    if (star != std::string_view::npos && pattern.source.size() - star > kFastPatternBytes)
      return true;
  }
  return false;
}

}  // namespace

// After a mismatch, only the last `any_text` takes one more character. An earlier one need not,
// because the last can absorb whatever that would skip.
bool matches_pattern(const char* pattern, const char* text, PatternSyntax syntax, uint32_t escape) {
  if (escape == static_cast<uint32_t>(syntax.any_text)) syntax.any_text = 0;
  const char *retry_pattern = nullptr, *retry_text = nullptr;
  for (;;) {
    if (*pattern != '\0' && *pattern == syntax.any_text) {
      if (*++pattern == '\0') return true;
      retry_pattern = pattern;
      retry_text = text;
    } else if (*text == '\0') {
      return *pattern == '\0';
    } else if (*pattern == '\0' || !take_element(pattern, take_character(text), syntax, escape)) {
      if (!retry_pattern || Watch::interrupted()) return false;
      take_character(retry_text);
      pattern = retry_pattern;
      text = retry_text;
    }
  }
}

// SQLite uses an index only for a function that it has marked as LIKE, and has no interface for
// that mark. The PRAGMA registers SQLite's function, and then marks whichever has the name. While a
// statement is running, the first step is refused, so it marks ours. The query planner then reads
// the wildcards from the first three bytes of the function's user data.
//
// If a version of SQLite behaves otherwise, results stay right, and `unit sql` fails.
Result<void> replace_like(sqlite3* connection, bool case_sensitive) {
  for (const int arity : {2, 3})
    PTWOP_CHECK(add_pattern_function(connection, "like", arity,
                                     case_sensitive ? kExactLikeSyntax : kLikeSyntax));
  PTWOP_TRY(const Statement running, prepare(connection, "SELECT 1"));
  PTWOP_CHECK(next_row(running.get()));
  return checked(connection,
                 run_script(connection, case_sensitive ? "PRAGMA case_sensitive_like=ON"
                                                       : "PRAGMA case_sensitive_like=OFF"));
}

bool replace_glob_if_slow(sqlite3_stmt* statement) {
  if (!::strcasestr(sqlite3_sql(statement), "glob")) return false;
  // Null if the arguments make it longer than a value may be.
  const std::unique_ptr<char, void (*)(void*)> sql(sqlite3_expanded_sql(statement), sqlite3_free);
  if (sql ? !has_slow_glob(sql.get()) : !has_slow_glob(sqlite3_sql(statement))) return false;
  // SQLite prepares the statement again when it starts.
  return add_pattern_function(sqlite3_db_handle(statement), "glob", 2, kGlobSyntax).ok();
}

}  // namespace ptwop::sql
