#include "sql/tables/conflicts/duplicates.h"

#include <fmt/format.h>

#include "sql/tables/documents/flagged_rows.h"
#include "sql/tables/documents/metadata.h"
#include "sql/tables/documents/row_writes.h"
#include "sql/tables/schema/constraints.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

constexpr size_t kMergesMax = 2'000, kRedirectsFollowedMax = 32;

/// The hash keeps the id short. The prefix shows which tables have redirects.
std::string redirect_id(std::string_view id) {
  return metadata_id(Metadata::redirect,
                     std::string(prefix_of(id)) + hex(ipld::sha256(id)).substr(0, 32));
}

/// The member's name is that of a weak value, so that two redirects of one row are no conflict.
Bytes redirect_op(std::string_view id, std::string_view survivor) {
  return types::doc_put_op(redirect_id(id),
                           ipld::CborWriter().map(1).key(types::kWeakPrefix).bytes(survivor).take(),
                           {});
}

Result<bool> has_redirects(const types::StateReader& state, const Definition& table) {
  PTWOP_TRY(const auto ids,
            types::scan_keys(state, types::Space::state,
                             types::keys_with(metadata_id(Metadata::redirect, table.prefix)), 1));
  return !ids.empty();
}

/// Whether the key only identifies its row. A name or a reference says something about it.
bool is_surrogate(const Definition& table, const Cells& key) {
  constexpr size_t kUuidBytes = 16;
  if (key.size() != 1) return false;
  const Column* const column = &table.columns[table.key[0]];
  for (const ForeignKey& reference : table.foreign_keys)
    for (const std::string& name : reference.from)
      if (table.column_named(name) == column) return false;
  const Value value = value_of(key[0]);
  std::string digits(value.bytes);
  std::erase(digits, '-');
  return table.is_keyed_by_rowid || (value.is_blob() && value.bytes.size() == kUuidBytes) ||
         (value.is_text() && from_hex(lower(digits)).value_or("").size() == kUuidBytes);
}

/// Returns the row's values without its key. Returns none if it may differ from an equal row: in a
/// column of a later version, or because its values are a migration's placeholders. A later version
/// may also allow equal rows.
Result<std::optional<Cells>> comparable_values(const types::StateReader& state,
                                               CellVersions& versions, const Definition& table,
                                               const std::string& id) {
  PTWOP_TRY(const auto row, RowWrites::read(state, id));
  const auto key = key_of(table, id);
  if (!row || !key || !is_surrogate(table, *key)) return std::optional<Cells>();
  std::string_view unknown;
  const std::vector<StoredCell> cells = stored_cells(table, row->object, &unknown);
  bool is_comparable = unknown.empty();
  for (size_t i = 0; i < cells.size(); ++i)
    is_comparable &= !cells[i].shows_weak(table.columns[i]) ||
                     cells[i].weak_name == types::first_seed(row->object);
  PTWOP_TRY(const bool is_later, has_later_write(*row, versions));
  Cells values = row_from(table, *key, cells);
  values[table.key[0]].clear();
  return is_comparable && !is_later ? std::optional(std::move(values)) : std::nullopt;
}

/// Returns the patch that creates a row under its new key. The seed lets the row give way to
/// another's insert or deletion. The values are ordinary ones, so they are listed if they lose.
Bytes moving_patch(const Definition& table, const Cells& row, const RowWrites& former,
                   const std::string& name) {
  constexpr size_t kOriginBytes = 8;
  const auto cells_that = [&](bool are_null) {
    return object_of(table, row, [&](size_t i) {
      return !table.columns[i].in_key && (row[i] == kNullCell) == are_null;
    });
  };
  const Bytes origin = ipld::sha256(former.id + be64(former.stored.version()));
  const Bytes seed = types::apply_paths(
      cells_that(true), {{types::member_path({}, kOriginMember),
                          encode_cell(Value::of_blob(BytesView(origin).substr(0, kOriginBytes)))}});
  return types::apply_merge_patch(cells_that(false), seed_patch(name, seed));
}

class ReferenceMover {
 public:
  ReferenceMover(const View& view, CellVersions& versions, sqlite3* connection,
                 const Merges& merges, const std::string& name, OpBatch& batch, size_t bytes_max)
      : view_(view),
        versions_(versions),
        connection_(connection),
        merges_(merges),
        name_(name),
        batch_(batch),
        bytes_max_(bytes_max) {}

  /// All references of a row move together, because several may be part of its key.
  Result<void> move_in(const Definition& child, const FindTable& find) {
    std::map<std::string, Row> rows;
    for (const Reference& reference : references_of(child, find)) {
      PTWOP_TRY(const bool is_redirected,
                reference.is_to_key() ? has_redirects(state_, *reference.parent) : false);
      PTWOP_TRY(const auto merged, merged_values(reference));
      if (is_redirected || !merged.empty()) PTWOP_CHECK(find_moves(reference, merged, rows));
    }
    for (const auto& [id, row] : rows)
      if (batch_.bytes() < bytes_max_) PTWOP_CHECK(add_ops(child, id, row));
    return {};
  }

 private:
  struct Row {
    Cells before, after;
  };

  /// Returns the survivors, by the values with which the reference names their duplicates.
  Result<std::map<Cells, std::string>> merged_values(const Reference& reference) const {
    const Definition& parent = *reference.parent;
    std::map<Cells, std::string> out;
    for (auto at = merges_.lower_bound(parent.prefix);
         at != merges_.end() && at->first.starts_with(parent.prefix); ++at) {
      PTWOP_TRY(const auto object, document_at(state_, at->first, true));
      if (const auto key = key_of(parent, at->first); key && object)
        out[cells_in(parent, row_from(parent, *key, *object), reference.to)] = at->second;
    }
    return out;
  }

  /// Returns the id to which the redirects lead from a deleted row, or that row's.
  Result<std::string> follow_redirects(std::string id) const {
    for (size_t left = kRedirectsFollowedMax; left > 0; --left) {
      if (const auto merge = merges_.find(id); merge != merges_.end()) return merge->second;
      PTWOP_TRY(std::string survivor, redirect_of(state_, id));
      if (survivor.empty()) break;
      id = std::move(survivor);
    }
    return id;
  }

  /// Returns the values that the reference must have instead of `values`, or none.
  Result<Cells> target_of(const Reference& reference, const std::map<Cells, std::string>& merged,
                          const Cells& values) const {
    std::string survivor;
    if (const auto merge = merged.find(values); merge != merged.end()) {
      survivor = merge->second;
    } else if (const auto id = row_id(*reference.parent, values); id && reference.is_to_key()) {
      PTWOP_TRY(survivor, follow_redirects(*id));
    }
    PTWOP_TRY(const Cells row, shown_row(connection_, *reference.parent, survivor));
    return row.empty() ? row : cells_in(*reference.parent, row, reference.to);
  }

  Result<void> each_dangling_row(const Reference& reference, const sql::VisitRow& visit) const {
    const Definition& child = *reference.child;
    PTWOP_TRY(const auto listed, read_all_flagged(view_, child, Flag::broken));
    if (!listed)
      return execute(connection_, child.select(child.column_list(), reference.is_dangling()),
                     visit);
    PTWOP_TRY(const auto by_key,
              sql::prepare(connection_,
                           child.select(child.column_list(), child.key_condition() + " AND " +
                                                                 reference.is_dangling())));
    for (const auto& [id, count] : *listed)
      if (const auto key = key_of(child, id)) PTWOP_CHECK(run_with(by_key.get(), *key, visit));
    return {};
  }

  Result<void> find_moves(const Reference& reference, const std::map<Cells, std::string>& merged,
                          std::map<std::string, Row>& rows) const {
    const Definition& child = *reference.child;
    std::map<Cells, Cells> targets;
    const auto add = [&](const Cells& row) -> Result<void> {
      const Cells values = cells_in(child, row, reference.from);
      const auto [target, is_new] = targets.try_emplace(values);
      if (is_new) {
        PTWOP_TRY(target->second, target_of(reference, merged, values));
      }
      // Generated columns cannot be written, and NULL refers to nothing.
      if (values.size() != reference.from.size() || target->second.size() != values.size() ||
          std::ranges::count(target->second, kNullCell) > 0)
        return {};
      PTWOP_TRY(const std::string id, row_id(child, key_in_row(child, row)));
      Cells& after = rows.try_emplace(id, Row{row, row}).first->second.after;
      for (size_t i = 0; i < values.size(); ++i)
        after[child.index_of(*child.column_named(reference.from[i]))] = target->second[i];
      return {};
    };
    Result<void> added;
    PTWOP_CHECK(each_dangling_row(
        reference, [&](sqlite3_stmt* row) { return (added = add(cells_of(row))).ok(); }));
    return added;
  }

  /// A row whose key changes gives way to an equal one. Beside a different one, it stays a
  /// conflict.
  Result<void> add_ops(const Definition& table, const std::string& id, const Row& row) {
    PTWOP_TRY(const auto old, RowWrites::read(state_, id));
    const auto new_id = row_id(table, key_in_row(table, row.after));
    if (!old || !new_id || !key_of(table, *new_id) || row.before == row.after) return {};
    if (*new_id == id) {
      const Bytes patch =
          object_of(table, row.after, [&](size_t i) { return row.before[i] != row.after[i]; });
      return batch_.add(
          {batch_.patch_op(id, with_mark(patch, Mark::moved, name_), old->stored.upon())});
    }
    // A device with the version of its values can move the row without misdating them.
    std::string_view unknown;
    stored_cells(table, old->object, &unknown);
    PTWOP_TRY(const auto foreign, versions_.foreign_members(table, *old));
    PTWOP_TRY(const bool is_disputed, has_lost_values(state_, id));
    if (!unknown.empty() || !foreign.empty() || is_disputed) return {};
    PTWOP_TRY(const auto present, document_at(state_, *new_id, true));
    PTWOP_TRY(const bool is_taken, present ? false : has_lost_values(state_, *new_id));
    if (is_taken) return {};
    const Cells key = key_in_row(table, row.after);
    const auto [other, is_first] =
        inserted_.try_emplace(*new_id, present ? row_from(table, key, *present) : row.after);
    if (other->second != row.after) return {};
    OpBatch::Ops ops{types::doc_over_op(id), redirect_op(id, *new_id)};
    if (is_first && !present) {
      PTWOP_TRY(const auto target, types::Document::row(state_, *new_id));
      ops.push_back(batch_.patch_op(*new_id, moving_patch(table, row.after, *old, name_),
                                    target ? target->upon() : 0));
    }
    return batch_.add(std::move(ops));
  }

  const View& view_;
  const engine::StateView state_ = view_.state();
  CellVersions& versions_;
  sqlite3* const connection_;
  const Merges& merges_;
  const std::string& name_;
  OpBatch& batch_;
  const size_t bytes_max_;
  std::map<std::string, Cells> inserted_;  ///< The rows that others have moved to, by id.
};

}  // namespace

Result<bool> has_lost_values(const types::StateReader& state, std::string_view id) {
  PTWOP_TRY(const auto conflicts, types::doc_conflicts(state, id));
  return !conflicts.lost.empty();
}

Result<bool> has_later_write(const RowWrites& row, CellVersions& versions) {
  for (const types::Rank& write : row.edits()) {
    PTWOP_TRY(const Provenance origin, versions.origin_of(row.stored, write));
    if (origin.version && versions.is_later(*origin.version)) return true;
  }
  return false;
}

bool may_have_equal_duplicates(const Definition& table) {
  return std::ranges::all_of(table.columns, [&table](const Column& column) {
    return column.in_key || table.unique_names.contains(lower(column.name));
  });
}

Result<bool> is_equal_duplicate(const types::StateReader& state, CellVersions& versions,
                                const Definition& table, const std::string& id,
                                const std::string& rival) {
  if (!rival.starts_with(table.prefix)) return false;
  PTWOP_TRY(const auto values, comparable_values(state, versions, table, id));
  if (!values) return false;
  PTWOP_TRY(const auto others, comparable_values(state, versions, table, rival));
  return values == others;
}

// A merge deletes a row, so it does not rely on the note alone.
Result<Merges> find_equal_duplicates(const View& view, const Schema& schema,
                                     CellVersions& versions) {
  Merges merges;
  const engine::StateView state = view.state();
  PTWOP_TRY(const Notes equal, view.notes({&kEqualNote, 1}));
  for (const auto& [key, note] : equal) {
    const std::string id = key.substr(1);
    const Definition* const table = schema.table_of(id);
    PTWOP_TRY(const Bytes rival, view.note(kHiddenNote + id));
    PTWOP_TRY(const bool is_disputed, has_lost_values(state, std::max(id, rival)));
    if (is_disputed || !table || !may_have_equal_duplicates(*table)) continue;
    PTWOP_TRY(const bool is_equal, is_equal_duplicate(state, versions, *table, id, rival));
    if (is_equal) merges[std::max(id, rival)] = std::min(id, rival);
    if (merges.size() == kMergesMax) break;
  }
  return merges;
}

Result<std::string> redirect_of(const types::StateReader& state, const std::string& id) {
  PTWOP_TRY(const auto row, types::Document::row(state, id));
  PTWOP_TRY(const auto object, document_at(state, id, true));
  PTWOP_TRY(const auto redirect, RowWrites::read(state, redirect_id(id), false));
  // A later deletion is that of another row with the same key.
  if (!redirect || object || (row && row->over.id.time > redirect->stored.root.id.time))
    return std::string();
  ipld::CborReader in(redirect->object);
  in.map();
  const BytesView survivor = in.expect_key(types::kWeakPrefix).bytes();
  return std::string(in.ok() && prefix_of(survivor) == prefix_of(id) ? survivor : "");
}

Result<bool> may_follow_redirects(const View& view, const Schema& schema) {
  PTWOP_TRY(const Notes lists, view.notes({&kFlaggedNote, 1}));
  for (const auto& [key, note] : lists) {
    const Definition* const table = schema.table_of(BytesView(key).substr(1));
    if (!table || key != flagged_key(table->prefix, Flag::broken)) continue;
    for (const Reference& reference : references_of(*table, schema.finder())) {
      PTWOP_TRY(const bool is_redirected, has_redirects(view.state(), *reference.parent));
      if (is_redirected) return true;
    }
  }
  return false;
}

Result<void> add_merge_ops(const View& view, const Schema& schema, CellVersions& versions,
                           sqlite3* connection, const Merges& merges, const std::string& name,
                           OpBatch& batch, size_t bytes_max) {
  ReferenceMover mover(view, versions, connection, merges, name, batch, bytes_max);
  const FindTable find = schema.finder();
  for (const auto& [prefix, table] : schema.tables) PTWOP_CHECK(mover.move_in(table, find));
  for (const auto& [id, survivor] : merges)
    PTWOP_CHECK(batch.add({types::doc_over_op(id), redirect_op(id, survivor)}));
  return {};
}

}  // namespace ptwop::tables
