#include "sql/tables/writes/hidden_duplicates.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "sql/tables/derivation/hidden_rows.h"
#include "sql/tables/schema/constraints.h"
#include "sql/tables/writes/row_changes.h"

namespace ptwop::tables {
namespace {

/// SQLite's heap is small, so the duplicates are compared in portions.
constexpr size_t kProbeBytesMax = 4 << 20;

/// An empty copy of a table, in which SQLite compares rows by its indexes and collations.
class Probe {
 public:
  static Result<Probe> open(sqlite3* connection, const Definition& table) {
    PTWOP_TRY(const auto definitions,
              read_rows(connection,
                        "SELECT sql FROM main.sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND "
                        "type IN ('table', 'index') AND sql NOT NULL ORDER BY type DESC",
                        table.name()));
    PTWOP_TRY(sql::Handle handle, open_scratch());
    for (const TextRow& definition : definitions) PTWOP_CHECK(execute(handle.get(), definition[0]));
    sqlite3_set_authorizer(handle.get(), nullptr, nullptr);
    PTWOP_CHECK(execute(handle.get(), "PRAGMA ignore_check_constraints = ON"));
    return Probe(std::move(handle), table);
  }

  /// Returns the id of the inserted row, or of a row that it clashes with.
  Result<std::string> insert(const Cells& row) const {
    Cells key;
    PTWOP_CHECK(run_with(handle_.get(), table_->insert_or_find(), row,
                         [&key](sqlite3_stmt* found) { return !(key = cells_of(found)).empty(); }));
    return row_id(*table_, key);
  }
  Result<void> erase(const std::string& id) const {
    return run_with(handle_.get(), table_->delete_by_key(), key_in_id(id));
  }
  Result<void> clear() const { return execute(handle_.get(), "DELETE FROM " + name()); }

  /// Whether two rows are equal in these columns, which may be generated. The table must be empty.
  Result<bool> are_equal(const Cells& row, const Cells& other,
                         const std::vector<std::string>& columns) const {
    if (columns.empty()) return true;
    PTWOP_TRY(const Cells values, select(row, quoted_names(columns), {}));
    PTWOP_TRY(const Cells equal, select(other, quoted_names(columns, " IS ?", " AND "), values));
    return value_of(equal.front()) == Value::of_integer(1);
  }

 private:
  Probe(sql::Handle handle, const Definition& table) : handle_(std::move(handle)), table_(&table) {}
  std::string name() const { return sql::quote_name(table_->name()); }

  Result<Cells> select(const Cells& row, const std::string& expressions, const Cells& args) const {
    Cells out;
    PTWOP_CHECK(insert(row));
    PTWOP_CHECK(run_with(handle_.get(), fmt::format("SELECT {} FROM {}", expressions, name()), args,
                         [&out](sqlite3_stmt* found) { return !(out = cells_of(found)).empty(); }));
    PTWOP_CHECK(clear());
    return out;
  }

  sql::Handle handle_;
  const Definition* table_;
};

/// Returns the query that selects the rows which a DELETE of `table` removes. Returns an empty
/// string for any other statement, and for a DELETE with LIMIT, which may spare equal rows.
std::string as_query(std::string_view statement, const Definition& table) {
  const auto terms = terms_of(statement);
  const auto verb = std::ranges::find_if(terms, [](auto term) { return term.is({"delete"}); });
  const auto end = std::find_if(verb, terms.end(), [](auto term) {
    return term.is({"returning", ";"});
  });
  if (end - verb < 3 || has_term(statement, {"limit"})) return {};
  const bool has_schema = end - verb > 4 && verb[3].is({"."});
  if (lower(name_of(verb[has_schema ? 4 : 2])) != lower(table.name())) return {};
  const auto begin = std::ranges::find_if(terms, [](auto term) { return !term.is({";"}); });
  return fmt::format("{} SELECT 1 {}",
                     std::string_view(begin->source.begin(), verb->source.begin()),
                     text_of({verb + 1, end}));
}

/// Returns the columns of a reference of `row` whose parent is missing, if there is one.
Result<std::optional<std::vector<std::string>>> find_dangling(sqlite3* connection,
                                                              const std::vector<Reference>& all,
                                                              const Cells& row) {
  for (const Reference& reference : all) {
    const Cells values = cells_in(*reference.child, row, reference.from);
    bool is_sound = values.size() != reference.from.size() || std::ranges::count(values, kNullCell);
    if (!is_sound)
      PTWOP_CHECK(run_with(
          connection,
          fmt::format("SELECT 1 FROM {} WHERE {}", sql::quote_name(reference.parent->name()),
                      quoted_names(reference.to, " = ?", " AND ")),
          values, [&is_sound](sqlite3_stmt*) { return !(is_sound = true); }));
    if (!is_sound) return std::optional(reference.from);
  }
  return std::optional<std::vector<std::string>>();
}

}  // namespace

void HiddenDuplicates::note(sqlite3* connection, int action, const Definition& table,
                            int64_t old_rowid, int64_t new_rowid) {
  if (failed_ || !table.has_unique) return;
  const Result<void> noted = note_change(connection, action, table, old_rowid, new_rowid);
  if (!noted) failed_ = noted.error();
}

Result<void> HiddenDuplicates::note_change(sqlite3* connection, int action,
                                           const Definition& definition, int64_t old_rowid,
                                           int64_t new_rowid) {
  const auto [known, is_new] = tables_.try_emplace(definition.prefix);
  Table& table = known->second;
  if (is_new) {
    PTWOP_TRY(const uint64_t count, view_.hidden_count());
    table.may_hide = count > 0;
  }
  if (!table.may_hide) return {};
  Statement& statement = table.statement;
  const bool follows_deletion = std::exchange(statement.has_just_deleted, action == SQLITE_DELETE);
  for (const bool is_after : {false, true}) {
    if (action == (is_after ? SQLITE_DELETE : SQLITE_INSERT)) continue;
    PTWOP_TRY(const std::string id,
              hooked_row_id(connection, definition, is_after, is_after ? new_rowid : old_rowid));
    if (is_after) statement.written[id] |= follows_deletion;
    if (!is_after && !table.hidden_by.contains(id)) {
      PTWOP_TRY(const auto ids, duplicates_of(view_, id));
      if (!ids.empty()) table.hidden_by[id].insert(ids.begin(), ids.end());
    }
    const auto hidden = table.hidden_by.find(id);
    if (hidden == table.hidden_by.end()) continue;
    if (table.outdated.insert(id).second && !table.changed.contains(id))
      table.exposed.insert(hidden->second.begin(), hidden->second.end());
    if (action == SQLITE_DELETE)
      statement.deleted.emplace_back(id, sqlite3_preupdate_depth(connection) > 0);
  }
  return {};
}

void HiddenDuplicates::on_rollback() {
  for (auto& [prefix, table] : tables_)
    for (const auto& [id, cells] : table.changed) {
      table.outdated.insert(id);
      const Ids& hidden = table.hidden_by.at(id);
      table.exposed.insert(hidden.begin(), hidden.end());
    }
}

Result<Cells> HiddenDuplicates::stored_row(const Definition& definition,
                                           const std::string& id) const {
  PTWOP_TRY(const auto object, document_at(view_.state(), id, true));
  return row_from(definition, key_in_id(id), object.value_or(""));
}

Result<std::pair<HiddenDuplicates::Columns, HiddenDuplicates::Columns>>
HiddenDuplicates::deciding_columns(sql::Connection& connection, std::string_view sql,
                                   const Definition& definition, const sql::Bounds& bounds) const {
  const auto read_by = [&](const std::vector<std::string>& queries) -> Result<Columns> {
    std::set<std::string> columns;
    for (const std::string& query : queries) {
      PTWOP_TRY(const auto read, connection.columns_read_by(query, bounds));
      for (const auto& [table, column] : read)
        if (table == definition.name() && !column.empty()) columns.insert(column);
    }
    // The rowid is no declared column, and no two rows have the same one.
    const bool are_declared =
        std::ranges::all_of(columns, std::bind_front(declares_column, std::cref(definition)));
    if (queries.empty() || !are_declared) return Columns();
    return Columns(std::in_place, columns.begin(), columns.end());
  };
  std::vector<std::string> own, of_triggers;
  if (std::string query = as_query(sql, definition); !query.empty()) own.push_back(query);
  for (const SchemaObject& object : schema_.base().objects) {
    if (object.type != "trigger") continue;
    const TriggerText trigger = split_trigger(object.sql);
    const auto is_its_table = [&](const auto& name) { return lower(name) == lower(trigger.table); };
    if (std::ranges::none_of(connection.last_statement().written, is_its_table)) continue;
    for (const std::string_view statement : trigger.statements)
      if (const std::string query = as_query(statement, definition); !query.empty())
        of_triggers.push_back(fmt::format("SELECT ({0}) FROM {1} AS old, {1} AS new", query,
                                          sql::quote_name(trigger.table)));
  }
  PTWOP_TRY(Columns direct, read_by(own));
  PTWOP_TRY(Columns indirect, read_by(of_triggers));
  return std::pair(std::move(direct), std::move(indirect));
}

// ON DELETE CASCADE selects its rows by their reference.
Result<HiddenDuplicates::Ids> HiddenDuplicates::find_deleted(sql::Connection& connection,
                                                             std::string_view sql,
                                                             const Definition& definition,
                                                             Table& table,
                                                             const sql::Bounds& bounds) {
  Ids found;
  if (table.statement.deleted.empty()) return found;
  PTWOP_TRY(const auto deciding, deciding_columns(connection, sql, definition, bounds));
  const std::vector<Reference> references = references_of(definition, schema_.finder());
  PTWOP_CHECK(connection.use(bounds, [&](sqlite3* handle) -> Result<void> {
    PTWOP_TRY(const Probe probe, Probe::open(handle, definition));
    for (const auto& [id, is_indirect] : table.statement.deleted) {
      const auto changed = table.changed.find(id);
      PTWOP_TRY(const Cells row,
                changed == table.changed.end() ? stored_row(definition, id) : changed->second);
      if (row.empty()) continue;
      Columns columns = is_indirect ? deciding.second : deciding.first;
      if (is_indirect) {
        PTWOP_TRY(auto dangling, find_dangling(handle, references, row));
        if (dangling) columns = std::move(dangling);
      }
      if (!columns) continue;
      for (const std::string& hidden : table.hidden_by.at(id)) {
        PTWOP_TRY(const Cells other, stored_row(definition, hidden));
        PTWOP_TRY(const bool is_equal, probe.are_equal(row, other, *columns));
        if (is_equal) found.insert(hidden);
      }
    }
    return {};
  }));
  return found;
}

// Duplicates can clash with each other, so one that the probe cannot hold waits for the next round.
Result<HiddenDuplicates::Ids> HiddenDuplicates::find_replaced(sqlite3* connection, bool is_replace,
                                                              const Definition& definition,
                                                              const Table& table) const {
  Ids found, written, waiting = table.exposed;
  for (const auto& [id, follows_deletion] : table.statement.written) {
    if (is_replace || follows_deletion) written.insert(id);
    waiting.erase(id);
  }
  if (written.empty() || waiting.empty()) return found;
  PTWOP_TRY(const Probe probe, Probe::open(connection, definition));
  while (!waiting.empty()) {
    size_t bytes = 0;
    for (auto id = waiting.begin(); id != waiting.end() && bytes < kProbeBytesMax;) {
      PTWOP_TRY(const Cells row, stored_row(definition, *id));
      PTWOP_TRY(const std::string held, probe.insert(row));
      for (const Bytes& cell : row) bytes += cell.size();
      id = held == *id ? waiting.erase(id) : std::next(id);
    }
    for (const std::string& id : written) {
      PTWOP_TRY(const Cells row, shown_row(connection, definition, id));
      for (std::string held; !row.empty() && held != id;) {
        PTWOP_TRY(held, probe.insert(row));
        PTWOP_CHECK(probe.erase(held));
        if (held != id) found.insert(held);
      }
    }
    PTWOP_CHECK(probe.clear());
  }
  return found;
}

Result<std::vector<std::string>> HiddenDuplicates::end_statement(sql::Connection& connection,
                                                                 std::string_view sql,
                                                                 bool has_succeeded,
                                                                 const sql::Bounds& bounds) {
  if (failed_) return *failed_;
  std::vector<std::string> removed;
  for (auto& [prefix, table] : tables_) {
    const Definition* const definition = schema_.table_of(prefix);
    if (table.hidden_by.empty()) table.statement = {};
    if (!definition || (table.outdated.empty() && table.statement.written.empty())) continue;
    if (!has_succeeded) table.statement = {};
    PTWOP_TRY(Ids found, find_deleted(connection, sql, *definition, table, bounds));
    PTWOP_CHECK(connection.use(bounds, [&, &table = table](sqlite3* handle) -> Result<void> {
      PTWOP_TRY(Ids replaced,
                find_replaced(handle, parse_insert(terms_of(sql)).replaces, *definition, table));
      found.merge(replaced);
      for (const std::string& id : std::exchange(table.outdated, {})) {
        PTWOP_TRY(table.changed[id], shown_row(handle, *definition, id));
      }
      return {};
    }));
    table.statement = {};
    for (const std::string& id : found)
      if (table.exposed.erase(id) > 0) removed.push_back(id);
  }
  return removed;
}

}  // namespace ptwop::tables
