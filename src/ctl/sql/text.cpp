#include "ctl/sql/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/bytes.h"
#include "ctl/text.h"
#include "sql/sqlite/flags.h"

namespace ptwop::ctl {
namespace {

using TokenKind = sql::Token::Type;

constexpr size_t kBlankBytesKept = 1024;

constexpr auto kKeywords = std::to_array<std::string_view>(
    {"abort",   "add",        "after",     "all",           "alter",        "analyze",
     "and",     "as",         "asc",       "autoincrement", "before",       "begin",
     "between", "blob",       "by",        "cascade",       "case",         "cast",
     "check",   "collate",    "column",    "commit",        "conflict",     "constraint",
     "count",   "create",     "cross",     "current_date",  "current_time", "current_timestamp",
     "default", "deferrable", "deferred",  "delete",        "desc",         "distinct",
     "do",      "drop",       "each",      "else",          "end",          "escape",
     "except",  "exists",     "explain",   "filter",        "following",    "for",
     "foreign", "from",       "generated", "glob",          "group",        "having",
     "if",      "ignore",     "in",        "index",         "inner",        "insert",
     "instead", "integer",    "intersect", "into",          "is",           "isnull",
     "join",    "key",        "left",      "like",          "limit",        "natural",
     "not",     "nothing",    "notnull",   "null",          "offset",       "on",
     "or",      "order",      "outer",     "over",          "partition",    "pragma",
     "primary", "real",       "recursive", "references",    "reindex",      "rename",
     "replace", "restrict",   "returning", "rollback",      "row",          "rows",
     "select",  "set",        "strict",    "table",         "text",         "then",
     "to",      "trigger",    "union",     "unique",        "update",       "using",
     "values",  "view",       "virtual",   "when",          "where",        "window",
     "with",    "without"});

/// Returns the token at `at`. A CR also ends a `--` comment, as it ends the line in an editor.
sql::Token script_token(std::string_view text, size_t at) {
  text.remove_prefix(at);
  return sql::first_token(text.starts_with("--") ? text.substr(0, text.find_first_of("\r\n"))
                                                 : text);
}

bool has_bare_lf(std::string_view text) {
  for (size_t at = text.find('\n'); at != text.npos; at = text.find('\n', at + 1))
    if (at == 0 || text[at - 1] != '\r') return true;
  return false;
}

/// Replaces CRLF and CR with LF. Inside quotes a lone CR stays, and so does CRLF if `crlf_is_data`.
std::string with_lf_line_ends(std::string_view text, bool crlf_is_data) {
  if (text.find('\r') == text.npos) return std::string(text);
  std::string out;
  for (size_t at = 0; at < text.size();) {
    const sql::Token token = script_token(text, at);
    for (const size_t end = at + token.source.size(); at < end; ++at) {
      const bool crlf = text.substr(at, 2) == "\r\n";
      if (text[at] != '\r' || (token.is_quoted() && (crlf_is_data || !crlf)))
        out += text[at];
      else if (!crlf)
        out += '\n';
    }
  }
  return out;
}

/// Removes the next token from `rest`, and returns it in lower case, or "" at the end. Skips white
/// space and comments. For a quoted token, returns only its opening quote.
std::string take_word(std::string_view& rest) {
  const sql::Token token = sql::take_token(rest);
  return lower(std::string(token.is_bare() ? token.source : token.source.substr(0, 1)));
}

/// Classifies a statement that begins with WITH by the first verb outside parentheses.
SqlKind kind_after_with(std::string_view rest) {
  int depth = 0;
  for (std::string word = take_word(rest); !word.empty(); word = take_word(rest)) {
    depth += word == "(" ? 1 : word == ")" ? -1 : 0;
    if (depth > 0) continue;
    if (word == "select" || word == "values") return SqlKind::query;
    if (word == "insert" || word == "replace" || word == "update" || word == "delete") break;
  }
  return SqlKind::write;
}

/// Removes and returns the name of a PRAGMA, which `rest` must begin with.
std::string take_pragma_name(std::string_view& rest) {
  sql::Token name = sql::take_token(rest);
  if (std::string_view after = rest; sql::take_token(after).is({"."}))
    name = sql::take_token(rest = after);
  return lower(sql::name_of(name));
}

SqlKind kind_of_pragma(std::string_view rest) {
  const std::string name = take_pragma_name(rest), then = take_word(rest);
  if (sql::find_connection_flag(name) && (then == "=" || then == "(")) return SqlKind::flag;
  if (name == "writable_schema" && then == "=") return SqlKind::writable_schema;
  if (name == "incremental_vacuum" || name == "optimize") return SqlKind::write;
  const bool writes =
      name == "user_version" || name == "application_id" || name == "defer_foreign_keys";
  return then == "=" || (writes && then == "(") ? SqlKind::write : SqlKind::query;
}

}  // namespace

size_t count_line_ends(std::string_view text) {
  size_t count = 0;
  for (size_t at = 0; at < text.size(); ++at)
    count += text[at] == '\n' || (text[at] == '\r' && text.substr(at, 2) != "\r\n");
  return count;
}

// --- Splitting a script into statements ---

/// Tracks whether the statement is a CREATE TRIGGER, which ends only at `; END;`. The rules are
/// those of sqlite3_complete().
void SqlText::read(std::string_view word) {
  const std::string lowered = sql::is_word_byte(word[0]) ? lower(std::string(word)) : "";
  const bool same_head = (head_ == Head::explain && (lowered == "query" || lowered == "plan")) ||
                         (head_ == Head::create && (lowered == "temp" || lowered == "temporary"));
  if (head_ == Head::trigger) {
    after_end_ = after_semicolon_ && lowered == "end";
    after_semicolon_ = word == ";";
  } else if (head_ == Head::start && lowered == "explain") {
    head_ = Head::explain;
  } else if (head_ != Head::other && head_ != Head::create && lowered == "create") {
    head_ = Head::create;
  } else if (!same_head) {
    head_ = head_ == Head::create && lowered == "trigger" ? Head::trigger : Head::other;
  }
}

std::optional<SqlPiece> SqlText::next() {
  auto piece = scan();
  if (!piece && !begun_) drop_blanks();
  return piece;
}

/// Removes the comments and white space before the next statement. Of an unfinished one, only its
/// opening characters and its end stay.
void SqlText::drop_blanks() {
  text_.erase(0, std::exchange(at_, 0));
  if (text_.size() < kBlankBytesKept) return;
  const bool block = text_.starts_with("/*"), line = text_.starts_with("--") || text_[0] == '#';
  if (!block && !line && sql::first_token(text_.substr(0, 1)).type != TokenKind::blank) return;
  const size_t end = text_.size() - (text_.ends_with("\r\n") ? 2 : 1);
  const std::string_view dropped = std::string_view(text_).substr(0, end);
  dropped_lines_ += count_line_ends(dropped);
  crlf_is_data_ = crlf_is_data_ || has_bare_lf(dropped);
  text_.replace(0, end, block ? "/*" : line ? "--" : "");
}

std::optional<SqlPiece> SqlText::scan() {
  open_ = false;
  while (at_ < text_.size()) {
    const sql::Token token = script_token(text_, at_);
    const std::string_view lexeme = token.source;
    const size_t after = at_ + lexeme.size();
    // A token at the end of the buffer may continue in the next chunk of input.
    const bool whole = finished_ || after < text_.size() || lexeme == ";" || lexeme.ends_with('\n');
    if (token.type == TokenKind::open || !whole) {
      open_ = token.type == TokenKind::open;
      return std::nullopt;
    }
    if (token.type == TokenKind::blank) {
      if (!begun_) line_ += std::exchange(dropped_lines_, 0) + count_line_ends(lexeme);
      crlf_is_data_ = crlf_is_data_ || has_bare_lf(lexeme);
      at_ = after;
      continue;
    }
    if (!begun_) {
      first_ = at_;
      if (lexeme == "." || lexeme == "#") {
        const size_t end = text_.find_first_of("\r\n", at_);
        if (end == text_.npos && !finished_) return std::nullopt;
        SqlPiece line = take(std::min(end, text_.size()), true);
        if (line.text.front() == '#') continue;
        return line;
      }
      if (lexeme == ";") {
        at_ = after;
        continue;
      }
      begun_ = true;
    }
    if (lexeme == ";" && (head_ != Head::trigger || after_end_)) {
      SqlPiece piece = take(at_, false);
      text_.erase(0, 1);
      return piece;
    }
    read(lexeme);
    at_ = after;
  }
  if (!finished_ || !begun_) return std::nullopt;
  return take(text_.size(), false);
}

/// Removes the text before `end` from the buffer, and returns it as a statement or command.
SqlPiece SqlText::take(size_t end, bool command) {
  SqlPiece out{
      line_, with_lf_line_ends(std::string_view(text_).substr(first_, end - first_), crlf_is_data_),
      command};
  line_ += count_line_ends(out.text);
  out.text.erase(out.text.find_last_not_of(" \t\r\n\f") + 1);
  // A semicolon typed out of habit is not part of the last argument: `.import a.csv t;`.
  if (command && out.text.ends_with(';') && !out.text.ends_with("\\;")) out.text.pop_back();
  text_.erase(0, end);
  first_ = at_ = 0;
  begun_ = after_semicolon_ = after_end_ = false;
  head_ = Head::start;
  return out;
}

// --- Inspecting one statement ---

SqlKind sql_kind(std::string_view statement) {
  std::string_view rest = statement;
  const std::string word = take_word(rest);
  if (word == "select" || word == "values" || word == "explain") return SqlKind::query;
  if (word == "with") return kind_after_with(rest);
  if (word == "pragma") return kind_of_pragma(rest);
  if (word == "begin") return SqlKind::begin;
  if (word == "commit" || word == "end") return SqlKind::commit;
  if (word == "vacuum") return SqlKind::vacuum;
  if (word == "savepoint") return SqlKind::savepoint;
  if (word == "release") return SqlKind::release;
  if (word == "insert" || word == "create") {
    std::string name = take_word(rest);
    while (name == "into" || name == "table" || name == "if" || name == "not" || name == "exists")
      name = take_word(rest);
    const bool edits = word == "create" ? name == "sqlite_sequence"
                                        : name == "sqlite_schema" || name == "sqlite_master";
    return edits ? SqlKind::edits_schema : SqlKind::write;
  }
  if (word != "rollback") return SqlKind::write;
  for (std::string then = take_word(rest); !then.empty(); then = take_word(rest))
    if (then == "to") return SqlKind::rollback_to;
  return SqlKind::rollback;
}

bool sql_defines(std::string_view statement) {
  return sql::take_token(statement).is({"create", "drop", "alter"});
}

bool sql_can_be_batched(std::string_view statement) {
  // Foreign keys to a dropped table are checked at commit, and a PRAGMA may stay in effect until
  // then.
  return !sql::take_token(statement).is({"drop", "pragma"});
}

std::vector<std::string_view> sql_tokens(std::string_view statement) {
  std::vector<std::string_view> out;
  for (sql::Token token; !(token = sql::take_token(statement)).source.empty();)
    out.push_back(token.source);
  return out;
}

std::string sql_unquoted(std::string_view token) {
  if (token.size() < 2 || sql::is_word_byte(token[0])) return std::string(token);
  return sql::Token{.source = token}.unquoted();
}

std::string sql_pragma_name(std::string_view pragma) {
  sql::take_token(pragma);
  return take_pragma_name(pragma);
}

std::optional<bool> sql_pragma_flag(std::string_view pragma) {
  std::vector<std::string_view> tokens = sql_tokens(pragma);
  if (!tokens.empty() && tokens.back() == ")") tokens.pop_back();
  if (tokens.size() < 2 || (!tokens.end()[-2].starts_with('=') && tokens.end()[-2] != "("))
    return std::nullopt;
  const std::string value = lower(sql_unquoted(tokens.back()));
  if (value == "1" || value == "on" || value == "true" || value == "yes") return true;
  if (value == "0" || value == "off" || value == "false" || value == "no") return false;
  return std::nullopt;
}

std::string sql_module(std::string_view statement) {
  if (auto rest = statement; take_word(rest) != "create" || take_word(rest) != "virtual") return "";
  const std::vector<std::string_view> tokens = sql_tokens(statement);
  for (size_t i = 0; i + 1 < tokens.size(); ++i)
    if (lower(std::string(tokens[i])) == "using") return lower(sql_unquoted(tokens[i + 1]));
  return "";
}

std::optional<std::string> sql_fts5_content(std::string_view statement) {
  if (sql_module(statement) != "fts5") return std::nullopt;
  const std::vector<std::string_view> tokens = sql_tokens(statement);
  for (size_t i = 0; i + 2 < tokens.size(); ++i) {
    if (lower(std::string(tokens[i])) != "content" || tokens[i + 1] != "=") continue;
    return tokens[i + 2] == "," || tokens[i + 2] == ")" ? "" : sql_unquoted(tokens[i + 2]);
  }
  return std::nullopt;
}

std::string sql_terminated(std::string_view statement) {
  for (const char* const end : {";", "\n;"})
    if (std::string out = std::string(statement) + end; sql_tokens(out).back() == ";") return out;
  return std::string(statement) + "*/;";
}

std::string sql_quoted_name(std::string_view name) {
  std::string out = "\"";
  for (const char c : name) out += c == '"' ? "\"\"" : std::string(1, c);
  return out + '"';
}

std::string sql_name(std::string_view name) {
  const bool plain = !name.empty() && std::ranges::all_of(name, sql::is_word_byte) &&
                     name[0] != '$' && !(name[0] >= '0' && name[0] <= '9');
  const bool is_keyword = std::ranges::count(kKeywords, lower(std::string(name))) > 0;
  return plain && !is_keyword ? std::string(name) : sql_quoted_name(name);
}

size_t sql_last_word(std::string_view before) {
  size_t at = before.size();
  while (at > 0 && sql::is_word_byte(before[at - 1])) --at;
  // Include a name's opening quote, or the dot of a command at the start of the line.
  if (at > 0 && (before[at - 1] == '"' || (before[at - 1] == '.' && at == 1))) --at;
  return at;
}

std::vector<std::string> sql_candidates(std::string_view before,
                                        const std::vector<std::string>& names,
                                        const std::vector<std::string>& commands) {
  const std::string_view word = before.substr(sql_last_word(before));
  const std::string lowered = lower(std::string(word));
  std::vector<std::string> out;
  const auto add = [&](std::string what) {
    if (lower(what.substr(0, word.size())) == lowered) out.push_back(std::move(what));
  };
  if (word.starts_with('.')) {
    for (const std::string& command : commands) add(command);
    return out;
  }
  for (const std::string& name : names) {
    add(sql_name(name));
    if (word.starts_with('"')) add(sql_quoted_name(name));
  }
  // Match the case of the first typed letter: SELECT or select.
  const bool capitals = !word.empty() && word[0] >= 'A' && word[0] <= 'Z';
  if (!word.empty() && !before.starts_with('.'))
    for (const std::string_view keyword : kKeywords)
      add(capitals ? upper(keyword) : std::string(keyword));
  std::ranges::sort(out);
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

std::string sql_select_marked(std::string_view column) {
  return fmt::format(
      "CASE typeof({0}) WHEN 'blob' THEN CAST('b'||{0} AS BLOB) WHEN 'text' THEN 't'||{0} ELSE {0} "
      "END",
      column);
}

}  // namespace ptwop::ctl
