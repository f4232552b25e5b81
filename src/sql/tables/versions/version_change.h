// Follows the schema version through a transaction, and publishes it (version_log.h).
#pragma once
#include "base/clock.h"
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

class VersionChange {
 public:
  /// `own` is the view's schema. All must outlive this object.
  VersionChange(const View& view, const Schema::Own& own, std::shared_ptr<const VersionLog> log,
                const Clock& clock)
      : view_(view), own_(own), log_(std::move(log)), clock_(clock) {}

  const VersionLog& log() const { return *log_; }
  /// Judges values by the version on which the transaction began.
  CellVersions& cells();

  /// Call after a write to a journal or `user_version`, and before the commit if there was one.
  /// Returns the steps that it has added.
  Result<Steps> observe(sqlite3* connection);
  bool was_observed() const { return tracker_.has_value(); }
  bool has_changed() const { return tracker_ && tracker_->steps() != own_.steps; }
  Version from() const { return {own_.steps, tracker_ ? tracker_->links() : log_->links()}; }
  Version to() const { return tracker_ ? Version(tracker_->steps(), tracker_->links()) : from(); }

  /// Adds the entries that must precede a write under the present version. These three add none on
  /// a device that may not write.
  Result<void> publish(OpBatch& batch);
  /// Call before each part of a migration's operations, and after the last one.
  Result<void> begin_migration(OpBatch& batch);
  Result<void> end_migration(OpBatch& batch, std::optional<Upgrade> upgrade);

 private:
  const Steps& steps() const { return tracker_ ? tracker_->steps() : own_.steps; }
  Result<void> add_entry(OpBatch& batch, bool is_migrating, std::optional<Upgrade> upgrade = {});

  const View& view_;
  const Schema::Own& own_;
  const std::shared_ptr<const VersionLog> log_;
  const Clock& clock_;
  std::optional<CellVersions> cells_;
  std::optional<StepTracker> tracker_;
  uint32_t published_ = 0;
};

}  // namespace ptwop::tables
