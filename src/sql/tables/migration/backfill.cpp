#include "sql/tables/migration/backfill.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cassert>

#include "base/limits.h"
#include "base/mutant.h"
#include "engine/common/large_commit.h"
#include "sql/sqlite/free_memory.h"
#include "sql/tables/documents/weak_values.h"
#include "sql/tables/migration/upgrade_report.h"
#include "types/doc.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

/// The engine refuses the next part while it applies a large one, so no part may be large.
constexpr size_t kPartBytes = engine::kLargeCommitBytes - limits::kBatchBytesMax - (64 << 10);

/// Decides, without versions, on a value that differs from the one that the document would show.
/// `was_shown` is false for a new column, in which the migration could not see what other devices
/// have written.
Verdict judge_value(const Column& column, const StoredCell& stored, BytesView value, bool was_shown,
                    const MigrationHistory& history) {
  const bool is_null = stored.strong == kNullCell || stored.strong == kUnsetCell;
  const bool is_gap = stored.strong.empty() || (is_null && column.not_null) ||
                      (stored.strong == kUnsetCell && was_shown);
  if (is_gap && (stored.weak.empty() || stored.weak == kNullCell)) return Verdict::fill;
  // Another device's weak value may stem from this very migration, but not one of this device's.
  if (is_gap && was_shown && history.runs.contains(stored.weak_name)) return Verdict::refuse;
  const bool repeats_backfill = stored.weak == value || stored.erased_weak == erased_cell(value);
  return !was_shown || is_null || repeats_backfill ? Verdict::keep_stored : Verdict::refuse;
}

/// Whether the row's column holds `cell`, once its affinity has converted that.
Result<bool> holds_converted(sqlite3* connection, const Definition& table, Cells key,
                             const Column& column, BytesView cell) {
  key.emplace_back(cell);
  const std::string equals = sql::quote_name(column.name) + " = ? COLLATE BINARY";
  PTWOP_TRY(const auto row,
            first_row(connection, table.select_by_key("1") + " AND " + equals, key));
  return row.has_value();
}

}  // namespace

Result<Backfill::Change> Backfill::compare(sqlite3* connection, const Table& its,
                                           const Cells& row) {
  const Definition& table = *its.now;
  Change change{.key = key_in_row(table, row)};
  PTWOP_TRY(change.id, row_id(table, change.key));
  if (pass_ == Pass::write && !may_change(change.id)) return change;
  PTWOP_TRY(auto stored, types::Document::row(state_, change.id));
  if (!stored) stored.emplace();
  PTWOP_TRY(auto object, types::row_object(state_, change.id, *stored, true));
  change.upon = stored->upon();
  PTWOP_TRY(const bool is_seed,
            object || change.upon == 0 ? !object : conversions_.may_seed_again(*stored));
  if (is_seed) add_seed(table, row, change);
  const bool is_inserted = !its.old || record_.has(RowEvent::seeded, change.id);
  if (object && pass_ == Pass::check && is_inserted) seeds_.note_repeated(table, change.id);
  if (!object || !(its.old || conversions_.has_revived(table))) return change;
  change.is_old = its.old && (!is_inserted || record_.has(RowEvent::deleted, change.id));
  RowWrites writes{change.id, std::move(*stored), std::move(*object), {}};
  PTWOP_CHECK(compare_cells(connection, its, row, writes, change));
  return change;
}

bool Backfill::may_change(const std::string& id) const {
  return std::ranges::binary_search(changed_, std::hash<std::string>()(id)) ||
         seeds_.is_accepted(id);
}

void Backfill::add_seed(const Definition& table, const Cells& row, Change& change) {
  const Flow* const flow = conversions_.is_upgrade() ? seeds_.flow_of(table, change.id) : nullptr;
  if (flow && flow->is_repeat) {
    if (pass_ == Pass::check) return seeds_.add_candidate(table, change.id, row, *flow);
    if (!seeds_.is_accepted(change.id)) return;
  }
  if (flow && !flow->steps.empty()) change.step = *flow->steps.rbegin();
  const Bytes object = object_of(table, row, [&](size_t i) { return !table.columns[i].in_key; });
  change.patches = {seed_patch(weak_name_, object, change.step)};
  change.written = row;
}

/// Reads the patches of `stored` only if they are needed.
Result<void> Backfill::compare_cells(sqlite3* connection, const Table& its, const Cells& row,
                                     RowWrites& stored, Change& change) {
  const Definition& table = *its.now;
  const std::vector<StoredCell> cells = stored_cells(table, stored.object);
  std::vector<Verdict> verdicts(row.size(), Verdict::keep_stored);
  std::set<std::string_view> changed;
  const std::set<const Column*> kept_references = references_to_spared(table, stored);
  for (size_t i = 0; i < row.size(); ++i) {
    const Column& column = table.columns[i];
    const BytesView shown = cells[i].shown(column);
    if (column.in_key || shown == row[i]) continue;
    // Without an affinity nothing is converted, although 1 = 1.0.
    if (shown != kNullCell && row[i] != kNullCell && column.affinity != Affinity::blob &&
        value_of(shown).kind != value_of(row[i]).kind) {
      PTWOP_TRY(const bool is_equal, holds_converted(connection, table, change.key, column, shown));
      if (is_equal) continue;
    }
    if (stored.patches.empty()) {
      PTWOP_TRY(stored.patches, types::Document::patch_ranks(state_, change.id, stored.stored));
    }
    const bool was_shown = change.is_old && its.old->column_stored_as(column.member);
    const bool yields = record_.has(RowEvent::yielding, change.id);
    PTWOP_TRY(verdicts[i], conversions_.judge(
                               {table, column, stored, cells[i], was_shown, !change.is_old, yields},
                               judge_value(column, cells[i], row[i], was_shown, history_),
                               pass_ == Pass::check));
    if (kept_references.contains(&column)) verdicts[i] = Verdict::keep_stored;
    if (verdicts[i] == Verdict::change) changed.insert(column.member);
    // A weak value stays weak, so that it loses to an edit which has not arrived.
    if (verdicts[i] == Verdict::change && cells[i].shows_weak(column)) verdicts[i] = Verdict::fill;
    if (PTWOP_MUTANT(backfill_overwrites)) verdicts[i] = Verdict::change;
    if (verdicts[i] == Verdict::keep_stored) continue;
    change.written.resize(row.size());
    change.written[i] = row[i];
  }
  const auto cells_with = [&](Verdict verdict) {
    return object_of(table, row, [&](size_t i) { return verdicts[i] == verdict; });
  };
  change.has_weak_values = std::ranges::count(verdicts, Verdict::fill) > 0;
  if (change.has_weak_values)
    change.patches.push_back(weak_patch(weak_name_, cells_with(Verdict::fill)));
  if (std::ranges::count(verdicts, Verdict::change) > 0)
    change.patches.push_back(cells_with(Verdict::change));
  change.overwrites = !changed.empty();
  if (Bytes patch = erasing_patch(stored.object, changed); !patch.empty())
    change.patches.push_back(std::move(patch));
  return {};
}

Result<void> Backfill::scan(sqlite3* connection, const Table& table, const Cells& after,
                            const std::function<Result<bool>(Change&)>& visit) {
  const std::string key = table.now->key_list();
  const std::string condition =
      after.empty()
          ? "1"
          : fmt::format("({}) > ({})", key, fmt::join(std::string(after.size(), '?'), ", "));
  Result<bool> more = true;
  PTWOP_CHECK(run_with(connection,
                       table.now->select(table.now->column_list(), condition) + " ORDER BY " + key,
                       after, [&](sqlite3_stmt* row) {
                         auto change = compare(connection, table, cells_of(row));
                         more = change ? visit(*change) : change.error();
                         return more && *more;
                       }));
  return more ? Result<void>() : more.error();
}

// A new device replays old migrations. Their deletion would also hit the row that a user of another
// device has since written with that key.
Bytes Backfill::withdrawing_patch(const RowWrites& row) const {
  const auto roster = view_.channel()->roster();
  if (!roster || version_.log().has_other_writer(roster->me)) return {};
  std::vector<types::PatchedPlace> removed;
  bool is_own_seed = !types::has_put(row.stored);
  each_member(row.object, [&](std::string_view name, BytesView) {
    is_own_seed &= history_.runs.contains(name);
    removed.push_back({types::member_path({}, name), "\xf6"});
  });
  return is_own_seed ? types::apply_paths({}, removed) : Bytes();
}

Result<int64_t> Backfill::check_documents(sqlite3* connection, const Definition& table) {
  int64_t deleted = 0;
  if (!conversions_.affects(table) && record_.rows_in(RowEvent::deleted, table.prefix).empty())
    return deleted;
  examined_.insert(table.prefix);
  PTWOP_TRY(const auto find, sql::prepare(connection, table.select_by_key("1")));
  sql::RowMemory memory;
  const auto visit = [&](const RowWrites& row) -> Result<bool> {
    const auto key = key_of(table, row.id);
    if (!key) return true;
    PTWOP_TRY(const auto shown, first_row(find.get(), *key));
    const bool is_present = shown.has_value();
    const bool was_deleted = !is_present && record_.has(RowEvent::deleted, row.id);
    if (was_deleted) {
      ++deleted;
      PTWOP_CHECK(memory.add_row());
      PTWOP_TRY(const Deletion deletion, conversions_.judge(table, row));
      if (deletion == Deletion::remove) {
        deleted_[row.id] = {withdrawing_patch(row), row.stored.upon()};
        return true;
      }
      spared_.insert(row.id);
    }
    PTWOP_CHECK(conversions_.examine(table, row, is_present, was_deleted));
    return true;
  };
  PTWOP_CHECK(each_row_writes(state_, table.prefix, {}, visit));
  return deleted;
}

Result<void> Backfill::check(sqlite3* connection, const Table& table) {
  int64_t missing = table.rows;
  bool has_ops = false;
  sql::RowMemory memory;
  const auto visit = [&](const Change& change) -> Result<bool> {
    if (!change.is_old || !change.patches.empty()) PTWOP_CHECK(memory.add_row());
    missing -= change.is_old;
    has_ops |= !change.patches.empty();
    if (!change.patches.empty()) changed_.push_back(std::hash<std::string>()(change.id));
    overwrites_ |= change.overwrites;
    seeds_.note_written(*table.now, change.written);
    for (size_t i = 0; i < change.written.size(); ++i)
      PTWOP_CHECK(references_.check(connection, table.now->columns[i], change.written[i]));
    return true;
  };
  PTWOP_CHECK(scan(connection, table, {}, visit));
  if (table.old || conversions_.has_revived(*table.now)) {
    PTWOP_TRY(const int64_t deleted, check_documents(connection, *table.now));
    missing -= deleted;
  }
  if (missing > 0)
    return fail(Code::invalid_params,
                "This migration deletes {} rows of {} without a DELETE statement, or changes their "
                "keys, so nothing was written. Devices identify a row by its key. Keep the keys, "
                "and remove rows with DELETE before a rebuild.",
                missing, table.now->name());
  has_ops ? pending_.push_back(table) : unchanged_.push_back(table);
  return {};
}

std::set<const Column*> Backfill::references_to_spared(const Definition& table,
                                                       const RowWrites& row) const {
  std::set<const Column*> columns;
  const auto key = spared_.empty() ? std::nullopt : key_of(table, row.id);
  if (!key) return columns;
  const Cells cells = row_from(table, *key, row.object);
  for (const Reference& reference : references_of(table, schema_.finder()))
    if (spared_.contains(reference.parent_id(cells)))
      for (const std::string& name : reference.from) columns.insert(table.column_named(name));
  return columns;
}

Result<void> Backfill::spare_children() {
  for (size_t before = 0; std::exchange(before, spared_.size()) != spared_.size();)
    for (auto next = deleted_.begin(); next != deleted_.end();) {
      const auto at = next++;
      const Definition& table = *schema_.table_of(at->first);
      PTWOP_TRY(const auto row, RowWrites::read(state_, at->first));
      if (references_to_spared(table, *row).empty()) continue;
      PTWOP_CHECK(conversions_.examine(table, *row, false, true));
      spared_.insert(std::move(deleted_.extract(at).key()));
    }
  return {};
}

Result<void> Backfill::examine_other_tables(const std::set<std::string>& unseen) {
  for (const auto& [prefix, uses] : flows_.uses()) {
    if (!schema_.base().table_of(prefix) || examined_.contains(prefix)) continue;
    const auto examine = [&](const RowWrites& row) -> Result<bool> {
      PTWOP_CHECK(conversions_.examine_reads(row, !unseen.contains(row.id)));
      return true;
    };
    PTWOP_CHECK(each_row_writes(state_, prefix, {}, examine));
  }
  return {};
}

Result<void> Backfill::describe_upgrade() {
  PTWOP_TRY(upgrade_, conversions_.take_upgrade());
  if (version_.is_import()) return {};
  ConversionMap changed = conversions_.found();
  for (const auto& [id, removal] : deleted_)
    if (ColumnSteps& steps = changed[std::string(prefix_of(id))][""]; steps.empty())
      for (const Step step : conversions_.deleting_steps(std::string(prefix_of(id))))
        steps[step] = false;
  PTWOP_TRY(upgrade_->report, make_report(view_, version_, flows_, changed));
  for (const auto& [prefix, columns] : changed)
    for (const auto& [member, steps] : columns)
      for (const auto& [step, is_whole_column] : steps)
        if (upgrade_->report->data_steps.contains(step)) changes_.insert({step, {prefix, member}});
  return {};
}

Result<void> Backfill::finish(const std::set<std::string>& unseen) {
  PTWOP_CHECK(spare_children());
  if (conversions_.is_upgrade()) PTWOP_CHECK(examine_other_tables(unseen));
  PTWOP_TRY(const auto seeded, seeds_.decide());
  for (const Table& table : unchanged_)
    if (seeded.contains(table.now)) pending_.push_back(table);
  std::ranges::sort(changed_);
  pass_ = Pass::write;
  return conversions_.is_upgrade() ? describe_upgrade() : Result<void>();
}

// The version comes first, so that it covers the operations. The upgrade comes last, because an
// interrupted migration has not written all seeds for the rows that it has examined.
Result<bool> Backfill::add_ops(sqlite3* connection, OpBatch& batch,
                               std::vector<std::string>& overwritten) {
  assert(pass_ == Pass::write);
  // Only an upgrade overwrites or deletes, and only in a single part.
  assert(conversions_.is_upgrade() || (!overwrites_ && deleted_.empty()));
  if (has_ops()) PTWOP_CHECK(version_.begin_migration(batch, changes_));
  const size_t part_bytes = overwrites_ || !deleted_.empty() ? SIZE_MAX : kPartBytes;
  const auto add = [&](Change& change) -> Result<bool> {
    if (change.patches.empty()) return true;
    assert(!change.overwrites || overwrites_);
    if (change.has_weak_values) results_.try_emplace(pending_.front().now->prefix);
    if (change.step) ++results_[pending_.front().now->prefix][*change.step];
    for (Bytes& patch : change.patches) patch = batch.patch_op(change.id, patch, change.upon);
    PTWOP_CHECK(batch.add(std::move(change.patches)));
    if (change.overwrites) overwritten.push_back(change.id);
    if (batch.bytes() >= part_bytes) written_key_ = std::move(change.key);
    return written_key_.empty();
  };
  for (; !pending_.empty(); pending_.pop_front()) {
    PTWOP_CHECK(scan(connection, pending_.front(), std::exchange(written_key_, {}), add));
    if (!written_key_.empty()) return true;
  }
  for (const auto& [id, deletion] : std::exchange(deleted_, {})) {
    const auto& [patch, upon] = deletion;
    assert(record_.has(RowEvent::deleted, id) && !spared_.contains(id));
    PTWOP_CHECK(
        batch.add({patch.empty() ? types::doc_over_op(id) : batch.patch_op(id, patch, upon)}));
    overwritten.push_back(id);
  }
  PTWOP_CHECK(add_marks(state_, std::exchange(marks_, {}), batch));
  if (upgrade_ && upgrade_->report) upgrade_->report->results = std::move(results_);
  PTWOP_CHECK(version_.end_migration(batch, changes_, std::move(upgrade_)));
  return false;
}

}  // namespace ptwop::tables
