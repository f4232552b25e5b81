// Follows the schema version through a transaction, and publishes it (version_log.h).
#pragma once
#include "base/clock.h"
#include "sql/sqlite/savepoints.h"
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/versions/doubts.h"

namespace ptwop::tables {

class VersionChange {
 public:
  /// `schema` is the view's. All must outlive this object.
  VersionChange(const View& view, const Schema& schema, std::shared_ptr<const VersionLog> log,
                const Clock& clock)
      : view_(view), schema_(schema), log_(std::move(log)), clock_(clock) {}

  const VersionLog& log() const { return *log_; }
  /// Judges values by the version on which the transaction began.
  CellVersions& cells();
  Doubts& doubts() { return doubts_ ? *doubts_ : doubts_.emplace(view_, schema_, cells()); }

  /// Call first if the transaction's rows come from a file with this version. They are then dated
  /// by it, or listed if the steps between the two versions are unknown.
  void import_from(const Steps& file);
  bool is_import() const { return is_import_; }
  /// Whether the file's version differs from this device's.
  bool imports_other_version() const { return file_steps_ || lists_imported_rows_; }
  bool lists_imported_rows() const { return lists_imported_rows_; }

  /// Call after a write to a journal or `user_version`, and before the commit if there was one.
  /// Returns the steps that it has added.
  Result<Steps> observe(sqlite3* connection);
  /// See sql::Savepoints::apply().
  void on_savepoint(std::string_view action, const std::string& name) {
    savepoints_.apply(action, name, 0);
    saved_trackers_.resize(savepoints_.depth(), tracker_);
    if (action == "ROLLBACK") tracker_ = saved_trackers_.back();
  }
  /// Takes a step that observe() has returned.
  const std::string& label_of(Step step) const { return labels_.at(step); }
  bool was_observed() const { return tracker_ != nullptr; }
  bool has_changed() const { return tracker_ && tracker_->steps() != own_.steps; }
  Version from() const { return {own_.steps, tracker_ ? tracker_->links() : log_->links()}; }
  Version to() const { return tracker_ ? Version(tracker_->steps(), tracker_->links()) : from(); }

  /// Updates MigrationHistory::withdrawn. Call it before the commit.
  void note_withdrawn(Steps& withdrawn) const;

  /// Adds the entries that must precede a write under the present version. These three add none on
  /// a device that may not write.
  Result<void> publish(OpBatch& batch);
  /// Call before each part of a migration's operations, and after the last one.
  Result<void> begin_migration(OpBatch& batch, const StepChanges& changes);
  Result<void> end_migration(OpBatch& batch, const StepChanges& changes,
                             std::optional<Upgrade> upgrade);

 private:
  /// Returns the version of the transaction's writes.
  const Steps& steps() const {
    if (tracker_) return tracker_->steps();
    return file_steps_ ? *file_steps_ : own_.steps;
  }
  /// Sets the entry's steps and links.
  Result<void> add_entry(OpBatch& batch, VersionEntry entry);

  const View& view_;
  const Schema& schema_;
  const Schema::Own& own_ = *schema_.own;
  const std::shared_ptr<const VersionLog> log_;
  const Clock& clock_;
  std::optional<CellVersions> cells_;
  std::optional<Doubts> doubts_;
  std::shared_ptr<const StepTracker> tracker_;  ///< Null until observe() is called.
  std::vector<std::shared_ptr<const StepTracker>> saved_trackers_;  ///< For each open savepoint.
  sql::Savepoints savepoints_;
  StepLabels labels_;
  std::optional<Steps> file_steps_;
  bool is_import_ = false, lists_imported_rows_ = false;
  uint32_t published_ = 0;
};

}  // namespace ptwop::tables
