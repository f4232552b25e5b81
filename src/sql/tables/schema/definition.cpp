#include "sql/tables/schema/definition.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <fmt/ranges.h>
#include <map>
#include <numeric>

#include "ipld/cid.h"
#include "ipld/dag_cbor.h"

namespace ptwop::tables {
namespace {

constexpr size_t kNameBytesMax = 200;
constexpr std::string_view kDisplaced = "_displaced_";

Error refusal(std::string_view what, std::string_view why) {
  return fail(Code::invalid_params, "A tables channel cannot have {}, because {}.", what, why);
}

Error not_a_definition() {
  return refusal("triggers or virtual tables",
                 "replicas merge rows and do not repeat statements. Make the changes in your "
                 "program, or use a view or a channel with schema=own");
}

/// A longer definition could exceed SQLite's limits on length and memory.
Result<void> check_length(std::string_view sql) {
  if (sql.size() <= 64 << 10) return {};
  return fail(Code::invalid_params,
              "A definition in a tables channel may have at most 64 KiB. Split it into several.");
}

/// Returns the value that SQLite gives to existing rows when it adds a column with this default.
/// That is NULL if SQLite refuses the default as not constant.
Result<Bytes> constant_of(const std::string& expression, Affinity affinity) {
  constexpr std::array kTypes = {"BLOB", "TEXT", "NUMERIC", "INTEGER", "REAL"};
  PTWOP_TRY(const sql::Handle scratch, open_scratch({"CREATE TABLE t AS SELECT 1 AS old"}));
  // A bare name must not be in parentheses, and most other expressions must.
  for (const std::string& text : {expression, "(" + expression + "\n)"}) {
    const auto added =
        execute(scratch.get(), fmt::format("ALTER TABLE t ADD new {} DEFAULT {}",
                                           kTypes[static_cast<size_t>(affinity)], text));
    if (!added && added.error().code != Code::invalid_params) return added.error();
    if (!added) continue;
    PTWOP_TRY(const auto row, first_row(scratch.get(), "SELECT new FROM t"));
    return row->front();
  }
  return Bytes(kNullCell);
}

Result<void> read_columns(sqlite3* scratch, Definition& table) {
  std::map<int, size_t> key;
  std::map<size_t, std::string> defaults;
  size_t declared = 0;
  const bool is_strict = has_term(table.text.options, {"strict"});
  PTWOP_CHECK(execute(
      scratch, "SELECT name, type, \"notnull\", dflt_value, pk, hidden FROM pragma_table_xinfo(?)",
      [&](sqlite3_stmt* row) {
        const size_t position = declared++;
        if (sqlite3_column_int(row, 5) != 0) return true;  // A generated column.
        const int in_key = sqlite3_column_int(row, 4);
        if (in_key > 0) key[in_key] = table.columns.size();
        if (!text_at(row, 3).empty()) defaults[table.columns.size()] = text_at(row, 3);
        const bool is_any = is_strict && lower(text_at(row, 1)) == "any";
        table.columns.push_back(
            {.name = text_at(row, 0),
             .member = lower(text_at(row, 0)),
             .affinity = is_any ? Affinity::blob : sql::affinity_of(text_at(row, 1)),
             .not_null = sqlite3_column_int(row, 2) != 0,
             .in_key = in_key > 0,
             .position = position});
        return true;
      },
      table.name()));
  if (declared > table.columns.size() && !table.is_own)
    return refusal("generated columns", "an expression can fail on a merged row. Use a view");
  if (key.empty() && !table.is_own)
    return refusal("a table without a primary key",
                   "replicas identify rows by it. Create the table with a key, such as \"id "
                   "INTEGER PRIMARY KEY\", whose values are "
                   "generated at random");
  if (declared != table.text.columns.size()) return not_a_definition();
  for (Column& column : table.columns) {
    PTWOP_CHECK(check_name(column.name));
    // The type "" is reported like a missing one, but has numeric affinity.
    const auto terms = terms_of(table.text.columns[column.position]);
    if (terms.size() > 1 && terms[1].is_quoted() && terms[1].unquoted().empty())
      column.affinity = Affinity::numeric;
  }
  if (table.is_own && table.column_named(kHiddenKey))
    return refusal("a column named _rowid_", "it would hide the rowid. Rename it");
  for (const auto& [position, index] : key) table.key.push_back(index);
  table.has_hidden_key = key.empty();
  if (table.has_hidden_key) {
    table.key = {table.columns.size()};
    table.columns.push_back({kHiddenKey, kHiddenKey, Affinity::integer, false, true});
  }
  for (const auto& [index, expression] : defaults) {
    PTWOP_TRY(table.columns[index].fallback,
              constant_of(expression, table.columns[index].affinity));
  }
  order_members(table);
  return {};
}

std::string hash_of_key(std::string_view shape) {
  return hex(ipld::sha256(shape)).substr(0, kKeyHashDigits);
}

Result<void> read_key(sqlite3* scratch, Definition& table) {
  const bool has_rowid = !has_term(table.text.options, {"without"});
  table.is_keyed_by_rowid = has_rowid;
  PTWOP_TRY(const auto indexes,
            read_rows(scratch, "SELECT name, origin FROM pragma_index_list(?)", table.name()));
  for (const TextRow& index : indexes) {
    const bool is_key = index[1] == "pk";
    table.is_keyed_by_rowid &= !is_key;
    table.has_unique |= table.is_own && !is_key;
    if (is_key || !table.is_own) PTWOP_CHECK(check_index(scratch, index[0]));
  }
  std::string shape = fmt::format("{:d}{:d}", has_rowid, table.is_keyed_by_rowid);
  for (size_t i = 0; i < table.key.size(); ++i) {
    const Column& column = table.columns[table.key[i]];
    // SQLite 3.40 would pass this part of the key to the pre-update hook as a real.
    if (!has_rowid && table.columns[i].affinity == Affinity::real && table.key[i] != i)
      return refusal("this order of columns in a WITHOUT ROWID table",
                     "SQLite would report its keys inexactly. Declare the key's columns first");
    if (!table.is_keyed_by_rowid && column.position != table.key[i])
      return refusal("a generated column before a column of the key",
                     "SQLite would report its keys wrongly. Declare the key's columns first");
    shape += fmt::format("{}{}{}", kSeparator, static_cast<int>(column.affinity), column.member);
  }
  const std::string hash = hash_of_key(shape);
  std::string name = lower(table.name());
  if (const std::string suffix = std::string(kDisplaced) + hash; name.ends_with(suffix))
    name.resize(name.size() - suffix.size());
  PTWOP_CHECK(check_name(name));
  table.prefix = name + kSeparator + hash;
  return {};
}

void add_unique_names(Definition& table, std::string_view text) {
  while (const sql::Token token = sql::take_token(text))
    table.unique_names.insert(lower(name_of(token)));
}

/// Takes a column's definition, or a constraint. SQLite has checked its syntax.
void read_constraints(Definition& table, std::string_view text, bool is_column) {
  const auto terms = terms_of(text);
  for (size_t i = 0; i < terms.size(); ++i) {
    if (terms[i].is({"unique"})) add_unique_names(table, terms[is_column ? 0 : i + 1].source);
    if (!terms[i].is({"references"})) continue;
    ForeignKey key{name_of(terms[i + 1]),
                   is_column ? std::vector{name_of(terms[0])} : names_in(terms[i - 1])};
    if (i + 2 < terms.size() && is_group(terms[i + 2])) key.to = names_in(terms[i + 2]);
    for (std::string& name : key.from)
      if (const Column* const column = table.column_named(name)) name = column->name;
    table.foreign_keys.push_back(std::move(key));
  }
}

/// Whether evaluating `condition` can fail or take long. Comparisons and arithmetic cannot.
bool has_calls(std::string_view condition) {
  for (sql::Token before; const sql::Token token = sql::take_token(condition); before = token) {
    const bool is_call = token.is({"("}) && before.type != sql::Token::Type::symbol &&
                         !before.is({"where", "and", "or", "not", "in", "is", "between"});
    if (is_call || token.is({"||", "->", "->>", "like", "glob", "match", "regexp"})) return true;
  }
  return false;
}

std::string joined_names(const Definition& table, const std::vector<size_t>& indexes,
                         std::string_view after, std::string_view between) {
  std::string out;
  for (const size_t index : indexes)
    out += fmt::format("{}{}{}", out.empty() ? "" : between,
                       sql::quote_name(table.columns[index].name), after);
  return out;
}

}  // namespace

void order_members(Definition& table) {
  table.member_order.resize(table.columns.size());
  std::iota(table.member_order.begin(), table.member_order.end(), 0);
  std::ranges::sort(table.member_order, ipld::key_in_order,
                    [&](size_t index) -> std::string_view { return table.columns[index].member; });
}

Result<void> check_name(const std::string& name) {
  if (!name.empty() && name.size() <= kNameBytesMax && valid_utf8(name) &&
      std::ranges::none_of(name, [](unsigned char c) { return c < ' '; }) &&
      !lower(name).starts_with("ptwop_"))
    return {};
  return fail(Code::invalid_params,
              "A name in a tables channel must have 1 to {} bytes and no control characters, and "
              "must not begin with \"ptwop_\". Change the name {}.",
              kNameBytesMax, sql::quote_name(valid_utf8(name) ? name : "?"));
}

const Column* Definition::column_named(std::string_view wanted) const {
  const auto found = std::ranges::find(columns, lower(std::string(wanted)),
                                       [](const Column& one) { return lower(one.name); });
  return found == columns.end() ? nullptr : &*found;
}

const Column* Definition::column_stored_as(std::string_view member) const {
  const auto found = std::ranges::find(columns, member, &Column::member);
  return found == columns.end() ? nullptr : &*found;
}

bool Definition::is_rowid(std::string_view wanted) const {
  if (const Column* const column = column_named(wanted)) return column->in_key && is_keyed_by_rowid;
  return sql::Token{.source = wanted}.is({"rowid", "oid", "_rowid_"});
}

int64_t Definition::start() const {
  const Value value = value_of(columns[key.front()].constant);
  return is_autoincrement && value.is_integer() ? std::max<int64_t>(value.integer, 0) : 0;
}

std::string Definition::displaced_name() const {
  return std::string(prefix).replace(prefix.find(kSeparator), 1, kDisplaced);
}

std::string Definition::column_list() const {
  std::vector<size_t> all(columns.size());
  std::iota(all.begin(), all.end(), 0);
  return joined_names(*this, all, "", ", ");
}

std::string Definition::key_list() const { return joined_names(*this, key, "", ", "); }

std::string Definition::key_condition() const {
  return joined_names(*this, key, " = ? COLLATE BINARY", " AND ");
}

std::string Definition::into_values() const {
  return fmt::format("INTO {} AS t ({}) VALUES ({})", sql::quote_name(name()), column_list(),
                     fmt::join(std::string(columns.size(), '?'), ", "));
}

std::string Definition::insert_or_find() const {
  return fmt::format("INSERT OR ABORT {0} ON CONFLICT DO UPDATE SET {1} = {1} RETURNING {2}",
                     into_values(), sql::quote_name(columns[key[0]].name), key_list());
}

std::string Definition::select(std::string_view what, std::string_view condition) const {
  return fmt::format("SELECT {} FROM {} WHERE {}", what, sql::quote_name(name()), condition);
}

std::string Definition::delete_by_key() const {
  return fmt::format("DELETE FROM {} WHERE {}", sql::quote_name(name()), key_condition());
}

Result<Definition> describe_table(std::string_view sql, SchemaKind kind) {
  PTWOP_CHECK(check_length(sql));
  auto text = split_table(sql);
  if (!text) return not_a_definition();
  Definition table{.sql = std::string(text_of(terms_of(sql))),
                   .text = std::move(*text),
                   .is_own = kind == SchemaKind::own};
  if (!table.is_own && has_term(table.text.options, {"strict"}))
    return refusal("STRICT tables",
                   "a merge must accept every value. Use CHECK (typeof(column) = …) instead");
  PTWOP_TRY(const sql::Handle scratch, open_scratch({table.sql}));
  PTWOP_TRY(const auto objects, read_objects(scratch.get()));
  if (objects != std::vector<SchemaObject>{{"table", table.name(), table.sql}})
    return not_a_definition();
  PTWOP_CHECK(read_columns(scratch.get(), table));
  PTWOP_CHECK(read_key(scratch.get(), table));
  for (const std::string& column : table.text.columns) read_constraints(table, column, true);
  for (const std::string& part : table.text.constraints) read_constraints(table, part, false);
  PTWOP_TRY(
      table.is_autoincrement,
      sql::finds_row(scratch.get(), "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'"));
  return table;
}

// Tools that rebuild a table may drop WITHOUT ROWID, or turn INTEGER into BIGINT. Neither counts as
// another key.
void apply_names(Definition& table, const StoredTable& stored) {
  for (Column& column : table.columns) {
    const StoredColumn& its = stored.columns.at(lower(column.name));
    column.member = its.member;
    column.constant = its.constant;
  }
  order_members(table);
  for (const auto& [name, column] : stored.columns) table.known_members.insert(column.member);
  std::string shape;
  for (const size_t index : table.key) {
    const Column& column = table.columns[index];
    shape +=
        fmt::format("{}{}{}", kSeparator,
                    static_cast<int>(std::min(column.affinity, Affinity::numeric)), column.member);
  }
  table.prefix = stored.name + kSeparator + hash_of_key(shape);
}

void add_index(Definition& table, const std::string& sql) {
  const bool is_unique = sql.starts_with("CREATE UNIQUE ");
  const auto terms = terms_of(sql);
  const auto columns = std::ranges::find_if(terms, is_group);
  table.has_unique |= is_unique;
  if (is_unique && columns != terms.end()) add_unique_names(table, columns->source);
  if (is_unique || has_calls(text_of({columns, terms.end()}))) table.strict_indexes.push_back(sql);
}

// SQLite also renames the table where its own constraints name it.
Result<Definition> displace(const Definition& table) {
  const std::string rename =
      fmt::format("ALTER TABLE {} RENAME TO {}", sql::quote_name(table.name()),
                  sql::quote_name(table.displaced_name()));
  PTWOP_TRY(const sql::Handle scratch, open_scratch({table.sql, rename}));
  PTWOP_TRY(const auto objects, read_objects(scratch.get()));
  return describe_table(objects.front().sql);
}

Result<SchemaObject> describe_object(std::string_view sql) {
  PTWOP_CHECK(check_length(sql));
  const auto terms = terms_of(sql);
  const bool is_view = sql.starts_with("CREATE VIEW ");
  const bool is_unique = sql.starts_with("CREATE UNIQUE INDEX ");
  if ((!is_view && !is_unique && !sql.starts_with("CREATE INDEX ")) || terms.size() < 5)
    return not_a_definition();
  SchemaObject object{is_view ? "view" : "index", name_of(terms[is_unique ? 3 : 2]),
                      std::string(text_of(terms))};
  PTWOP_CHECK(check_name(object.name));
  if (!is_view && has_calls(text_of(from_word(terms, {"where"}))))
    return refusal("functions, LIKE or || in the condition of an index",
                   "they can fail on a merged row. Use comparisons, or index all rows");
  return object;
}

Result<void> check_index(sqlite3* connection, const std::string& name) {
  constexpr const char* kFacts =
      "WITH part AS (SELECT * FROM pragma_index_xinfo(?1) WHERE key),"
      " its AS (SELECT t.name AS owner, i.* FROM sqlite_schema t, pragma_index_list(t.name) i"
      "   WHERE t.type = 'table' AND i.name = ?1 AND t.name = ifnull("
      "     (SELECT tbl_name FROM sqlite_schema WHERE type = 'index' AND name = ?1), t.name))"
      " SELECT (SELECT min(cid) < 0 OR count(DISTINCT cid) < count(*) FROM part), origin = 'pk',"
      "   \"unique\" AND EXISTS (SELECT 1 FROM pragma_table_xinfo(owner) WHERE pk AND cid NOT IN"
      "     (SELECT cid FROM part WHERE upper(coll) = 'BINARY')) FROM its";
  PTWOP_TRY(const auto rows, read_rows(connection, kFacts, name));
  if (rows.empty()) return {};
  const TextRow& facts = rows.front();
  const bool has_expression = facts[0] == "1", is_key = facts[1] == "1";
  const bool is_stricter_than_key = facts[2] == "1";
  if (has_expression)
    return refusal("an index with an expression or a repeated column",
                   "it can fail on a merged row. Store the value in a column, and index that");
  if (!is_stricter_than_key) return {};
  if (!is_key)
    return refusal("UNIQUE beyond the primary key",
                   "two devices can write the same value offline. Make the value the primary key, "
                   "use a plain index, or use a channel with schema=own");
  return refusal("a primary key with a collation",
                 "replicas compare keys byte by byte. Store the key in one form, such as lower "
                 "case");
}

}  // namespace ptwop::tables
