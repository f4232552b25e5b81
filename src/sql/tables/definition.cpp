#include "sql/tables/definition.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <map>
#include <numeric>

#include "ipld/cid.h"
#include "ipld/dag_cbor.h"

namespace ptwop::tables {
namespace {

constexpr size_t kNameBytesMax = 200;
constexpr std::string_view kDisplaced = "_displaced_";

Error refusal(std::string_view what, std::string_view why) {
  return fail(Code::invalid_params,
              fmt::format("A tables channel cannot have {}, because {}.", what, why));
}

Error no_unique() {
  return refusal("UNIQUE beyond the primary key",
                 "two devices can write the same value offline. Make the value the primary key, "
                 "use a plain index, or use a sql channel");
}

Error not_a_definition() {
  return refusal("triggers or virtual tables",
                 "replicas merge rows and do not repeat statements. Make the changes in your "
                 "program, or use a view or a sql channel");
}

/// A longer definition could exceed SQLite's limits on length and memory.
Result<void> check_length(std::string_view sql) {
  if (sql.size() <= 64 << 10) return {};
  return fail(Code::invalid_params,
              "A definition in a tables channel may have at most 64 KiB. Split it into several.");
}

Result<void> check_name(const std::string& name) {
  if (!name.empty() && name.size() <= kNameBytesMax && valid_utf8(name) &&
      std::ranges::none_of(name, [](unsigned char c) { return c < ' '; }) &&
      !lower(name).starts_with("ptwop_"))
    return {};
  return fail(Code::invalid_params,
              fmt::format("A name in a tables channel must have 1 to {} bytes and no control "
                          "characters, and must not begin with \"ptwop_\". Change the name {}.",
                          kNameBytesMax, sql::quote_name(valid_utf8(name) ? name : "?")));
}

/// Returns the value that SQLite gives to existing rows when it adds a column with this default.
/// That is NULL if SQLite refuses the default as not constant.
Result<Bytes> constant_of(const std::string& expression, Affinity affinity) {
  constexpr std::array kTypes = {"BLOB", "TEXT", "NUMERIC", "INTEGER", "REAL"};
  PTWOP_TRY(const sql::Handle scratch, open_scratch());
  PTWOP_CHECK(execute(scratch.get(), "CREATE TABLE t AS SELECT 1 AS old"));
  Bytes cell(kNullCell);
  // A bare name must not be in parentheses, and most other expressions must.
  for (const std::string& text : {expression, "(" + expression + "\n)"}) {
    const auto added =
        execute(scratch.get(), fmt::format("ALTER TABLE t ADD new {} DEFAULT {}",
                                           kTypes[static_cast<size_t>(affinity)], text));
    if (!added && added.error().code != Code::invalid_params) return added.error();
    if (!added) continue;
    PTWOP_CHECK(execute(scratch.get(), "SELECT new FROM t", [&](sqlite3_stmt* row) {
      cell = cells_of(row).front();
      return false;
    }));
    break;
  }
  return cell;
}

Result<void> read_columns(sqlite3* scratch, Definition& table) {
  std::map<int, size_t> key;
  std::map<size_t, std::string> defaults;
  bool is_generated = false;
  PTWOP_CHECK(execute(
      scratch, "SELECT name, type, \"notnull\", dflt_value, pk, hidden FROM pragma_table_xinfo(?)",
      [&](sqlite3_stmt* row) {
        const int position = sqlite3_column_int(row, 4);
        if (position > 0) key[position] = table.columns.size();
        if (!text_at(row, 3).empty()) defaults[table.columns.size()] = text_at(row, 3);
        is_generated |= sqlite3_column_int(row, 5) != 0;
        table.columns.push_back({text_at(row, 0), lower(text_at(row, 0)),
                                 sql::affinity_of(text_at(row, 1)), sqlite3_column_int(row, 2) != 0,
                                 position > 0});
        return true;
      },
      table.name()));
  if (is_generated)
    return refusal("generated columns", "an expression can fail on a merged row. Use a view");
  if (key.empty())
    return refusal("a table without a primary key",
                   "replicas identify rows by it. Create the table with a key, such as \"id "
                   "INTEGER PRIMARY KEY\", whose values are "
                   "generated at random");
  if (table.columns.size() != table.text.columns.size()) return not_a_definition();
  for (size_t i = 0; i < table.columns.size(); ++i) {
    PTWOP_CHECK(check_name(table.columns[i].name));
    // The type "" is reported like a missing one, but has numeric affinity.
    const auto terms = terms_of(table.text.columns[i]);
    if (terms.size() > 1 && terms[1].is_quoted() && terms[1].unquoted().empty())
      table.columns[i].affinity = Affinity::numeric;
  }
  for (const auto& [position, index] : key) table.key.push_back(index);
  for (const auto& [index, expression] : defaults) {
    PTWOP_TRY(table.columns[index].fallback,
              constant_of(expression, table.columns[index].affinity));
  }
  table.member_order.resize(table.columns.size());
  std::iota(table.member_order.begin(), table.member_order.end(), 0);
  std::ranges::sort(table.member_order, ipld::key_in_order,
                    [&](size_t index) -> std::string_view { return table.columns[index].member; });
  return {};
}

Result<void> read_key(sqlite3* scratch, Definition& table) {
  const bool has_rowid = !has_term(table.text.options, {"without"});
  std::vector<std::string> indexes;
  table.is_keyed_by_rowid = has_rowid;
  PTWOP_CHECK(execute(
      scratch, "SELECT name, origin FROM pragma_index_list(?)",
      [&](sqlite3_stmt* row) {
        indexes.push_back(text_at(row, 0));
        table.is_keyed_by_rowid &= text_at(row, 1) != "pk";
        return true;
      },
      table.name()));
  for (const std::string& index : indexes) PTWOP_CHECK(check_index(scratch, index));
  std::string shape = fmt::format("{:d}{:d}", has_rowid, table.is_keyed_by_rowid);
  for (size_t i = 0; i < table.key.size(); ++i) {
    const Column& column = table.columns[table.key[i]];
    // SQLite 3.40 would pass this part of the key to the pre-update hook as a real.
    if (!has_rowid && table.columns[i].affinity == Affinity::real && table.key[i] != i)
      return refusal("this order of columns in a WITHOUT ROWID table",
                     "SQLite would report its keys inexactly. Declare the key's columns first");
    shape += fmt::format("{}{}{}", kSeparator, static_cast<int>(column.affinity), column.member);
  }
  const std::string hash = hex(ipld::sha256(shape)).substr(0, kKeyHashDigits);
  std::string name = lower(table.name());
  if (const std::string suffix = std::string(kDisplaced) + hash; name.ends_with(suffix))
    name.resize(name.size() - suffix.size());
  PTWOP_CHECK(check_name(name));
  table.prefix = name + kSeparator + hash;
  return {};
}

/// Whether evaluating `condition` can fail or take long. Comparisons and arithmetic cannot.
bool has_calls(std::string_view condition) {
  for (sql::Token before, token; !(token = sql::take_token(condition)).source.empty();
       before = token) {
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

Result<Definition> describe_table(std::string_view sql) {
  PTWOP_CHECK(check_length(sql));
  auto text = split_table(sql);
  if (!text) return not_a_definition();
  Definition table{.sql = std::string(text_of(terms_of(sql))), .text = std::move(*text)};
  if (has_term(table.text.options, {"strict"}))
    return refusal("STRICT tables",
                   "a merge must accept every value. Use CHECK (typeof(column) = …) instead");
  PTWOP_TRY(const sql::Handle scratch, open_scratch());
  PTWOP_CHECK(execute(scratch.get(), table.sql));
  PTWOP_TRY(const auto objects, read_objects(scratch.get()));
  if (objects != std::vector<SchemaObject>{{"table", table.name(), table.sql}})
    return not_a_definition();
  PTWOP_CHECK(read_columns(scratch.get(), table));
  PTWOP_CHECK(read_key(scratch.get(), table));
  return table;
}

// SQLite also renames the table where its own constraints name it.
Result<Definition> displace(const Definition& table) {
  PTWOP_TRY(const sql::Handle scratch, open_scratch());
  PTWOP_CHECK(execute(scratch.get(), table.sql));
  PTWOP_CHECK(execute(scratch.get(),
                      fmt::format("ALTER TABLE {} RENAME TO {}", sql::quote_name(table.name()),
                                  sql::quote_name(table.displaced_name()))));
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
  const auto where = std::ranges::find_if(terms, [](const auto& one) { return one.is({"where"}); });
  if (!is_view && has_calls(text_of({where, terms.end()})))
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
      "   \"unique\" AND EXISTS (SELECT 1 FROM pragma_table_info(owner) WHERE pk AND cid NOT IN"
      "     (SELECT cid FROM part WHERE upper(coll) = 'BINARY')) FROM its";
  bool has_expression = false, is_key = false, is_stricter_than_key = false;
  PTWOP_CHECK(execute(
      connection, kFacts,
      [&](sqlite3_stmt* row) {
        has_expression = sqlite3_column_int(row, 0) != 0;
        is_key = sqlite3_column_int(row, 1) != 0;
        is_stricter_than_key = sqlite3_column_int(row, 2) != 0;
        return false;
      },
      name));
  if (has_expression)
    return refusal("an index with an expression or a repeated column",
                   "it can fail on a merged row. Store the value in a column, and index that");
  if (!is_stricter_than_key) return {};
  if (!is_key) return no_unique();
  return refusal("a primary key with a collation",
                 "replicas compare keys byte by byte. Store the key in one form, such as lower "
                 "case");
}

}  // namespace ptwop::tables
