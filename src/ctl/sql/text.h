// SQL as people write it: where a statement ends, what it does, how a name stands in one.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace ptwop::ctl {

struct SqlToken {
  enum class Kind : uint8_t {
    blank, /* white space, or a comment */
    word,
    quoted, /* a text, or a name in quotes */
    sign,
    open, /* a quote or a comment that does not end in this text */
  };
  Kind kind = Kind::blank;
  size_t end = 0;  ///< Behind it.
};
/// The one that begins at `at`, which is within `text`.
SqlToken sql_token(std::string_view text, size_t at);

/// Counts LF, CRLF and CR as one line end each.
size_t count_line_ends(std::string_view text);

/// A statement without its `;`, or a line that begins with a dot.
struct SqlPiece {
  size_t line = 1;  ///< Where it begins, from 1.
  std::string text;
  bool command = false;  ///< The line with the dot.
};

/// Takes text by pieces, gives statements. A `;` in a text, a comment or a trigger ends none.
/// Lines may end with LF, CRLF or CR. Statements get LF, but bytes inside quotes stay unchanged.
class SqlText {
 public:
  void add(std::string_view text) { text_ += text; }
  /// There is no more to come: the last statement needs no `;`.
  void finish() { finished_ = true; }
  /// The next one that is whole.
  std::optional<SqlPiece> next();
  /// A statement, a text or a comment has begun, and waits for its end.
  bool begun() const { return begun_ || open_; }
  /// It ended within a text or a comment that never did: nothing is run of it.
  bool never_closed() const { return finished_ && open_; }
  size_t line() const { return line_; }
  /// Forgets what has begun.
  void clear();

 private:
  enum class Head : uint8_t { start, explain, create, trigger, other };
  void read(const SqlToken& token, std::string_view word);
  SqlPiece take(size_t end, bool command);

  std::string text_;
  bool finished_ = false;
  size_t line_ = 1;  ///< Of the piece that has begun, or of what is looked at.
  // Of that piece:
  size_t first_ = 0, at_ = 0;  ///< Where it begins in `text_`; looked through up to here.
  bool begun_ = false, open_ = false;
  Head head_ = Head::start;
  bool after_semicolon_ = false, after_end_ = false;  ///< Within a trigger.
};

enum class SqlKind : uint8_t {
  ask,
  write,
  begin,
  commit,
  rollback,
  vacuum,
  savepoint,
  release,
  rollback_to,
  foreign_keys,    /* PRAGMA foreign_keys=… */
  writable_schema, /* PRAGMA writable_schema=… */
  edits_schema,    /* inserts into sqlite_schema, or creates sqlite_sequence */
};
SqlKind sql_kind(std::string_view statement);
/// Whether a statement may change what tables and columns there are.
bool sql_defines(std::string_view statement);

/// Whether the result is the same when it shares a transaction with its neighbours.
bool sql_can_be_batched(std::string_view statement);

/// All tokens but blanks, as they are written.
std::vector<std::string_view> sql_tokens(std::string_view statement);
/// The text or name that a token stands for.
std::string sql_unquoted(std::string_view token);
/// The value that a PRAGMA sets, if it is ON or OFF in one of SQLite's spellings.
std::optional<bool> sql_pragma_flag(std::string_view pragma);
/// The module of a CREATE VIRTUAL TABLE in lower case; "" for any other statement.
std::string sql_module(std::string_view statement);
/// The `content` option of an FTS5 table: another table's name, or "" for a contentless one.
std::optional<std::string> sql_fts5_content(std::string_view statement);
/// With a semicolon that no trailing comment swallows.
std::string sql_terminated(std::string_view statement);

/// CREATE INDEX, which changes as much as the table has rows.
bool sql_makes_index(std::string_view statement);

/// A name as it can stand in a statement: in quotes where it needs them.
std::string sql_name(std::string_view name);
/// Always in quotes.
std::string sql_quoted_name(std::string_view name);

/// What can stand for the last word of `before`, whole: keywords, `names` (tables and columns) and,
/// at the beginning of a line, commands.
std::vector<std::string> sql_candidates(std::string_view before,
                                        const std::vector<std::string>& names,
                                        const std::vector<std::string>& commands);
/// Where the last word begins.
size_t sql_last_word(std::string_view before);

}  // namespace ptwop::ctl
