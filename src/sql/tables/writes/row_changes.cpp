#include "sql/tables/writes/row_changes.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include "base/mutant.h"
#include "sql/tables/conflicts/duplicates.h"
#include "sql/tables/derivation/broken_rows.h"
#include "sql/tables/derivation/hidden_rows.h"
#include "sql/tables/documents/weak_values.h"
#include "types/doc.h"

namespace ptwop::tables {
namespace {

/// Limits the memory for touched rows, including those that end up unchanged.
constexpr size_t kTouchBytes = 64, kTouchesBytesMax = 24 << 20, kSplitTouchesBytesMax = 96 << 20;

constexpr BytesView kEmptyRow = "\xa0";

bool changes_value(sqlite3* connection) {
  for (int column = 0; column < sqlite3_preupdate_count(connection); ++column) {
    sqlite3_value *before = nullptr, *after = nullptr;
    if (sqlite3_preupdate_old(connection, column, &before) == SQLITE_OK &&
        sqlite3_preupdate_new(connection, column, &after) == SQLITE_OK &&
        Value::of(before) != Value::of(after))
      return true;
  }
  return false;
}

/// Whether the row is hidden or hides another, so that a change of it may reveal a row.
Result<bool> affects_hidden_rows(const View& view, const std::string& id) {
  PTWOP_TRY(const Bytes cause, view.note(kHiddenNote + id));
  PTWOP_TRY(const auto duplicates, duplicates_of(view, id));
  return !cause.empty() || !duplicates.empty();
}

Error is_not_shown(std::string_view id) {
  return {
      Code::invalid_params,
      fmt::format("The row {} exists already, so nothing was written. It is hidden as a "
                  "duplicate (see ptwop_conflicts), or has arrived before its table. Use INSERT "
                  "OR IGNORE, or commit CREATE TABLE first.",
                  describe_row(id)),
      R"("constraint":"primary_key")"};
}

}  // namespace

Result<std::string> hooked_row_id(sqlite3* connection, const Definition& table, bool is_new,
                                  int64_t rowid) {
  if (table.is_keyed_by_rowid) return row_id(table, rowid);
  const auto read = is_new ? sqlite3_preupdate_new : sqlite3_preupdate_old;
  Cells key;
  for (const size_t column : table.key) {
    sqlite3_value* value = nullptr;
    if (const int code = read(connection, static_cast<int>(column), &value))
      return sql::sqlite_error(nullptr, code);
    key.push_back(encode_cell(Value::of(value)));
  }
  return row_id(table, key);
}

void RowChanges::note(sqlite3* connection, int action, const Definition& table, int64_t old_rowid,
                      int64_t new_rowid) {
  if (failed_) return;
  const auto add = [&](bool inserts, int64_t rowid) {
    Result<std::string> id = hooked_row_id(connection, table, inserts, rowid);
    if (id && action == SQLITE_UPDATE && inserts && *id == touches_.back().id) return;
    if (id) id_bytes_ += kTouchBytes + id->size();
    if (id && id_bytes_ > (batch_.splits() ? kSplitTouchesBytesMax : kTouchesBytesMax))
      id = batch_.too_large(batch_.splits()
                                ? "touch about 1,000,000 rows with short keys"
                                : "touch about 300,000 rows with short keys, and write 940 KiB");
    if (!id)
      failed_ = id.error();
    else
      touches_.push_back({std::move(*id), inserts, sqlite3_preupdate_depth(connection) > 0});
  };
  if (action != SQLITE_INSERT) add(false, old_rowid);
  if (action == SQLITE_DELETE && !failed_) touches_.back().deletes = true;
  if (action == SQLITE_UPDATE && !failed_ && view_.channel()->lost_values > 0)
    touches_.back().changes_value = changes_value(connection);
  if (action != SQLITE_DELETE && !failed_) add(true, new_rowid);
  if (action == SQLITE_UPDATE && !failed_ && touches_.back().inserts && version_ &&
      !version_->log().conversions(table.prefix).empty()) {
    const std::string& former = touches_.end()[-2].id;
    former_ids_[touches_.back().id] = former_ids_.contains(former) ? former_ids_[former] : former;
  }
  if (failed_) sqlite3_interrupt(connection);
}

// The rows of a failed statement stay recorded, because OR FAIL keeps their changes.
Result<void> RowChanges::end_statement(const Assigned* assigned) {
  const size_t from = std::exchange(statement_start_, touches_.size());
  if (failed_) return *failed_;
  if (!assigned || from == touches_.size()) return {};
  std::shared_ptr<const Assigned> shared = from > 0 ? touches_[from - 1].assigned : nullptr;
  if (!shared || *shared != *assigned) shared = std::make_shared<Assigned>(*assigned);
  for (Touch& touch : std::span(touches_).subspan(from)) touch.assigned = shared;
  return {};
}

Result<std::set<std::string>> RowChanges::foreign_members(const std::string& id) {
  const bool is_converted = version_ && !version_->log().conversions(prefix_of(id)).empty();
  PTWOP_TRY(const auto row,
            is_converted ? RowWrites::read(view_.state(), id) : std::optional<RowWrites>());
  if (!row) return std::set<std::string>();
  return version_->cells().foreign_members(*schema_.table_of(id), *row);
}

Bytes RowChanges::with_marks(const Row& row, Bytes written, std::set<std::string> members) {
  if (version_ && version_->lists_imported_rows()) written = with_doubt(written, Reason::imported);
  for (const Touch& touch : row.touches)
    if (touch.assigned) members.insert(touch.assigned->mixed.begin(), touch.assigned->mixed.end());
  if (members.empty()) return written;
  each_member(Bytes(written), [&](std::string_view member, BytesView) {
    if (!members.contains(std::string(member))) return;
    written = with_mark(written, Mark::mixed, member);
    is_exact_ = false;
  });
  return written;
}

bool RowChanges::repeats_winner(const Row& row, size_t column,
                                const std::vector<bool>& in_conflict) {
  const Touch* writer = nullptr;
  // Of two such statements, one may have changed the value, and the other changed it back.
  for (const Touch& touch : row.touches)
    if (touch.changes_value && touch.sets(*row.table, column) && std::exchange(writer, &touch))
      return false;
  if (!writer || !writer->assigned) return false;
  for (size_t i = 0; i < in_conflict.size(); ++i)
    if (!in_conflict[i] && writer->sets(*row.table, i)) return false;
  return true;
}

void RowChanges::keep_repeated_winners(const Row& row, const Cells& before,
                                       const types::DocConflicts& conflicts) {
  std::vector<bool> in_conflict(before.size());
  std::vector<std::pair<size_t, const types::DocConflict*>> unchanged;
  for (const types::DocConflict& lost : conflicts.lost) {
    const Column* const column = row.table->column_stored_as(member_at(lost.path));
    if (!column) continue;
    const size_t i = row.table->index_of(*column);
    in_conflict[i] = true;
    if (before[i] == (*row.now)[i]) unchanged.emplace_back(i, &lost);
  }
  for (const auto& [column, lost] : unchanged)
    if (repeats_winner(row, column, in_conflict)) kept_.emplace_back(row.id, lost->marker());
}

// A column that no statement has set can differ from the document, for example in its type.
Result<RowChanges::Ops> RowChanges::update_ops(const Row& row,
                                               const types::DocConflicts& conflicts) {
  enum class Use : uint8_t { none, changed, incremented, confirmed };
  const Definition& table = *row.table;
  const Cells before = row_from(table, row.key, *row.object), &now = *row.now;
  std::vector<Use> uses(now.size());
  std::set<std::string_view> changed;
  for (const Touch& touch : row.touches) {
    bool changes_row = !touch.assigned || touch.changes_value;
    for (size_t i = 0; i < now.size(); ++i) {
      if (before[i] == now[i] || !touch.sets(table, i)) continue;
      changes_row = true;
      const bool adds =
          touch.assigned && touch.assigned->incremented.contains(lower(table.columns[i].name));
      uses[i] = std::max(uses[i], adds ? Use::incremented : Use::changed);
      if (is_own_) changed.insert(table.columns[i].member);
    }
    // A statement that changes nothing in the row confirms the columns that it sets.
    for (const types::DocConflict& lost : conflicts.lost)
      for (size_t i = 0; !changes_row && i < now.size(); ++i)
        if (table.columns[i].member == member_at(lost.path) && touch.sets(table, i))
          uses[i] = Use::confirmed;
  }
  if (!conflicts.lost.empty()) keep_repeated_winners(row, before, conflicts);
  const bool reuses_values = std::ranges::any_of(uses, [](Use use) { return use > Use::changed; });
  PTWOP_TRY(auto foreign, reuses_values ? foreign_members(row.id) : std::set<std::string>());
  for (size_t i = 0; i < now.size() && !foreign.empty(); ++i) {
    const std::string& member = table.columns[i].member;
    // To write a foreign winner again would date it with this device's version.
    if (uses[i] == Use::confirmed && foreign.contains(member)) {
      uses[i] = Use::none;
      for (const types::DocConflict& lost : conflicts.lost)
        if (member_at(lost.path) == member) kept_.emplace_back(row.id, lost.marker());
    }
    if (uses[i] != Use::incremented || before[i] == kNullCell) foreign.erase(member);
  }
  Ops ops;
  for (const Use use : {Use::changed, Use::incremented, Use::confirmed}) {
    if (std::ranges::count(uses, use) == 0) continue;
    Bytes patch = object_of(table, now, [&](size_t i) { return uses[i] == use; });
    if (use == Use::incremented)
      patch = types::apply_paths(patch, {{types::member_path({}, types::kAddsMember), "\xf6"}});
    ops.push_back(
        batch_.patch_op(row.id, with_marks(row, std::move(patch), foreign), row.stored.upon()));
  }
  if (const Bytes patch = changed.empty() ? "" : erasing_patch(*row.object, changed);
      !patch.empty())
    ops.push_back(batch_.patch_op(row.id, patch, row.stored.upon()));
  return ops;
}

Result<RowChanges::Ops> RowChanges::insert_ops(Row& row) {
  row.is_replaced = true;
  const Definition& table = *row.table;
  const Cells bare = row_from(table, row.key, kEmptyRow);
  Cells cells = *row.now;
  if (is_own_ && !row.object) std::ranges::replace(cells, kNullCell, kUnsetCell);
  Bytes object = object_of(
      table, cells, [&](size_t i) { return !table.columns[i].in_key || bare[i] != cells[i]; });
  if (is_own_ && row.object) object = with_unknown_members(table, object, *row.object);
  if (const Touch& first = row.touches.front(); first.assigned && !first.by_trigger) {
    object = with_unknown_members(table, object, first.assigned->copy);
    if (first.assigned->is_doubtful) object = with_doubt(object, Reason::restored);
    is_exact_ &= first.assigned->copy.empty();
  }
  const auto former = former_ids_.find(row.id);
  PTWOP_TRY(auto foreign, former == former_ids_.end() ? std::set<std::string>()
                                                      : foreign_members(former->second));
  object = with_marks(row, std::move(object), std::move(foreign));
  Ops ops;
  if (!PTWOP_MUTANT(insert_without_over)) ops.push_back(types::doc_over_op(row.id));
  ops.push_back(types::doc_put_op(row.id, object, {}));
  return ops;
}

RowChanges::Ops RowChanges::replacing_update_ops(const Row& row) {
  const Definition& table = *row.table;
  const Cells before = row_from(table, row.key, *row.object);
  const Bytes patch =
      object_of(table, *row.now, [&](size_t i) { return before[i] != (*row.now)[i]; });
  if (patch == kEmptyRow) return {};
  return {batch_.patch_op(row.id, with_marks(row, patch), row.stored.upon())};
}

// Later statements of the transaction are ordinary updates.
RowChanges::Ops RowChanges::seed_ops(const Row& row) {
  const Definition& table = *row.table;
  is_exact_ &= !row.stored.there();
  const auto is_updated = [&](size_t i) {
    return !table.columns[i].in_key && std::ranges::any_of(row.touches, [&](const Touch& one) {
      return one.assigned && !one.assigned->seeds && one.sets(table, i);
    });
  };
  const auto is_weak = [&](size_t i) { return !table.columns[i].in_key && !is_updated(i); };
  Ops ops;
  const Bytes seed = seed_patch(weak_name_, object_of(table, *row.now, is_weak));
  if (!row.object) ops.push_back(batch_.patch_op(row.id, seed, row.stored.upon()));
  if (const Bytes patch = object_of(table, *row.now, is_updated); patch != kEmptyRow)
    ops.push_back(batch_.patch_op(row.id, patch, row.stored.upon()));
  return ops;
}

Result<RowChanges::Ops> RowChanges::listed_ops(Row& row) {
  assert(version_ && row.table && row.object);
  is_exact_ = false;
  PTWOP_TRY(Ops ops, row.now ? insert_ops(row) : Ops{types::doc_over_op(row.id)});
  PTWOP_TRY(const auto writes, RowWrites::read(view_.state(), row.id));
  PTWOP_TRY(Bytes listing, listing_op(*row.table, *writes, version_->cells(), batch_));
  ops.push_back(std::move(listing));
  return ops;
}

// A REPLACE that gives the row other unique values counts as an update.
Result<bool> RowChanges::is_removed(sqlite3* connection, const Touch& deletion) const {
  const Definition& table = *schema_.table_of(deletion.id);
  PTWOP_TRY(const Cells now, shown_row(connection, table, deletion.id));
  if (now.empty() || !deletion.assigned) return now.empty();
  PTWOP_TRY(const auto object, document_at(view_.state(), deletion.id, true));
  const Cells before = row_from(table, key_in_id(deletion.id), object.value_or(""));
  const std::vector<std::string> unique(table.unique_names.begin(), table.unique_names.end());
  return !deletion.assigned->replaces ||
         cells_in(table, before, unique) == cells_in(table, now, unique);
}

Result<void> RowChanges::remove_duplicates(sqlite3* connection) {
  std::set<std::string> removed;
  for (const Touch& touch : touches_) {
    if (!touch.deletes) continue;
    PTWOP_TRY(const auto ids, duplicates_of(view_, touch.id));
    PTWOP_TRY(const bool follow, ids.empty() ? false : is_removed(connection, touch));
    for (const std::string& id : ids) {
      if (!follow || std::ranges::binary_search(touches_, id, {}, &Touch::id)) continue;
      PTWOP_TRY(const auto row, RowWrites::read(view_.state(), id));
      assert(row);  // The view's notes match its documents.
      PTWOP_TRY(const bool is_later, has_later_write(*row, version_->cells()));
      if (is_later) continue;
      PTWOP_TRY(const bool is_disputed, has_lost_values(view_.state(), id));
      if (is_disputed)
        return fail(Code::invalid_params,
                    "Removing the row {} would also remove its hidden duplicate {}, and the lost "
                    "values of that row. Nothing was written. First settle that row's conflicts in "
                    "ptwop_conflicts.",
                    describe_row(touch.id), describe_row(id));
      removed.insert(id);
    }
  }
  for (const std::string& id : removed) touches_.push_back({.id = id, .is_hidden = true});
  if (!removed.empty()) std::ranges::stable_sort(touches_, {}, &Touch::id);
  return {};
}

Result<RowChanges::Ops> RowChanges::row_ops(Row& row) {
  bool is_inserted = false, is_seed = row.touches.front().inserts;
  for (const Touch& touch : row.touches) {
    if (!touch.inserts || !touch.assigned) continue;
    is_inserted = true;
    is_seed &= touch.assigned->seeds && !touch.by_trigger;
  }
  if (row.now && is_inserted && !is_own_) return insert_ops(row);

  const engine::StateView state = view_.state();
  PTWOP_TRY(const auto stored, state.get(types::Space::state, row.id));
  PTWOP_TRY(row.object, document_of(state, row.id, stored, is_own_));
  if (stored) {
    PTWOP_TRY(row.stored, types::doc_row_from(*stored));
  }
  if (row.now && is_inserted && is_seed) return seed_ops(row);
  if (row.object && row.is_replaced_unseen()) return listed_ops(row);
  if (is_own_ && row.object && row.touches.front().inserts)
    return row.now ? Result<Ops>(is_not_shown(row.id)) : Ops();
  if (row.now && (is_inserted || !row.object)) {
    PTWOP_TRY(const bool is_disputed, row.is_unhidden() ? has_lost_values(state, row.id) : false);
    if (is_disputed) return replacing_update_ops(row);  // An insert would end those conflicts.
    // An insert would date all values that it repeats with this device's version.
    PTWOP_TRY(const auto foreign, foreign_members(row.id));
    return foreign.empty() ? insert_ops(row) : replacing_update_ops(row);
  }
  if (!row.now && row.object) return Ops{types::doc_over_op(row.id)};
  if (!conflict_count_) {
    PTWOP_TRY(conflict_count_, types::count_conflicts(state));
  }
  PTWOP_TRY(const auto conflicts,
            conflict_count_ == 0U ? types::DocConflicts() : types::doc_conflicts(state, row.id));
  if (row.now) return update_ops(row, conflicts);
  // Without a tombstone, a hashed key would be used again.
  const bool reserves_key = row.table && row.table->is_autoincrement && row.table->has_unique;
  return is_inserted && (reserves_key || !conflicts.lost.empty()) ? Ops{types::doc_over_op(row.id)}
                                                                  : Ops();
}

Result<void> RowChanges::accept_doubts(const Row& row, Ops& ops) {
  if (ops.empty() || !row.now || !row.object || row.is_replaced) return {};
  PTWOP_TRY(const auto writes, RowWrites::read(view_.state(), row.id));
  PTWOP_TRY(const Bytes patch, version_->doubts().accepting_patch(*writes));
  if (patch.empty()) return {};
  ops.push_back(batch_.patch_op(row.id, patch, row.stored.upon()));
  is_exact_ = false;
  return {};
}

// With a base stamp of 0, a patch to an inserted row is void, so that it leaves nothing behind.
Result<void> RowChanges::add_keeping_ops() {
  if (!std::ranges::is_sorted(touches_, {}, &Touch::id))
    std::ranges::stable_sort(touches_, {}, &Touch::id);
  auto touch = touches_.begin();
  for (; touch != touches_.end() && touch->id.front() <= kKeepId; ++touch) {
    const std::string_view text = touch->id;
    const size_t end = text.find(kSeparator);
    PTWOP_CHECK(batch_.add(
        {is_dismissal(text) ? types::doc_put_op(text, kEmptyRow, {})
                            : batch_.patch_op(text.substr(end + 1),
                                              types::keeping_patch(text.substr(1, end - 1)), 0)}));
  }
  touches_.erase(touches_.begin(), touch);
  return {};
}

Result<void> RowChanges::add_row_ops(sqlite3* connection) {
  const Definition* prepared_for = nullptr;
  sql::Statement select;
  bool has_doubts = false;
  PTWOP_TRY(const uint64_t hidden_count, is_own_ ? view_.hidden_count() : uint64_t{0});
  if (hidden_count > 0) PTWOP_CHECK(remove_duplicates(connection));
  for (auto from = touches_.begin(), until = from; from != touches_.end(); from = until) {
    until =
        std::find_if(from, touches_.end(), [&](const Touch& one) { return one.id != from->id; });
    const Definition* const table = schema_.table_of(from->id);
    auto key = table ? key_of(*table, from->id) : Cells();
    if (!key)
      return fail(Code::internal,
                  "A changed row has a key that cannot be replicated. Nothing was written.");
    if (table && table != std::exchange(prepared_for, table)) {
      PTWOP_TRY(select, sql::prepare(connection, table->select_by_key(table->column_list())));
      is_exact_ &= !table->has_full_text;  // The app's triggers may not maintain its index.
      const bool may_accept = version_ && !version_->imports_other_version();
      PTWOP_TRY(const Bytes listed,
                may_accept ? view_.note(flagged_key(table->prefix, Flag::unconverted)) : Bytes());
      has_doubts = !listed.empty();
    }
    Row row{from->id, table, {from, until}, std::move(*key)};
    if (table) {
      PTWOP_TRY(row.now, first_row(select.get(), row.key));
    }
    PTWOP_TRY(Ops ops, row_ops(row));
    if (is_exact_ && hidden_count > 0 && row.object) {
      PTWOP_TRY(const bool may_reveal, affects_hidden_rows(view_, row.id));
      is_exact_ = !may_reveal;
    }
    if (has_doubts) PTWOP_CHECK(accept_doubts(row, ops));
    PTWOP_CHECK(batch_.add(std::move(ops)));
  }
  is_exact_ &= !schema_.has_changed() && !(version_ && version_->imports_other_version());
  if (is_exact_ && !touches_.empty()) {
    const auto has_touched = [this](std::string_view prefix) {
      const auto found = std::ranges::lower_bound(touches_, prefix, {}, &Touch::id);
      return found != touches_.end() && found->id.starts_with(prefix);
    };
    PTWOP_TRY(is_exact_, keeps_flagged_rows(view_, schema_.base(), connection, has_touched));
  }
  for (const auto& [id, marker] : kept_)
    batch_.add_uncounted(batch_.patch_op(id, types::keeping_patch(marker), 0));
  return {};
}

}  // namespace ptwop::tables
