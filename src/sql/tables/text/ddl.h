// Takes SQL text apart at its parentheses and commas. It accepts any text, so callers let SQLite
// check the syntax.
#pragma once
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "sql/sqlite/tokens.h"

namespace ptwop::tables {

/// Splits text into terms. A term is a token, or a pair of parentheses with all that is in them.
std::vector<sql::Token> terms_of(std::string_view text);
using Terms = std::span<const sql::Token>;
inline bool is_group(const sql::Token& term) {
  return term.source.size() > 1 && term.source.front() == '(';
}
/// Returns the text from the first term to the last.
std::string_view text_of(Terms terms);
/// Returns the comma-separated items in a group, without the whitespace and comments around them.
std::vector<std::string_view> items_of(const sql::Token& group);
/// Returns the name that begins each of them, in lower case.
std::vector<std::string> names_in(const sql::Token& group);
/// Returns the terms from the first that is one of these lower-case keywords, or none.
Terms from_word(Terms terms, std::initializer_list<std::string_view> words);
/// Whether one of the terms of `text` is one of them.
bool has_term(std::string_view text, std::initializer_list<std::string_view> words);
using sql::has_token;
/// Whether it has a SELECT, or `IN table`. SQLite's authorizer does not report all of those.
bool has_subquery(std::string_view text);
/// Returns a form of `text` that ignores whitespace, comments, the quoting of names, and case.
std::string normalized(std::string_view text);

size_t count_tokens(std::string_view text);

/// Returns the columns, in lower case, that a statement sets from their old value with +, - or ||.
std::set<std::string> incremented_columns(std::string_view sql);

/// Whether it is a PRAGMA that writes to the database's header, which is not replicated.
bool sets_header(std::string_view sql);

/// Returns the name after ON in a CREATE INDEX statement, or an empty string.
std::string table_of_index(std::string_view sql);

/// Returns the INSERT that fills the table of a `CREATE TABLE … AS`, or an empty string.
std::string as_insert(std::string_view sql);

/// Returns the column of `new.column`, or an empty string for any other expression.
std::string column_of_new(std::string_view expression);
/// Whether it is that, 1 or NULL.
bool is_plain_value(std::string_view expression);
/// Replaces each `new.column` with the result of `replace`, which takes the column's name.
std::string replace_new(std::string_view text,
                        const std::function<std::string(const std::string&)>& replace);

/// Returns the arguments of `CREATE VIRTUAL TABLE … USING fts5(…)`, or none for other statements.
std::vector<std::string_view> fts5_arguments(std::string_view sql);
/// Returns the value of its argument `name = value`.
std::optional<std::string> fts5_option(std::string_view sql, std::string_view name);

/// The parts of a CREATE TRIGGER statement.
struct TriggerText {
  std::string timing, event;  ///< before, after or instead, and insert, update or delete.
  std::string table;
  std::string_view head;       ///< All between its name and BEGIN.
  std::string_view condition;  ///< Empty if it has no WHEN.
  std::vector<std::string_view> statements;
};
/// Takes the statement as sqlite_schema stores it.
TriggerText split_trigger(std::string_view sql);

/// The parts of a CREATE TABLE statement.
struct TableText {
  std::string name;
  std::vector<std::string> columns, constraints;
  std::string options;  ///< What follows the closing parenthesis.
  bool operator==(const TableText&) const = default;
};
/// Returns nullopt unless `sql` has the form `CREATE TABLE name (…) …`.
std::optional<TableText> split_table(std::string_view sql);
std::string join_table(const TableText& text);

}  // namespace ptwop::tables
