#include "sql/tables/schema/row_query.h"

namespace ptwop::tables {
namespace {

using Keywords = std::initializer_list<std::string_view>;

bool starts_with_word(Terms terms, Keywords words) { return !terms.empty() && terms[0].is(words); }

/// Removes the first term if it is one of `words`.
bool skip_word(Terms& terms, Keywords words) {
  if (!starts_with_word(terms, words)) return false;
  terms = terms.subspan(1);
  return true;
}

/// Removes and returns the terms before the first of `words`.
Terms take_until(Terms& terms, Keywords words) {
  size_t at = 0;
  for (; at < terms.size(); ++at) {
    const bool is_operator = at > 0 && terms[at].is({"from"}) && terms[at - 1].is({"distinct"});
    if (terms[at].is(words) && !is_operator) break;
  }
  return std::exchange(terms, terms.subspan(at)).first(at);
}

/// Removes the first term, and returns it as a name in lower case.
std::string take_name(Terms& terms) {
  return terms.empty() ? "" : lower(name_of(std::exchange(terms, terms.subspan(1))[0]));
}

bool starts_with_group(Terms terms) { return !terms.empty() && is_group(terms[0]); }

std::vector<sql::Token> terms_within(const sql::Token& group) {
  return terms_of(group.source.substr(1, group.source.size() - 2));
}

bool is_identifier(const sql::Token& term) {
  return term.type == sql::Token::Type::word || term.type == sql::Token::Type::name;
}

bool is_subquery(Terms terms) { return starts_with_word(terms, {"select", "values", "with"}); }

/// Returns conditions that all hold if `condition` does.
std::vector<Terms> conjuncts_of(Terms condition) {
  std::vector<Terms> conjuncts;
  size_t from = 0;
  int cases = 0, betweens = 0;
  for (size_t at = 0; at < condition.size(); ++at) {
    const sql::Token& term = condition[at];
    cases += term.is({"case"}) ? 1 : term.is({"end"}) && cases > 0 ? -1 : 0;
    if (cases > 0) continue;
    if (term.is({"or"})) return {};
    if (term.is({"between"})) ++betweens;
    if (!term.is({"and"})) continue;
    if (betweens > 0) {
      --betweens;
    } else {
      conjuncts.push_back(condition.subspan(from, at - from));
      from = at + 1;
    }
  }
  conjuncts.push_back(condition.subspan(from));
  return conjuncts;
}

class RowTracer {
 public:
  explicit RowTracer(const InsertedRow& row) : row_(row) {}

  std::optional<RowQuery> trace(std::string_view text) {
    const Columns columns = query(terms_of(text), {});
    if (!is_proven_) return std::nullopt;
    RowQuery out{{}, reads_table_, selects_ == 1 && selects_by_rowid_};
    for (const Output& column : columns) {
      out.origins.push_back(column.origin);
      out.is_copy &= !column.origin.empty();
    }
    return out;
  }

 private:
  static constexpr int kDepthMax = 100;

  struct Output {
    std::string name, origin;  ///< See RowQuery::origins.
  };
  using Columns = std::vector<Output>;
  /// An item of a FROM clause.
  struct Source {
    std::string alias;
    Columns columns;
    bool is_table = false;
    bool is_pinned = true;  ///< Its origins hold only if this is set.
  };
  /// The names that one SELECT, or one WITH, defines.
  struct Scope {
    const Scope* outer = nullptr;
    std::vector<Source> sources = {};
    std::map<std::string, Columns> common_tables = {};
  };
  struct Reference {
    const Source* source = nullptr;  ///< Null for `new`, and if the origin is unknown.
    std::string origin = {};
  };
  struct Equality {
    Reference left, right;
    const Source* only = nullptr;  ///< The ON of a LEFT JOIN restricts only its right side.
  };
  /// How a source is joined to those before it.
  struct Join {
    Terms on = {};
    std::vector<std::string> shared = {};  ///< The names after USING.
    bool is_left = false, is_right = false, is_natural = false;
  };
  /// Counts a level of parentheses while it lives.
  struct Level {
    explicit Level(RowTracer& of) : tracer(of) { of.is_proven_ &= ++of.depth_ <= kDepthMax; }
    ~Level() { --tracer.depth_; }
    RowTracer& tracer;
  };

  Columns give_up() {
    is_proven_ = false;
    return {};
  }

  std::string origin_named(const std::string& column) const {
    return row_.table.is_rowid(column) ? kHiddenKey : column;
  }

  static const Columns* common_table(const Scope* scope, const std::string& name) {
    for (; scope; scope = scope->outer)
      if (const auto found = scope->common_tables.find(name); found != scope->common_tables.end())
        return &found->second;
    return nullptr;
  }

  bool is_table(const std::string& name) const { return name == lower(row_.table.name()); }
  static bool is_json(const std::string& name) {
    return name == "json_each" || name == "json_tree";
  }

  std::optional<Reference> column_in(const Source& source, const std::string& name) const {
    const auto found = std::ranges::find(source.columns, name, &Output::name);
    if (found != source.columns.end()) return Reference{&source, found->origin};
    if (source.is_table && row_.table.is_rowid(name)) return Reference{&source, kHiddenKey};
    return std::nullopt;
  }

  /// An unqualified name of an outer query stays unknown, because an alias could hide it.
  Reference resolve(Terms terms, const Scope& scope) const {
    if (row_.is_last_insert && terms.size() == 2 && terms[0].is({"last_insert_rowid"}) &&
        is_group(terms[1]))
      return {nullptr, kHiddenKey};
    if (terms.empty() || !is_identifier(terms.back())) return {};
    const std::string name = lower(name_of(terms.back()));
    if (terms.size() == 1) {
      for (const Source& source : scope.sources)
        if (const auto found = column_in(source, name)) return *found;
      return {};
    }
    if (terms.size() != 3 || !terms[1].is({"."})) return {};
    const std::string alias = take_name(terms);
    if (alias == "new") return {nullptr, origin_named(name)};
    for (const Scope* at = &scope; at; at = at->outer)
      for (const Source& source : at->sources)
        if (source.alias == alias) return column_in(source, name).value_or(Reference());
    return {};
  }

  /// Checks the subqueries in an expression, and returns its origin.
  std::string expression(Terms terms, const Scope& scope) {
    const Level level(*this);
    std::string origin = resolve(terms, scope).origin;
    for (size_t at = 0; at < terms.size() && is_proven_; ++at) {
      if (terms[at].is({"in"}) && !starts_with_group(terms.subspan(at + 1))) give_up();
      if (!is_group(terms[at])) continue;
      const auto inner = terms_within(terms[at]);
      const Columns values =
          is_subquery(inner) ? query(inner, scope) : Columns{{"", expression(inner, scope)}};
      if (terms.size() == 1 && values.size() == 1) origin = values[0].origin;
    }
    return origin;
  }

  Columns query(Terms terms, const Scope& outer) {
    const Level level(*this);
    if (!is_proven_) return {};
    Scope scope{&outer};
    if (skip_word(terms, {"with"})) read_common_tables(terms, scope);
    std::optional<Columns> columns;
    do {
      skip_word(terms, {"all"});
      const Columns arm = select(take_until(terms, {"union", "intersect", "except"}), scope);
      if (!columns) columns = arm;
      if (columns->size() != arm.size()) return give_up();
      for (size_t i = 0; i < arm.size(); ++i)
        if ((*columns)[i].origin != arm[i].origin) (*columns)[i].origin.clear();
    } while (skip_word(terms, {"union", "intersect", "except"}));
    return *columns;
  }

  // A name is known only after its definition and hides no other, so recursion fails the proof.
  void read_common_tables(Terms& terms, Scope& scope) {
    skip_word(terms, {"recursive"});
    do {
      const std::string name = take_name(terms);
      const Terms names = take_until(terms, {"as"});
      while (skip_word(terms, {"as", "not", "materialized"})) continue;
      if (!starts_with_group(terms) || is_table(name) || is_json(name) ||
          common_table(&scope, name))
        return void(give_up());
      // SQLite resolves the aliases of outer queries at each use, where they may differ.
      Scope tables;
      for (const Scope* at = &scope; at; at = at->outer)
        tables.common_tables.insert(at->common_tables.begin(), at->common_tables.end());
      Columns columns = query(terms_within(terms[0]), tables);
      terms = terms.subspan(1);
      if (starts_with_group(names)) {
        const auto given = names_in(names[0]);
        columns.resize(given.size());
        for (size_t i = 0; i < given.size(); ++i) columns[i].name = given[i];
      }
      scope.common_tables[name] = std::move(columns);
    } while (skip_word(terms, {","}));
  }

  Columns values(Terms rows, const Scope& scope) {
    Columns columns;
    for (const sql::Token& row : rows) {
      if (!is_group(row)) continue;
      const auto items = items_of(row);
      for (size_t i = 0; i < items.size(); ++i) {
        const std::string origin = expression(terms_of(items[i]), scope);
        if (i == columns.size()) columns.push_back({"column" + std::to_string(i + 1), origin});
        if (columns[i].origin != origin) columns[i].origin.clear();
      }
    }
    return columns;
  }

  Columns select(Terms terms, const Scope& outer) {
    ++selects_;
    Scope scope{&outer};
    if (skip_word(terms, {"values"})) return values(terms, scope);
    if (!skip_word(terms, {"select"})) return give_up();
    skip_word(terms, {"distinct", "all"});
    const Terms items = take_until(terms, {"from", "where", "group", "having", "order", "limit"});
    Terms from = take_until(terms, {"where", "group", "having", "order", "limit"});
    Terms where = take_until(terms, {"group", "having", "order", "limit"});
    skip_word(where, {"where"});
    std::vector<Terms> expressions{where, terms};
    std::vector<Join> joins;
    if (skip_word(from, {"from"}))
      while (!from.empty() && is_proven_) joins.push_back(read_source(from, scope, expressions));
    if (!is_proven_) return {};
    const auto equalities = equalities_of(where, joins, scope);
    pin_sources(equalities, scope);
    selects_by_rowid_ = joins.size() == 1 && reads_table_ && terms.empty() &&
                        conjuncts_of(where).size() == 1 && !starts_with_group(where) &&
                        equalities.size() == 2 && equalities[0].left.origin == kHiddenKey;
    for (const Terms one : expressions) expression(one, scope);
    return result_columns(items, joins, scope);
  }

  /// Moves the first source of `from` to `scope`, and adds what it computes to `expressions`.
  Join read_source(Terms& from, Scope& scope, std::vector<Terms>& expressions) {
    const Keywords operators = {",",     "join", "natural", "left", "right",
                                "inner", "full", "outer",   "cross"};
    Join join;
    for (; starts_with_word(from, operators); from = from.subspan(1)) {
      join.is_left |= from[0].is({"left"});
      join.is_right |= from[0].is({"right", "full"});
      join.is_natural |= from[0].is({"natural"});
    }
    join.on = take_until(from, operators);
    Terms named = take_until(join.on, {"on", "using"});
    if (skip_word(join.on, {"using"}) && starts_with_group(join.on))
      join.shared = names_in(std::exchange(join.on, {})[0]);
    skip_word(join.on, {"on"});
    expressions.push_back(join.on);

    Source source;
    if (starts_with_group(named)) {
      source.columns = query(terms_within(named[0]), *scope.outer);
      named = named.subspan(1);
    } else {
      if (named.size() > 2 && named[0].is({"main"}) && named[1].is({"."})) named = named.subspan(2);
      source = source_named(take_name(named), scope);
      if (starts_with_group(named))
        expressions.push_back(std::exchange(named, named.subspan(1)).first(1));
    }
    skip_word(named, {"as"});
    if (!named.empty()) source.alias = take_name(named);
    if (!named.empty() || source.alias == "new") give_up();
    scope.sources.push_back(std::move(source));
    return join;
  }

  Source source_named(const std::string& name, const Scope& scope) {
    Source source{name, {}, is_table(name), !is_table(name)};
    if (source.is_table) {
      reads_table_ = true;
      for (const std::string& column : row_.columns)
        source.columns.push_back({column, origin_named(column)});
    } else if (is_json(name)) {
      for (const char* column : {"key", "value", "type", "atom", "id", "parent", "fullkey", "path"})
        source.columns.push_back({column, ""});
    } else {
      const Columns* const columns = common_table(&scope, name);
      source.columns = columns ? *columns : give_up();
    }
    return source;
  }

  /// Adds each equality in both directions.
  void add_equalities(Terms condition, const Scope& scope, const Source* only,
                      std::vector<Equality>& to) {
    const Level level(*this);
    if (!is_proven_) return;
    for (Terms rest : conjuncts_of(condition)) {
      if (rest.size() == 1 && is_group(rest[0])) {
        const auto inner = terms_within(rest[0]);
        if (!is_subquery(inner)) add_equalities(inner, scope, only, to);
        continue;
      }
      const Reference left = resolve(take_until(rest, {"=", "==", "in"}), scope);
      if (!skip_word(rest, {"=", "==", "in"})) continue;
      const Reference right = rest.size() == 1 && is_group(rest[0])
                                  ? resolve(terms_within(rest[0]), scope)
                                  : resolve(rest, scope);
      to.insert(to.end(), {{left, right, only}, {right, left, only}});
    }
  }

  std::vector<Equality> equalities_of(Terms where, const std::vector<Join>& joins,
                                      const Scope& scope) {
    std::vector<Equality> all;
    add_equalities(where, scope, nullptr, all);
    if (std::ranges::any_of(joins, &Join::is_right)) return all;
    for (size_t i = 0; i < joins.size(); ++i) {
      const Source* const only = joins[i].is_left ? &scope.sources[i] : nullptr;
      add_equalities(joins[i].on, scope, only, all);
      for (const std::string& name : joins[i].shared) {
        std::optional<Reference> left;
        for (size_t j = 0; j < i && !left; ++j) left = column_in(scope.sources[j], name);
        if (const auto right = column_in(scope.sources[i], name); left && right)
          all.insert(all.end(), {{*left, *right, only}, {*right, *left, only}});
      }
    }
    return all;
  }

  bool has_pinned_key(const Source& source, const std::vector<Equality>& equalities) const {
    std::set<std::string> known;
    for (const auto& [left, right, only] : equalities)
      if (left.source == &source && left.origin == right.origin && (!only || only == &source) &&
          (!right.source || right.source->is_pinned))
        known.insert(left.origin);
    return known.contains(kHiddenKey) || std::ranges::any_of(row_.unique_keys, [&](auto& key) {
             return std::ranges::includes(known, key);
           });
  }

  void pin_sources(const std::vector<Equality>& equalities, Scope& scope) {
    for (bool has_changed = true; std::exchange(has_changed, false);)
      for (Source& source : scope.sources)
        if (!source.is_pinned && has_pinned_key(source, equalities))
          has_changed = source.is_pinned = true;
    is_proven_ &= std::ranges::all_of(scope.sources, &Source::is_pinned);
  }

  Columns result_columns(Terms items, const std::vector<Join>& joins, const Scope& scope) {
    Columns columns;
    do {
      Terms item = take_until(items, {","});
      if (item.empty()) return give_up();
      if (!item.back().is({"*"})) {
        columns.push_back(result_column(item, scope));
        continue;
      }
      const std::string alias = item.size() > 1 ? take_name(item) : "";
      for (size_t i = 0; i < joins.size(); ++i) {
        if (alias.empty() && joins[i].is_natural) return give_up();
        for (const Output& column : scope.sources[i].columns)
          if (alias.empty() ? std::ranges::count(joins[i].shared, column.name) == 0
                            : alias == scope.sources[i].alias)
            columns.push_back(column);
      }
    } while (skip_word(items, {","}));
    return columns;
  }

  Output result_column(Terms item, const Scope& scope) {
    const std::string name = lower(name_of(item.back()));
    Terms value = take_until(item, {"as"});
    const bool has_bare_alias =
        item.empty() && value.size() > 1 && is_identifier(value.back()) &&
        !value.back().is({"isnull", "notnull"}) &&
        (is_group(value.end()[-2]) ||
         (value.size() == 2 && is_identifier(value[0]) && !value[0].is({"not"})) ||
         (value.size() == 4 && value[1].is({"."})));
    if (has_bare_alias) value = value.first(value.size() - 1);
    const bool has_name = !item.empty() || has_bare_alias || value.size() == 1 ||
                          (value.size() == 3 && value[1].is({"."}));
    return {has_name ? name : "", expression(value, scope)};
  }

  const InsertedRow& row_;
  bool is_proven_ = true, reads_table_ = false;
  bool selects_by_rowid_ = false;  ///< The last SELECT has the table alone, and no other condition.
  int selects_ = 0, depth_ = 0;
};

}  // namespace

std::optional<RowQuery> trace_row_query(std::string_view query, const InsertedRow& row) {
  return RowTracer(row).trace(query);
}

}  // namespace ptwop::tables
