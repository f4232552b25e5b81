#include "sql/tables/writes/hidden_duplicates.h"

#include <sqlite3.h>

#include "sql/tables/conflicts/duplicates.h"
#include "sql/tables/derivation/hidden_rows.h"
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
  Result<void> clear() const {
    return execute(handle_.get(), "DELETE FROM " + sql::quote_name(table_->name()));
  }
  /// Whether two rows are duplicates. The table must be empty.
  Result<bool> clash(const Cells& row, const Cells& other) const {
    PTWOP_TRY(const std::string first, insert(row));
    PTWOP_TRY(const std::string second, insert(other));
    PTWOP_CHECK(clear());
    return first == second;
  }

 private:
  Probe(sql::Handle handle, const Definition& table) : handle_(std::move(handle)), table_(&table) {}

  sql::Handle handle_;
  const Definition* table_;
};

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
  for (auto& [prefix, table] : tables_) {
    table.statement = {};
    for (const auto& [id, cells] : table.changed) {
      table.outdated.insert(id);
      const Ids& hidden = table.hidden_by.at(id);
      table.exposed.insert(hidden.begin(), hidden.end());
    }
  }
}

Result<Cells> HiddenDuplicates::stored_row(const Definition& definition,
                                           const std::string& id) const {
  PTWOP_TRY(const auto object, document_at(view_.state(), id, true));
  return row_from(definition, key_in_id(id), object.value_or(""));
}

// SQLite also reports the rows that REPLACE removes as deletions. In a trigger, they cannot be told
// from those of a DELETE.
Result<HiddenDuplicates::Ids> HiddenDuplicates::find_deleted(sqlite3* connection, bool is_delete,
                                                             bool has_succeeded,
                                                             const Definition& definition,
                                                             const Table& table) const {
  Ids found;
  if (table.statement.deleted.empty()) return found;
  PTWOP_TRY(const auto log, versions_of(view_));
  CellVersions versions(view_, *log, {schema_.base().own->steps, log->links()});
  std::optional<Probe> probe;
  for (const auto& [id, is_indirect] : table.statement.deleted) {
    // A failed statement keeps its deletions only under FAIL.
    PTWOP_TRY(const Cells kept, has_succeeded ? Cells() : shown_row(connection, definition, id));
    if (!kept.empty() || !(is_delete || is_indirect)) continue;
    // An earlier statement may have given the row other unique values.
    const auto changed = table.changed.find(id);
    const bool is_changed = changed != table.changed.end();
    if (is_changed && changed->second.empty()) continue;
    if (is_changed && !probe) {
      PTWOP_TRY(probe, Probe::open(connection, definition));
    }
    for (const std::string& hidden : table.hidden_by.at(id)) {
      PTWOP_TRY(const auto row, RowWrites::read(view_.state(), hidden));
      assert(row);  // The view's pages and notes match its documents.
      PTWOP_TRY(const bool is_later, has_later_write(*row, versions));
      const Cells cells = row_from(definition, key_in_id(hidden), row->object);
      PTWOP_TRY(const bool is_duplicate, is_changed ? probe->clash(changed->second, cells) : true);
      if (is_duplicate && !is_later) found.insert(hidden);
    }
  }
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
    if (!has_succeeded) table.statement.written.clear();
    Ids found;
    PTWOP_CHECK(connection.use(bounds, [&, &table = table](sqlite3* handle) -> Result<void> {
      PTWOP_TRY(found,
                find_deleted(handle, has_term(sql, {"delete"}), has_succeeded, *definition, table));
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
