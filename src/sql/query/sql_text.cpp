#include "sql/query/sql_text.h"

#include <cstdint>
#include <map>

#include "ipld/json_pointer.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::query {
namespace {

struct SqlToken : sql::Token {
  uint32_t group = 0;  ///< Index of the enclosing "(", plus one; 0 at the top level.

  bool is_literal() const { return type == Type::string || type == Type::number; }
  bool is_comparison() const {
    return is({"=", "==", "!=", "<>", "<", "<=", ">", ">=", "like", "glob", "between"});
  }
  bool precedes_condition() const {
    return is({"where", "and", "or", "not", "on", "having", "when", "("});
  }
};

std::vector<SqlToken> tokens_of(std::string_view rest) {
  std::vector<SqlToken> tokens;
  uint32_t group = 0;
  while (const sql::Token token = sql::take_token(rest)) {
    if (tokens.size() > kSqlTokensMax) break;
    if (token.source == ")" && group > 0) group = tokens[group - 1].group;
    tokens.push_back({token, group});
    if (token.source == "(") group = static_cast<uint32_t>(tokens.size());
  }
  return tokens;
}

/// A token and its neighbours.
class TokenAt {
 public:
  TokenAt(const std::vector<SqlToken>& tokens, ptrdiff_t index) : tokens_(&tokens), index_(index) {}

  /// An empty token beyond either end.
  SqlToken operator[](ptrdiff_t distance) const {
    const ptrdiff_t at = index_ + distance;
    return at >= 0 && at < std::ssize(*tokens_) ? (*tokens_)[static_cast<size_t>(at)] : SqlToken();
  }
  TokenAt moved(ptrdiff_t distance) const { return {*tokens_, index_ + distance}; }
  /// The token before the enclosing "(".
  TokenAt before_group() const { return {*tokens_, ptrdiff_t{(*this)[0].group} - 2}; }

 private:
  const std::vector<SqlToken>* tokens_;
  ptrdiff_t index_;
};

/// Whether the name is compared with constants, as in `name = 80`, `name IN (80, 443)` or `name IS
/// NULL`. As a string, it would give the same result for every row.
bool is_compared_with_constant(const TokenAt& name) {
  if (!name[-1].precedes_condition()) return false;
  TokenAt at = name.moved(name[1].is({"not"}) ? 2 : 1);
  if (at[0].is({"is", "isnull", "notnull", "null"})) return true;
  if (!at[0].is_comparison() && !at[0].is({"in"})) return false;
  at = at.moved(at[1].is({"(", "-"}) ? 2 : 1);
  const bool constant = at[0].is_literal() || at[0].type == SqlToken::Type::parameter ||
                        at[0].is({"true", "false"}) || at[0].source.starts_with('"');
  return constant && !at[1].is({"||", "."});
}

/// Whether the name, and not an expression with it, is compared with a numeric literal.
bool is_compared_with_number(const TokenAt& name) {
  const auto compares = [](const SqlToken& token) {
    return token.is({"in"}) || (token.is_comparison() && !token.is({"like", "glob"}));
  };
  const auto delimits = [](const SqlToken& token) {
    return token.type != SqlToken::Type::symbol || token.is({"", "(", ")", ",", ";"});
  };
  const TokenAt before = name.moved(name[-1].is({"."}) ? -3 : -1);
  if (compares(before[0])) return before[-1].type == SqlToken::Type::number && delimits(name[1]);
  TokenAt at = name.moved(name[1].is({"not"}) ? 2 : 1);
  if (!delimits(before[0]) || !compares(at[0])) return false;
  do at = at.moved(1);
  while (at[0].is({"(", "-"}));
  return at[0].type == SqlToken::Type::number && !at[1].is({"||"});
}

enum class NameUse : uint8_t { column, string, either };

/// Decides how a name on the right of `comparison` is most likely meant.
NameUse use_of_operand(const TokenAt& comparison, bool path) {
  const TokenAt left = comparison.moved(comparison[-1].is({"not"}) ? -2 : -1);
  const bool constant = left[0].is_literal() || (path && left[0].type == SqlToken::Type::parameter);
  if (constant && (left[-1].precedes_condition() || left[-1].is({"select", ","})))
    return path || !comparison[0].is({"in"}) ? NameUse::column : NameUse::either;
  if (comparison[0].is({"=", "==", "in", "like", "glob"})) return NameUse::string;
  return left[0].is({"id"}) && !left[-1].is({"."}) ? NameUse::string : NameUse::either;
}

/// How a quoted name is most likely meant.
NameUse use_of_name(const TokenAt& name, std::string_view text) {
  if (!name[0].source.starts_with('"') || name[-1].is({"."})) return NameUse::column;
  const bool aggregated =
      name[-1].is({"("}) && name[1].is({")"}) && name[-2].is({"sum", "total", "avg", "min", "max"});
  const bool sorted = (name[-1].is({"by"}) && !name[1].is({"||"}) && !name[1].is_comparison() &&
                       !name[1].is({"in"})) ||
                      (name[-1].is({","}) && name[1].is({"asc", "desc"}));
  if (aggregated || sorted || is_compared_with_constant(name)) return NameUse::column;
  const bool path = text.starts_with('/');
  if (text.ends_with('/')) return NameUse::string;
  if (name[-1].is_comparison()) return use_of_operand(name.moved(-1), path);
  const TokenAt owner = name.before_group();
  const bool in_list = name[-1].is({"(", ","}) && name[0].group > 0 && !owner[2].is({"select"});
  if (in_list && owner[0].is({"in"})) return use_of_operand(owner, path);
  if (name[-1].is({"and"}) && name[-3].is({"between"})) return use_of_operand(name.moved(-3), path);
  const bool operand = name[-1].is({"||", "is", "then", "else"}) || name[1].is({"||"}) ||
                       (in_list && (name[-1].is({","}) || owner[0].is({"values"})));
  return path && !operand ? NameUse::column : NameUse::either;
}

/// Whether the name is in a column's position: it is not a table, such as a channel's address, and
/// not an alias.
bool may_be_path(const TokenAt& name, const std::string& text) {
  const bool table = (name[-1].is({"from"}) && !name[-2].is({"distinct"})) ||
                     name[-1].is({"join"}) || name[1].is({"."}) || text.starts_with("/ptwop/baf");
  return !table && !name[-1].is({"as"}) && text.starts_with('/') && ipld::valid_pointer(text);
}

void note_keywords(const TokenAt& at, SqlText& out) {
  out.has_collate |= at[0].is({"collate"});
  out.takes_first_rows |=
      at[0].is({"limit", "exists"}) || (at[0].is({"min", "max"}) && at[1].is({"("}));
  out.has_window |= at[0].is({"over"}) && at[-1].is({")"});
  out.names_partition |= at[0].is({"partition", "\"partition\"", "[partition]", "`partition`"});
  const bool star = at[0].is({"*"}) && at[-1].is({"select", "distinct", "all", ",", "."}) &&
                    !(at[-2].is({"("}) && at[-3].is({"exists"}));
  out.has_star |= star || at[0].is({"natural"});
  out.has_nested_star |= star && at[0].group > 0;
}

void note_row_values(const std::vector<SqlToken>& tokens, SqlText& out) {
  std::set<uint32_t> row_values;  // by their `group`
  std::set<uint32_t> lists;       // groups that have a comma
  std::set<std::string> aliases;
  const auto name_of = [](const SqlToken& token) {
    return lower(token.type == SqlToken::Type::word ? std::string(token.source) : token.unquoted());
  };
  for (ptrdiff_t i = 0; i < std::ssize(tokens); ++i) {
    const TokenAt at(tokens, i);
    if (at[0].is({","})) lists.insert(at[0].group);
    if (at[-1].is({"as"})) aliases.insert(name_of(at[0]));
    out.renames_columns |= at[0].is({"with"}) || (at[0].is({"("}) && at[-1].is({"from", "join"})) ||
                           (at[0].is({"select"}) && at[-2].is({","}));
    if (!at[0].is({")"}) || !at[1].is({"in"})) continue;
    const TokenAt last = at.moved(-1);
    const SqlToken owner = last.before_group()[0];
    const bool is_call = owner.type == SqlToken::Type::word && !owner.precedes_condition();
    if (!is_call && lists.contains(last[0].group)) row_values.insert(last[0].group);
  }
  for (const SqlToken& token : tokens)
    if (token.type != SqlToken::Type::symbol && row_values.contains(token.group))
      out.row_value_names.insert(name_of(token));
  for (const std::string& name : out.row_value_names) out.renames_columns |= aliases.contains(name);
}

}  // namespace

SqlText scan_sql(std::string_view sql) {
  const std::vector<SqlToken> tokens = tokens_of(sql);
  SqlText out;
  out.too_long = tokens.size() > kSqlTokensMax;
  if (out.too_long) return out;
  note_row_values(tokens, out);
  std::map<std::string, size_t> path_index;
  size_t copied = 0;
  for (ptrdiff_t i = 0; i < std::ssize(tokens); ++i) {
    const TokenAt at(tokens, i);
    const SqlToken token = at[0];
    note_keywords(at, out);
    if (token.type != SqlToken::Type::name) continue;
    const std::string text = token.unquoted();
    const NameUse use = use_of_name(at, text);
    if (may_be_path(at, text)) {
      const auto [known, added] = path_index.try_emplace(text, out.paths.size());
      if (added) out.paths.push_back({text, true});
      out.paths[known->second].may_be_string &= use == NameUse::string;
      if (is_compared_with_number(at)) out.compared_with_numbers.insert(text);
    }
    if (use != NameUse::column || !token.source.starts_with('"')) continue;
    const auto offset = static_cast<size_t>(token.source.data() - sql.data());
    out.strict.append(sql.substr(copied, offset - copied)) += '`';
    for (const char c : text) out.strict.append(c == '`' ? 2 : 1, c);
    out.strict += '`';
    copied = offset + token.source.size();
  }
  out.strict += sql.substr(copied);
  return out;
}

}  // namespace ptwop::query
