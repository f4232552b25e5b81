// Takes SQL text apart at its parentheses and commas. It accepts any text, so callers let SQLite
// check the syntax.
#pragma once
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
/// Whether one of the terms of `text` is one of these lower-case keywords.
bool has_term(std::string_view text, std::initializer_list<std::string_view> words);
/// Returns a form of `text` that ignores whitespace, comments, the quoting of names, and case.
std::string normalized(std::string_view text);

size_t count_tokens(std::string_view text);

/// Returns the columns, in lower case, that a statement sets from their old value with +, - or ||.
std::set<std::string> incremented_columns(std::string_view sql);

/// Returns the name after ON in a CREATE INDEX statement, or an empty string.
std::string table_of_index(std::string_view sql);

/// Returns the INSERT that fills the table of a `CREATE TABLE … AS`, or an empty string.
std::string as_insert(std::string_view sql);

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
