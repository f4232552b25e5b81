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
  if (!tracker_) tracker_.emplace(own_.steps, log_->links());
  PTWOP_TRY(const auto objects, read_objects(connection));
  PTWOP_TRY(const auto state, read_local_state(connection, objects, own_.history.journals));
  return tracker_->observe(steps_in(objects, state, own_.history.journals));
}

void VersionChange::note_withdrawn(Steps& withdrawn) const {
  if (!has_changed()) return;
  withdrawn.insert(own_.steps.begin(), own_.steps.end());
  std::erase_if(withdrawn, [now = to()](Step step) { return now.has(step); });
}

Result<void> VersionChange::add_entry(OpBatch& batch, bool is_migrating,
                                      std::optional<Upgrade> upgrade) {
  const auto roster = view_.channel()->roster();
  if (!roster || !view_.channel()->writable) return {};
  const auto add = [&](const VersionEntry& entry) {
    return batch.add({log_->entry_op(roster->me, entry, clock_.wall_ms(), published_++)});
  };
  // The first entry also covers what this device has written under format 6.
  if (published_ == 0 && !log_->has_entry(roster->me) && !own_.record.empty() &&
      steps() != own_.steps)
    PTWOP_CHECK(add({own_.steps}));
  return add(
      {steps(), tracker_ ? tracker_->new_links() : StepLinks(), is_migrating, std::move(upgrade)});
}

Result<void> VersionChange::publish(OpBatch& batch) {
  const auto roster = view_.channel()->roster();
  if (!roster || log_->is_published(roster->me, steps(), clock_.wall_ms())) return {};
  return add_entry(batch, false);
}

Result<void> VersionChange::begin_migration(OpBatch& batch) {
  return published_ > 0 ? Result<void>() : add_entry(batch, true);
}

Result<void> VersionChange::end_migration(OpBatch& batch, std::optional<Upgrade> upgrade) {
  return upgrade || published_ > 0 ? add_entry(batch, false, std::move(upgrade)) : publish(batch);
}

}  // namespace ptwop::tables
