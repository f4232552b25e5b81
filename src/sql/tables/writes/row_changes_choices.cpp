// The part of RowChanges that carries out the choices in ptwop_conflicts.
#include <fmt/format.h>

#include "base/json_value.h"
#include "sql/tables/writes/row_changes.h"

namespace ptwop::tables {
namespace {

/// Does nothing if the table has a row with that key. `action` applies to the other constraints.
Result<void> insert_missing(sqlite3* connection, const Definition& table, std::string_view action,
                            const std::string& id, const Cells& row) {
  Result<void> done = run_with(connection,
                               fmt::format("INSERT OR {} {} ON CONFLICT ({}) DO NOTHING", action,
                                           table.into_values(), table.key_list()),
                               row);
  if (done || done.error().code != Code::invalid_params) return done;
  Error error = done.error();
  error.message = fmt::format(
      "{} The row {} cannot be restored, so the statement has changed nothing. Change the row "
      "that is in its way, or select other conflicts.",
      error.message, describe_row(id));
  return error;
}

/// Returns the cells in the JSON object `text` that differ from those in `before`, by the name of
/// their column. Returns nullopt unless they are SQL values for columns outside the key.
std::optional<std::map<std::string, Bytes>> changed_cells(const Definition& table,
                                                          std::string_view text,
                                                          const json::Value& before = {}) {
  const auto after = json::parse(text);
  if (!after || after->kind != json::Kind::object) return std::nullopt;
  std::map<std::string, Bytes> cells;
  for (const json::Member& member : after->members) {
    const json::Value* const old = before.find(member.name);
    if (old && json::to_json(*old) == json::to_json(member.value)) continue;
    const Column* const column = table.column_named(member.name);
    const auto value = Value::from_json(member.value);
    if (!column || column->in_key || !value) return std::nullopt;
    cells[column->name] = encode_cell(*value);
  }
  return cells;
}

Cells with_cells(const Definition& table, Cells row, const std::map<std::string, Bytes>& cells) {
  for (const auto& [name, cell] : cells) row[table.index_of(*table.column_named(name))] = cell;
  return row;
}

Error bad_new_values(const std::string& id) {
  return fail(Code::invalid_params,
              "new_values must be a JSON object with SQL values for columns outside the key, and "
              "{} must be a deleted row. The statement has changed nothing.",
              describe_row(id));
}

}  // namespace

// The columns that its triggers and foreign key actions set are unknown.
Result<void> RowChanges::end_choice(const Assigned& assigned) {
  const size_t from = statement_start_;
  PTWOP_CHECK(end_statement(&assigned));
  for (Touch& touch : std::span(touches_).subspan(from))
    if (touch.by_trigger && !touch.inserts) touch.assigned = nullptr;
  return {};
}

// A hidden row is deleted. Other conflicts are recorded like a row, so that savepoints cover them.
Result<void> RowChanges::keep(const Conflict& conflict) {
  touches_.push_back({conflict.marker.empty()
                          ? conflict.id
                          : kKeepId + conflict.marker + kSeparator + conflict.id});
  return end_choice({});
}

void RowChanges::Assigned::restore_from(const Definition& table, Bytes its_copy,
                                        VersionChange* version) {
  copy = std::move(its_copy);
  if (!version) return;
  Misdating misdating = misdating_of(table, copy, version->cells());
  mixed.merge(misdating.members);
  is_doubtful = misdating.has_missed_step;
}

// Of several lost values the newest wins. Those of a copy are older than the edits that have lost
// to its deletion, although they were written later. A hidden row is shown before it is edited.
Result<void> RowChanges::restore(sqlite3* connection, std::vector<Conflict> conflicts) {
  PTWOP_TRY(auto values, deleted_.whole_rows(std::move(conflicts)));
  std::ranges::stable_sort(values, {}, [](const DeletedRows::Listed& one) {
    const bool is_edit = !one.cause;
    return std::tuple(is_edit, one.conflict.kind != "unique", one.conflict.time_ms);
  });
  std::map<std::string, ColumnValues> winners;
  for (const auto& [conflict, cause] : values)
    if (conflict.kind == "value") winners[conflict.id][conflict.column] = conflict.value;
  for (const auto& [conflict, cause] : values) {
    if (!conflict.new_values) continue;
    const Definition* const table = schema_.table_of(conflict.id);
    PTWOP_TRY(const auto object, document_at(view_.state(), conflict.id, is_own_));
    const auto cells = table ? changed_cells(*table, *conflict.new_values) : std::nullopt;
    if (object || !cells) return bad_new_values(conflict.id);
    for (const auto& [name, cell] : *cells) winners[conflict.id][name] = cell;
  }
  std::set<std::string> duplicates;
  for (const auto& [conflict, cause] : values) {
    PTWOP_CHECK(restore(connection, conflict, winners[conflict.id]));
    if (cause == Unseen::duplicate) duplicates.insert(conflict.id);
  }
  for (const std::string& id : duplicates) {
    PTWOP_TRY(const Cells row, shown_row(connection, *schema_.table_of(id), id));
    if (row.empty())
      return fail(
          Code::invalid_params,
          "The row {} is a duplicate of another row that is to be restored, so the statement "
          "has changed nothing. Select one of them by row_key.",
          describe_row(id));
  }
  return {};
}

Result<void> RowChanges::check_not_hidden(sqlite3* connection, const Definition& table,
                                          const std::string& id) {
  PTWOP_TRY(const Bytes hidden, view_.note(kHiddenNote + id));
  if (hidden.empty()) return {};
  PTWOP_TRY(const Cells row, shown_row(connection, table, id));
  if (!row.empty()) return {};
  return fail(Code::invalid_params,
              "A value of the hidden row {} cannot be restored, so the statement has changed "
              "nothing. First settle the row's conflict of the kind 'unique' or 'rejected', or "
              "select other conflicts by row_key.",
              describe_row(id));
}

// A deleted row has its final values from the start. An older value could clash with a row that the
// restored one does not clash with, and would then replace that row.
Result<void> RowChanges::restore(sqlite3* connection, const Conflict& conflict,
                                 const ColumnValues& winners) {
  const Definition* const table = schema_.table_of(conflict.id);
  PTWOP_TRY(const auto object, document_at(view_.state(), conflict.id, is_own_));
  PTWOP_TRY(const Bytes copy, deleted_.copy_of(conflict));
  const bool has_column = table && table->column_named(conflict.column);
  // A copy brings back its whole row, also the values for which the table has no column.
  if (!table || !(has_column || conflict.column.empty() || (!object && !copy.empty())))
    return fail(Code::invalid_params,
                "This replica lacks the table or the column of a value of {}, so nothing was "
                "restored. Create that first.",
                describe_row(conflict.id));
  if (has_column) PTWOP_CHECK(check_not_hidden(connection, *table, conflict.id));
  if (!conflict.marker.empty()) PTWOP_CHECK(keep(conflict));
  Assigned assigned{{{conflict.table, conflict.column}}};
  if (copy.empty()) {
    PTWOP_TRY(assigned.mixed, foreign_members(conflict, !object));
  } else if (object) {
    assigned.mixed = misdating_of(*table, copy, version_->cells()).members;
  }
  Result<void> done;
  if (conflict.kind == "unique") {
    assigned.unhides = true;
    touches_.push_back({conflict.id});
    done = run_with(connection, "REPLACE " + table->into_values(),
                    row_from(*table, conflict.key, object.value_or("")));
  } else if (!object) {
    PTWOP_TRY(const auto stored, types::doc_conflicts(view_.state(), conflict.id));
    const Bytes& deleted = copy.empty() ? stored.deleted : copy;
    const std::optional<Unseen> cause = cause_in(deleted);
    if (cause) assigned.restore_from(*table, deleted, version_);
    Cells row = row_from(*table, conflict.key, deleted);
    // A duplicate takes the place of the shown row, as it would have done while it was hidden. With
    // another unique value, it would replace a row that it has never been a duplicate of.
    bool replaces = cause == Unseen::duplicate;
    for (const auto& [name, value] : winners) {
      const Column* const column = table->column_named(name);
      if (!column || column->in_key) continue;
      const bool differs = std::exchange(row[table->index_of(*column)], value) != value;
      if (differs && table->unique_names.contains(lower(name))) replaces = false;
    }
    done = insert_missing(connection, *table, replaces ? "REPLACE" : "ABORT", conflict.id, row);
  }
  if (done && has_column) {
    Cells cells = conflict.key;
    const auto winner = object ? winners.end() : winners.find(conflict.column);
    cells.insert(cells.begin(), winner == winners.end() ? conflict.value : winner->second);
    // An update that changes nothing would still fire triggers.
    const std::string update = fmt::format(
        "UPDATE OR ABORT {0} SET {1} = ?1 WHERE {2} AND ({3} OR {1} IS NOT ?1 COLLATE BINARY)",
        sql::quote_name(table->name()), sql::quote_name(conflict.column), table->key_condition(),
        copy.empty());
    done = run_with(connection, update, cells);
  }
  PTWOP_CHECK(end_choice(assigned));
  return done;
}

Result<void> RowChanges::restore_parent(sqlite3* connection, const Conflict& conflict) {
  PTWOP_TRY(auto parent, deleted_.parent_of(connection, conflict));
  if (!parent)
    return fail(Code::invalid_params,
                "The parent of {} {} cannot be restored, so the statement has changed nothing. "
                "That needs a reference to a primary key, and a deletion within the history "
                "window. Select such conflicts with WHERE parent_json IS NOT NULL.",
                conflict.table, key_json(conflict.key));
  const auto changed = changed_cells(*parent->table, conflict.new_values.value_or("{}"));
  if (!changed) return bad_new_values(parent->writes.id);
  PTWOP_TRY(const auto rows, deleted_.with_ancestors(std::move(*parent)));
  for (const DeletedRows::Row& row : rows) {
    PTWOP_CHECK(deleted_.check_uncontested(row));
    PTWOP_TRY(Bytes copy, row.copy(version_ ? &version_->cells() : nullptr));
    Assigned assigned;
    assigned.restore_from(*row.table, std::move(copy), version_);
    const Cells cells =
        &row == &rows.front() ? with_cells(*row.table, row.cells(), *changed) : row.cells();
    const Result<void> done = insert_missing(connection, *row.table, "ABORT", row.writes.id, cells);
    PTWOP_CHECK(end_choice(assigned));
    if (!done) return done.error();
  }
  return {};
}

Result<void> RowChanges::correct(sqlite3* connection, const Conflict& conflict,
                                 std::string_view values) {
  const Definition* const table = schema_.table_of(conflict.id);
  const auto before = json::parse(value_of(conflict.value).bytes);
  const auto changed = table && before ? changed_cells(*table, values, *before) : std::nullopt;
  if (!changed)
    return fail(Code::invalid_params,
                "The new lost_value of {} must be a JSON object with SQL values for columns of "
                "this device's table, and the same key. The statement has changed nothing.",
                describe_row(conflict.id));
  PTWOP_TRY(const auto object, document_at(view_.state(), conflict.id, true));
  const Cells row =
      with_cells(*table, row_from(*table, conflict.key, object.value_or("")), *changed);
  touches_.push_back({conflict.id});
  Result<void> done = run_with(connection, "INSERT OR ABORT " + table->into_values(), row);
  PTWOP_CHECK(end_choice({.columns = {}, .unhides = true}));
  return done;
}

// A deleted row has all values that the conflict's writer had received, also those of later
// versions.
Result<std::set<std::string>> RowChanges::foreign_members(const Conflict& conflict,
                                                          bool is_deleted) {
  std::set<std::string> members;
  if (!version_) return members;
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(view_.state(), conflict.id));
  const auto lost = std::ranges::find(conflicts.lost, conflict.marker, &types::DocConflict::marker);
  if (lost == conflicts.lost.end()) return members;
  CellVersions& cells = version_->cells();
  const Provenance origin = cells.origin_of(lost->writer, lost->rank.id);
  // No migration has seen a lost value, whatever it has examined.
  const auto differs = [&](const auto& one) {
    const bool had_step = origin.has(one.first);
    return cells.own().has(one.first) ? !had_step : had_step || is_deleted;
  };
  for (const auto& [member, steps] : cells.log().conversions(prefix_of(conflict.id)))
    if (std::ranges::any_of(steps, differs)) members.insert(member);
  return members;
}

}  // namespace ptwop::tables
