#include "sql/tables/backfill.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/mutant.h"
#include "sql/tables/weak_values.h"
#include "types/document.h"
#include "types/keys.h"
#include "types/tables.h"

namespace ptwop::tables {
namespace {

constexpr size_t kPartBytes = 2 << 20;

enum class Verdict : uint8_t { fill, keep_stored, refuse };

/// Decides on a value that differs from the one that the document would show. `was_shown` is false
/// for a new column, in which the migration could not see what other devices have written.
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
  bool is_equal = false;
  key.emplace_back(cell);
  PTWOP_CHECK(run_with(connection,
                       fmt::format("SELECT 1 FROM {} WHERE {} AND {} = ? COLLATE BINARY",
                                   sql::quote_name(table.name()), table.key_condition(),
                                   sql::quote_name(column.name)),
                       key, [&](sqlite3_stmt*) { return is_equal = true; }));
  return is_equal;
}

Error value_refusal(const Definition& table, const Column& column, const Cells& key) {
  std::string row;
  append_key_json(row, key);
  return fail(Code::invalid_params,
              "A migration may only fill gaps, because every device repeats it. This one changes "
              "{}.{} in the row {}, so nothing was written. Fill a new column, or only those "
              "values that are NULL, or make the change once, as an ordinary write.",
              table.name(), column.name, row);
}

}  // namespace

Result<Backfill::Change> Backfill::compare(sqlite3* connection, const Table& its,
                                           const Cells& row) const {
  const Definition& table = *its.now;
  Change change;
  for (const size_t index : table.key) change.key.push_back(row[index]);
  PTWOP_TRY(change.id, row_id(table, change.key));
  PTWOP_TRY(auto stored, types::Document::row(state_, change.id));
  if (!stored) stored.emplace();
  PTWOP_TRY(const auto object, types::row_object(state_, change.id, *stored, true));
  change.upon = stored->upon();
  // A seed that was deleted stays deleted.
  if (!object && change.upon == 0) {
    change.patch =
        weak_patch(weak_name_,
                   object_of(table, row, [&](size_t i) { return !table.columns[i].in_key; }), true);
    change.written = row;
  }
  if (!object || !its.old) return change;

  change.is_old = !seeds_.has_seed(change.id);
  const std::vector<StoredCell> cells = stored_cells(table, *object);
  std::set<size_t> filled;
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
    const bool was_shown =
        change.is_old && std::ranges::count(its.old->columns, column.member, &Column::member) > 0;
    const Verdict verdict = judge_value(column, cells[i], row[i], was_shown, history_);
    if (verdict == Verdict::refuse) return value_refusal(table, column, change.key);
    if (verdict == Verdict::fill || PTWOP_MUTANT(backfill_overwrites)) filled.insert(i);
  }
  if (filled.empty()) return change;
  change.written.resize(row.size());
  for (const size_t i : filled) change.written[i] = row[i];
  change.patch = object_of(table, row, [&](size_t i) { return filled.contains(i); });
  if (!PTWOP_MUTANT(backfill_overwrites))
    change.patch = weak_patch(weak_name_, change.patch, false);
  return change;
}

Result<void> Backfill::scan(sqlite3* connection, const Table& table, const Cells& after,
                            const std::function<Result<bool>(Change&)>& visit) const {
  const std::string key = table.now->key_list();
  const std::string condition =
      after.empty()
          ? "1"
          : fmt::format("({}) > ({})", key, fmt::join(std::string(after.size(), '?'), ", "));
  Result<bool> more = true;
  PTWOP_CHECK(
      run_with(connection,
               fmt::format("SELECT {} FROM {} WHERE {} ORDER BY {}", table.now->column_list(),
                           sql::quote_name(table.now->name()), condition, key),
               after, [&](sqlite3_stmt* row) {
                 auto change = compare(connection, table, cells_of(row));
                 more = change ? visit(*change) : change.error();
                 return more && *more;
               }));
  return more ? Result<void>() : more.error();
}

Result<void> Backfill::check(sqlite3* connection, const Table& table) {
  int64_t missing = table.rows;
  bool has_ops = false;
  const auto visit = [&](const Change& change) -> Result<bool> {
    missing -= change.is_old;
    has_ops |= !change.patch.empty();
    for (size_t i = 0; i < change.written.size(); ++i)
      PTWOP_CHECK(references_.check(connection, table.now->columns[i], change.written[i]));
    return true;
  };
  PTWOP_CHECK(scan(connection, table, {}, visit));
  if (missing > 0)
    return fail(Code::invalid_params,
                "A migration may only fill gaps, because every device repeats it. This one deletes "
                "{} rows of {}, or changes their keys, so nothing was written. Do that before or "
                "afterwards, as an ordinary write.",
                missing, table.now->name());
  if (has_ops) pending_.push_back(table);
  return {};
}

Result<bool> Backfill::add_ops(sqlite3* connection, OpBatch& batch) {
  const auto add = [&](Change& change) -> Result<bool> {
    if (change.patch.empty()) return true;
    PTWOP_CHECK(batch.add({batch.patch_op(change.id, change.patch, change.upon)}));
    if (batch.bytes() >= kPartBytes) written_key_ = std::move(change.key);
    return written_key_.empty();
  };
  for (; !pending_.empty(); pending_.pop_front()) {
    PTWOP_CHECK(scan(connection, pending_.front(), std::exchange(written_key_, {}), add));
    if (!written_key_.empty()) return true;
  }
  return false;
}

Result<std::optional<Bytes>> replace_lost_weak_values(const types::StateReader& state,
                                                      const Bytes& from, OpBatch& batch) {
  std::optional<Bytes> next;
  const auto replace = [&](BytesView id, BytesView stored) -> Result<bool> {
    if (batch.bytes() >= kPartBytes) {
      next = id;
      return false;
    }
    PTWOP_TRY(const types::DocRow row, types::doc_row_from(stored));
    PTWOP_TRY(const auto object, types::row_object(state, id, row, true));
    const Bytes patch = object ? erasing_patch(*object) : Bytes();
    if (!patch.empty()) PTWOP_CHECK(batch.add({batch.patch_op(id, patch, row.upon())}));
    return true;
  };
  PTWOP_CHECK(types::try_scan(state, types::Space::state, {from, {}}, false, replace));
  return next;
}

}  // namespace ptwop::tables
