#include "sql/tables/versions/version_change.h"

#include "engine/common/roster.h"
#include "sql/tables/schema/own_schema.h"

namespace ptwop::tables {

CellVersions& VersionChange::cells() {
  return cells_ ? *cells_ : cells_.emplace(view_, *log_, from());
}

// Rows of an unrelated version would be spared by all migrations, so they count as this device's.
void VersionChange::import_from(const Steps& steps) {
  is_import_ = true;
  const Version file(steps, log_->links()), own = from();
  const bool is_older = own.includes(file), is_newer = file.includes(own);
  if (is_older != is_newer) file_steps_ = steps;
  lists_imported_rows_ = !is_newer && !(is_older && log_->has_reports_between(file, own));
}

Result<Steps> VersionChange::observe(sqlite3* connection) {
  PTWOP_TRY(const auto objects, read_objects(connection));
  PTWOP_TRY(const auto state, read_local_state(connection, objects, own_.history.journals));
  StepTracker tracker = tracker_ ? *tracker_ : StepTracker(own_.steps, log_->links());
  Steps added = tracker.observe(steps_in(objects, state, own_.history.journals, &labels_));
  tracker_ = std::make_shared<StepTracker>(std::move(tracker));
  return added;
}

void VersionChange::note_withdrawn(Steps& withdrawn) const {
  if (!has_changed()) return;
  withdrawn.insert(own_.steps.begin(), own_.steps.end());
  std::erase_if(withdrawn, [now = to()](Step step) { return now.has(step); });
}

Result<void> VersionChange::add_entry(OpBatch& batch, VersionEntry entry) {
  const auto roster = view_.channel()->roster();
  if (!roster || !view_.channel()->writable) return {};
  const auto add = [&](const VersionEntry& one) {
    return batch.add({log_->entry_op(roster->me, one, clock_.wall_ms(), published_++)});
  };
  // The first entry also covers what this device has written under format 6.
  if (published_ == 0 && !log_->has_entry(roster->me) && !own_.record.empty() &&
      steps() != own_.steps)
    PTWOP_CHECK(add({own_.steps}));
  entry.steps = steps();
  if (tracker_) entry.links = tracker_->new_links();
  return add(entry);
}

Result<void> VersionChange::publish(OpBatch& batch) {
  const auto roster = view_.channel()->roster();
  if (!roster || log_->is_published(roster->me, steps(), clock_.wall_ms())) return {};
  return add_entry(batch, {});
}

Result<void> VersionChange::begin_migration(OpBatch& batch, const StepChanges& changes) {
  if (published_ > 0) return {};
  return add_entry(batch, {.steps = {}, .is_migrating = true, .changes = changes});
}

Result<void> VersionChange::end_migration(OpBatch& batch, const StepChanges& changes,
                                          std::optional<Upgrade> upgrade) {
  if (!upgrade && published_ == 0) return publish(batch);
  return add_entry(batch, {.steps = {}, .upgrade = std::move(upgrade), .changes = changes});
}

}  // namespace ptwop::tables
