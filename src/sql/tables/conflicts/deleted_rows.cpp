#include "sql/tables/conflicts/deleted_rows.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sql/tables/conflicts/duplicates.h"
#include "types/conflict_search.h"
#include "types/doc.h"
#include "types/memory_rows.h"

namespace ptwop::tables {
namespace {

/// Returns the suffix of a Mark::dated, for all members that the step uses, or for one.
std::string dating(Step step) { return fmt::format("{:016x}", step); }
std::string dating(Step step, std::string_view member) {
  return fmt::format("{} {}", dating(step), member);
}

/// Returns the row's values. NULL becomes a gap, which is not listed. A row without other values
/// has its key, so that there is something to list.
Bytes values_of(const Definition& table, const RowWrites& row) {
  const std::vector<StoredCell> stored = stored_cells(table, row.object);
  Cells cells = row_from(table, *key_of(table, row.id), stored);
  bool has_value = false;
  for (size_t i = 0; i < cells.size(); ++i) {
    if (table.columns[i].in_key) continue;
    cells[i] = stored[i].shown(table.columns[i]);
    has_value |= cells[i] != kNullCell;
    if (table.is_own && cells[i] == kNullCell) cells[i] = kUnsetCell;
  }
  const Bytes object = object_of(table, cells, [&](size_t i) {
    return !table.columns[i].in_key || !stored[i].strong.empty() || !has_value;
  });
  return with_unknown_members(table, object, row.object);
}

/// `deletion` is set if the row is deleted already. A run that had received it has not read the
/// row.
Result<Bytes> dated_copy(const Definition& table, const RowWrites& row, CellVersions& versions,
                         const std::optional<types::OpId>& deletion) {
  std::map<Step, std::set<std::string>> used;
  std::map<std::string, Provenance> origins;
  versions.log().each_use(table.prefix,
                          [&used](auto& member, Step step, auto...) { used[step].insert(member); });
  Bytes copy = values_of(table, row);
  for (const auto& [step, members] : used) {
    std::vector<std::string> marks;
    for (const std::string& member : members) {
      if (!origins.contains(member)) {
        PTWOP_TRY(origins[member], versions.origin_of(row, member, row.of_member(table, member)));
      }
      const Provenance& origin = origins.at(member);
      if (origin.has(step) ||
          versions.is_examined(origin, cell_name(row.id, member), step, deletion))
        marks.push_back(dating(step, member));
    }
    if (marks.size() == members.size()) marks = {dating(step)};
    for (const std::string& suffix : marks) copy = with_mark(copy, Mark::dated, suffix);
  }
  for (const auto& [member, origin] : origins)
    if (origin.is_mixed) copy = with_mark(copy, Mark::mixed, member);
  return copy;
}

/// Returns SQL for the value that SQLite looks up in the parent's column, which has this affinity.
std::string as_parent_value(const std::string& child_column, Affinity affinity) {
  std::string name = sql::quote_name(child_column);
  if (affinity == Affinity::blob) return name;
  if (affinity == Affinity::text)
    return fmt::format("iif(typeof({0}) = 'blob', {0}, CAST({0} AS TEXT))", name);
  return fmt::format("iif(+{0} = CAST({0} AS NUMERIC), CAST({0} AS NUMERIC), {0})", name);
}

/// Returns the id of the row that a shown row refers to, or "" unless it does so by primary key.
Result<std::string> parent_id(sqlite3* connection, const Reference& reference, const Cells& key) {
  const Definition &parent = *reference.parent, &child = *reference.child;
  std::vector<std::string> values;
  for (const size_t index : parent.key)
    for (size_t i = 0; i < reference.to.size(); ++i)
      if (parent.column_named(reference.to[i]) == &parent.columns[index])
        values.push_back(as_parent_value(reference.from[i], parent.columns[index].affinity));
  if (values.size() != parent.key.size() || values.size() != reference.to.size())
    return std::string();
  PTWOP_TRY(
      const auto found,
      first_row(connection, child.select_by_key(fmt::format("{}", fmt::join(values, ", "))), key));
  auto id = row_id(parent, found.value_or(Cells()));
  return id ? std::move(*id) : std::string();
}

Error contested(const Conflict& edit) {
  return fail(Code::invalid_params,
              "The deleted row {} has concurrent values in the column {}, so the statement has "
              "changed nothing. In ptwop_conflicts, restore the value that you want, or first "
              "DELETE the one that you do not want.",
              describe_row(edit.id), edit.column);
}

}  // namespace

std::optional<Unseen> cause_in(BytesView copy) {
  const auto letters = marks_in(copy, Mark::copy);
  if (letters.empty()) return std::nullopt;
  return letters.rbegin()->starts_with(static_cast<char>(Unseen::duplicate)) ? Unseen::duplicate
                                                                             : Unseen::behind;
}

Result<Bytes> listing_op(const Definition& table, const RowWrites& row, CellVersions& versions,
                         OpBatch& batch) {
  PTWOP_TRY(const Bytes copy, dated_copy(table, row, versions, std::nullopt));
  return batch.patch_op(
      row.id, with_mark(copy, Mark::copy, Bytes(1, static_cast<char>(Unseen::duplicate))), 0);
}

Misdating misdating_of(const Definition& table, BytesView copy, const CellVersions& versions) {
  Misdating out;
  const auto dated = marks_in(copy, Mark::dated);
  for (const std::string_view member : marks_in(copy, Mark::mixed)) out.members.emplace(member);
  versions.log().each_use(table.prefix, [&](auto& member, Step step, bool converts, Uses) {
    const bool had_step = dated.contains(dating(step)) || dated.contains(dating(step, member));
    const bool has_step = versions.own().has(step);
    if (converts && had_step != has_step) out.members.insert(member);
    out.has_missed_step |= has_step && !had_step;
  });
  return out;
}

const types::NodeSource& DeletedRows::source() {
  return source_ ? *source_ : source_.emplace(source_of(view_));
}

// A conflict can outlast its operation by a little. Its value then counts as an app's.
Result<Bytes> DeletedRows::copy_of(const Conflict& conflict) {
  if (!schema_.own || conflict.kind != "value") return Bytes();
  PTWOP_TRY(const History history, history_of(state_, conflict.id));
  PTWOP_TRY(Bytes value,
            history.contains(conflict.rank) ? value_written(source(), conflict.rank.id) : Bytes());
  return cause_in(value) ? value : Bytes();
}

Result<DeletedRows::LostValues> DeletedRows::lost_values(const std::string& id) {
  LostValues values;
  const Definition* const table = schema_.table_of(id);
  if (!table) return values;
  PTWOP_TRY(const auto object, document_at(state_, id, table->is_own));
  if (object) return values;
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(state_, id));
  for (const types::DocConflict& lost : conflicts.lost) {
    const Column* const column = table->column_stored_as(member_at(lost.path));
    if (!column || !decode_cell(lost.value)) continue;
    Conflict value{"value", table->name(), key_in_id(id),  column->name, lost.value,
                   {},      lost.writer,   lost.time_ms(), id,           lost.marker()};
    value.rank = lost.rank;
    PTWOP_TRY(const Bytes copy, copy_of(value));
    (copy.empty() ? values.edits : values.copied).push_back({std::move(value), cause_in(copy)});
  }
  return values;
}

// A copy does not say who wrote its values, so this looks for them in the row's operations.
Result<bool> DeletedRows::is_contested(const Conflict& edit, const LostValues& lost) {
  std::set<BytesView> others;
  for (const auto* values : {&lost.copied, &lost.edits})
    for (const auto& [one, cause] : *values)
      if (one.column == edit.column && one.value != edit.value) others.insert(one.value);
  PTWOP_TRY(const History history, others.empty() ? History() : history_of(state_, edit.id));
  if (!history.contains(edit.rank)) return false;  // Compaction may have erased it.
  PTWOP_TRY(const types::SourceNode edit_node, source().node(edit.rank.id));
  const std::string& member = schema_.table_of(edit.id)->column_named(edit.column)->member;
  for (const auto& [rank, word] : history) {
    PTWOP_TRY(const types::SourceNode node, source().node(rank.id));
    if (types::had_seen({}, edit_node, edit.rank, rank.id, node.writer)) continue;
    PTWOP_TRY(const Bytes value, value_written(source(), rank.id));
    if (others.contains(member_in(value, member)) && !cause_in(value)) return true;
  }
  return false;
}

Result<std::vector<DeletedRows::Listed>> DeletedRows::whole_rows(std::vector<Conflict> chosen) {
  struct Choice {
    std::set<std::string> columns;
    bool has_copy = false;
  };
  std::map<std::string, Choice> rows;
  std::vector<Listed> all;
  for (Conflict& conflict : chosen) {
    PTWOP_TRY(const Bytes copy, copy_of(conflict));
    if (conflict.kind == "value") {
      rows[conflict.id].columns.insert(conflict.column);
      rows[conflict.id].has_copy |= !copy.empty();
    }
    all.push_back({std::move(conflict), cause_in(copy)});
  }
  for (const auto& [id, choice] : rows) {
    PTWOP_TRY(const LostValues lost, lost_values(id));
    if (!choice.has_copy && !lost.copied.empty()) all.push_back(lost.copied.front());
    for (const auto& [edit, cause] : lost.edits) {
      PTWOP_TRY(const bool is_ambiguous, is_contested(edit, lost));
      if (!is_ambiguous)
        all.push_back({edit});
      else if (!choice.columns.contains(edit.column))
        return contested(edit);
    }
  }
  return all;
}

Result<void> DeletedRows::check_uncontested(const Row& row) {
  PTWOP_TRY(const LostValues lost, lost_values(row.writes.id));
  const Cells cells = row.cells();
  for (const auto& [edit, cause] : lost.edits) {
    const Bytes& restored = cells[row.table->index_of(*row.table->column_named(edit.column))];
    PTWOP_TRY(const bool is_ambiguous, is_contested(edit, lost));
    if (is_ambiguous || restored != edit.value) return contested(edit);
  }
  return {};
}

Result<Bytes> DeletedRows::Row::copy(CellVersions* versions) const {
  if (!versions) return values_of(*table, writes);
  return dated_copy(*table, writes, *versions, deletion);
}

Result<std::optional<RowWrites>> DeletedRows::replay(const std::string& id,
                                                     std::span<const types::Rank> ops) {
  types::MemoryRows rows;
  for (const types::Rank& rank : ops) {
    PTWOP_TRY(const types::SourceNode node, source().node(rank.id));
    PTWOP_TRY(const Bytes bytes, source().operation(rank.id));
    PTWOP_TRY(const types::Operation op, types::doc_type().read(bytes));
    if (!cause_in(op.value))
      PTWOP_CHECK(types::doc_type().apply(rows, {rank.id, node.writer}, bytes));
  }
  return RowWrites::read(rows, id, schema_.own.has_value());
}

// It replays the document without its last deletions, until that yields a row. Compaction may have
// erased any of the operations below a deletion that has left the window.
Result<std::optional<DeletedRows::Row>> DeletedRows::find(const Definition& table,
                                                          const std::string& id) {
  PTWOP_TRY(const auto object, document_at(state_, id, table.is_own));
  PTWOP_TRY(const std::string survivor, redirect_of(state_, id));
  if (object || !survivor.empty() || !key_of(table, id)) return std::optional<Row>();
  PTWOP_TRY(History history, history_of(state_, id));
  history[{}] = types::DocWord::over;  // The document's beginning.
  std::vector<types::Rank> changes;
  std::optional<types::Rank> deletion;
  for (const auto& [rank, word] : history) {
    if (word != types::DocWord::over) {
      changes.push_back(rank);
      continue;
    }
    if (deletion) {
      std::vector<types::Rank> ops(changes.rbegin(), changes.rend());
      if (rank != types::Rank{}) ops.insert(ops.begin(), rank);
      PTWOP_TRY(auto writes, replay(id, ops));
      if (writes) return std::optional(Row{&table, std::move(*writes), deletion->id});
    }
    if (types::written_ms(rank) <= view_.channel()->since_ms) break;
    deletion = rank;
  }
  return std::optional<Row>();
}

Result<std::optional<DeletedRows::Row>> DeletedRows::parent_of(sqlite3* connection,
                                                               const Conflict& conflict) {
  const FindTable tables = schema_.finder();
  const Definition* const child = tables(lower(conflict.table));
  if (conflict.kind != "foreign_key" || !child || conflict.key.size() != child->key.size())
    return std::optional<Row>();
  for (const Reference& reference : references_of(*child, tables)) {
    if (!reference.is_named(conflict.column, conflict.detail)) continue;
    PTWOP_TRY(const std::string id, parent_id(connection, reference, conflict.key));
    return find(*reference.parent, id);
  }
  return std::optional<Row>();
}

Result<std::vector<DeletedRows::Row>> DeletedRows::with_ancestors(Row row) {
  const FindTable tables = schema_.finder();
  std::set<std::string> visited{row.writes.id};
  std::vector<Row> rows;
  rows.push_back(std::move(row));
  for (size_t i = 0; i < rows.size(); ++i) {
    const Cells cells = rows[i].cells();
    for (const Reference& reference : references_of(*rows[i].table, tables)) {
      const std::string id = reference.parent_id(cells);
      if (!visited.insert(id).second) continue;
      PTWOP_TRY(auto parent, find(*reference.parent, id));
      if (parent) rows.push_back(std::move(*parent));
    }
  }
  return rows;
}

}  // namespace ptwop::tables
