// Decides which tables, indexes and views a `tables` channel can hold, and describes them. The same
// checks apply to local statements and to the definitions of other members, which are untrusted.
// A refusal is invalid_params, and says what to use instead.
#pragma once
#include "sql/tables/schema/storage_names.h"
#include "sql/tables/text/cell.h"
#include "sql/tables/text/ddl.h"
#include "sql/tables/text/lookup.h"
#include "sql/tables/text/sqlite.h"

namespace ptwop::tables {

using sql::Affinity;

struct Column {
  std::string name;
  /// Its name in a row's document: `name` in lower case, or with `schema=own` its first name.
  std::string member;
  Affinity affinity = Affinity::blob;
  bool not_null = false;
  bool in_key = false;
  Bytes fallback{kNullCell};  ///< Its value in a row that lacks it: its default, if constant.
  size_t position = 0;        ///< In TableText::columns.
  Bytes constant = {};        ///< See StoredColumn, and Definition::start().
};

struct ForeignKey {
  std::string parent;
  std::vector<std::string> from, to;  ///< `to` is empty if it names no columns.
};

/// Whether the members of a channel share their schema, or each has its own.
enum class SchemaKind : uint8_t { shared, own };
/// With `schema=own`, this is the key, and the last column, of a table that declares no key.
inline constexpr const char* kHiddenKey = "_rowid_";

struct Definition {
  std::string sql;  ///< Exactly as sqlite_schema stores it.
  TableText text;
  /// Begins the ids of the table's rows. It covers the name and the primary key, so that tables
  /// with one name and different keys do not share rows.
  std::string prefix;
  std::vector<Column> columns;       ///< Without the generated ones.
  std::vector<size_t> key;           ///< Indexes of `columns`, in the order of the primary key.
  std::vector<size_t> member_order;  ///< The same for all columns, in DAG-CBOR's order of names.
  bool is_keyed_by_rowid = false;    ///< It has an INTEGER PRIMARY KEY, or kHiddenKey.
  std::vector<ForeignKey> foreign_keys = {};

  // Only with `schema=own`:
  bool is_own = false, has_hidden_key = false;
  bool has_unique = false;                  ///< Beyond the primary key.
  std::set<std::string> unique_names = {};  ///< The words under UNIQUE, in lower case.
  bool is_autoincrement = false;
  bool has_full_text = false;
  std::string full_text_rules = {};  ///< Of the FTS5 tables that are no plain mirror of its rows.
  /// The CREATE INDEX statements whose index can refuse a row.
  std::vector<std::string> strict_indexes = {};
  std::set<std::string, std::less<>> known_members = {};  ///< Including those of dropped columns.

  /// These return null if there is no such column.
  const Column* column_named(std::string_view name) const;
  const Column* column_stored_as(std::string_view member) const;
  size_t index_of(const Column& column) const {
    return static_cast<size_t>(&column - columns.data());
  }
  /// Whether this name, as in `new.name`, stands for the rowid.
  bool is_rowid(std::string_view name) const;
  /// Returns the value that the app has written to sqlite_sequence, or 0.
  int64_t start() const;
  const std::string& name() const { return text.name; }
  /// The table's name while another table has taken its original one.
  std::string displaced_name() const;
  bool is_displaced() const { return lower(name()) == displaced_name(); }
  /// These return SQL: `"a", "b"` for all columns or for the key, and `"a" = ? AND "b" = ?`.
  std::string column_list() const;
  std::string key_list() const;
  std::string key_condition() const;
  /// Returns `INTO "name" AS t ("a", "b") VALUES (?, ?)`.
  std::string into_values() const;
  std::string select(std::string_view what, std::string_view condition = "1") const;
  std::string select_by_key(std::string_view what) const { return select(what, key_condition()); }
  std::string delete_by_key() const;
  /// Returns an INSERT whose result is the key of the new row, or of a row that is in its way.
  std::string insert_or_find() const;
};

using NamedTables = std::map<std::string, Definition>;  ///< By name in lower case.

/// Ends the table's name in Definition::prefix, and separates the parts of a key in a row's id.
inline constexpr char kSeparator = '\x1f';
inline constexpr size_t kKeyHashDigits = 8;

Result<Definition> describe_table(std::string_view sql, SchemaKind kind = SchemaKind::shared);
/// Gives a table of SchemaKind::own the names that it has in storage. `stored` must have all its
/// columns.
void apply_names(Definition& table, const StoredTable& stored);
/// Sets Definition::member_order.
void order_members(Definition& table);
/// Takes a CREATE INDEX statement as sqlite_schema stores it, and notes it in the index's table.
void add_index(Definition& table, const std::string& sql);
/// Fails if the name is reserved, or cannot be stored.
Result<void> check_name(const std::string& name);
/// Returns the same table under its displaced_name().
Result<Definition> displace(const Definition& table);

/// Checks the text of a CREATE INDEX or CREATE VIEW, and returns it as sqlite_schema stores it.
Result<SchemaObject> describe_object(std::string_view sql);
/// Checks an index that `connection` has created.
Result<void> check_index(sqlite3* connection, const std::string& name);

}  // namespace ptwop::tables
