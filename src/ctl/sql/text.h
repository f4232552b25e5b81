// SQL text in the shell: splits scripts, classifies statements and quotes names.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/sqlite/tokens.h"

namespace ptwop::ctl {

/// Counts LF, CRLF and CR as one line end each.
size_t count_line_ends(std::string_view text);

/// A statement without its `;`, or a line that begins with a dot.
struct SqlPiece {
  size_t line = 1;  ///< The line on which it begins, from 1.
  std::string text;
  bool command = false;  ///< True for a dot command.
};

/// Splits incrementally supplied text into statements and dot commands. A `;` inside a string,
/// comment or trigger body does not end a statement. Line ends (LF, CRLF or CR) become LF. Inside
/// quotes a lone CR is data. So is CRLF, once the script has shown that its lines end with LF.
class SqlText {
 public:
  /// For text that no editor has saved: keeps CRLF inside quotes from the start.
  void keep_quoted_crlf() { crlf_is_data_ = true; }
  void add(std::string_view text) { text_ += text; }
  /// Marks the end of the input. The last statement needs no `;`.
  void finish() { finished_ = true; }
  /// Returns the next complete statement or command, or nothing if there is none yet.
  std::optional<SqlPiece> next();
  /// Whether a statement, string or comment is incomplete and needs more input.
  bool begun() const { return begun_ || open_; }
  /// Whether the input ended inside a string or comment. next() does not return that statement.
  bool never_closed() const { return finished_ && open_; }
  /// Whether the input so far ends inside a string or comment.
  bool in_string_or_comment() const { return open_; }
  /// The size of the incomplete statement or command, after next() has returned nothing. Comments
  /// and white space before it do not count, and are not kept.
  size_t pending_bytes() const { return text_.size() - (begun_ ? first_ : 0); }
  size_t line() const { return line_; }
  /// Discards all buffered input, but keeps the line number.
  void clear() {
    const size_t line = line_;
    *this = {};
    line_ = line;
  }

 private:
  enum class Head : uint8_t { start, explain, create, trigger, other };
  void read(std::string_view word);
  std::optional<SqlPiece> scan();
  void drop_blanks();
  SqlPiece take(size_t end, bool command);

  std::string text_;
  bool finished_ = false, crlf_is_data_ = false;
  size_t line_ = 1;  ///< The first line of the current statement, or the line being scanned.
  size_t dropped_lines_ = 0;  ///< Line ends that drop_blanks() removed from the unfinished token.
  // Scanner state for the current statement:
  size_t first_ = 0, at_ = 0;  ///< Offsets in `text_` of its start and of the next token.
  bool begun_ = false, open_ = false;
  Head head_ = Head::start;
  bool after_semicolon_ = false, after_end_ = false;  ///< Within a trigger.
};

enum class SqlKind : uint8_t {
  query,
  write,
  begin,
  commit,
  rollback,
  vacuum,
  savepoint,
  release,
  rollback_to,
  flag,             ///< Sets a flag of the connection, as PRAGMA foreign_keys=… does.
  writable_schema,  ///< PRAGMA writable_schema=…
  edits_schema,     ///< Inserts into sqlite_schema, or creates sqlite_sequence.
};
SqlKind sql_kind(std::string_view statement);
/// Whether the statement is DDL: CREATE, DROP or ALTER.
bool sql_defines(std::string_view statement);

/// Whether the statement can share a transaction with adjacent statements without changing its
/// effect.
bool sql_can_be_batched(std::string_view statement);

/// Returns the tokens as written, without white space and comments.
std::vector<std::string_view> sql_tokens(std::string_view statement);
/// Removes a token's quotes and escapes. An unquoted word is returned unchanged.
std::string sql_unquoted(std::string_view token);
/// The name of a PRAGMA, in lower case and without quotes or a schema.
std::string sql_pragma_name(std::string_view pragma);
/// The value that a PRAGMA sets, if it is ON or OFF in one of SQLite's spellings.
std::optional<bool> sql_pragma_flag(std::string_view pragma);
/// The module of a CREATE VIRTUAL TABLE in lower case; "" for any other statement.
std::string sql_module(std::string_view statement);
/// The `content` option of an FTS5 table: another table's name, or "" for a contentless one.
std::optional<std::string> sql_fts5_content(std::string_view statement);
/// Appends a semicolon, first closing any trailing comment that would swallow it.
std::string sql_terminated(std::string_view statement);

/// Returns `name` as a SQL identifier, quoted only if necessary.
std::string sql_name(std::string_view name);
/// Returns `name` as a double-quoted SQL identifier.
std::string sql_quoted_name(std::string_view name);

/// Returns the completions for the last word of `before`: keywords, `names` (tables and columns)
/// and, at the start of a line, dot commands.
std::vector<std::string> sql_candidates(std::string_view before,
                                        const std::vector<std::string>& names,
                                        const std::vector<std::string>& commands);
/// Returns the offset at which the last word of `before` begins.
size_t sql_last_word(std::string_view before);

/// The expression that selects `column` (already quoted), with `b` before a blob and `t` before
/// text. A response shows a blob and text that is not UTF-8 in the same way.
std::string sql_select_marked(std::string_view column);

}  // namespace ptwop::ctl
