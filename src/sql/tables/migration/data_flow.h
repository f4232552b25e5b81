// Finds in a migration's record which writes of each step may depend on which columns. An app can
// compute a write from any query of the step, so those count as its inputs too.
#pragma once
#include "sql/tables/migration/migration_record.h"
#include "sql/tables/versions/version_change.h"

namespace ptwop::tables {

/// What one step has computed a target from.
struct Flow {
  size_t index;  ///< Of the step, within the migration.
  /// Those that the step has added to the journals. Empty for insertions after the last step.
  Steps steps;
  std::shared_ptr<const Version> before;  ///< The version on which the step began.
  ColumnIds inputs;
  bool skips_existing;    ///< It may insert only the rows that its table lacks.
  bool reads_other_rows;  ///< Than the one that it writes. If so, the step has a Dependency.
  /// This device has run the step before a downgrade. As in SQLite, it runs like a first run.
  bool is_redo = false;
  bool is_repeat = false;  ///< Otherwise: the step has completed on some device.
  /// No run of that step has reported this target. The app may have corrected the step since.
  bool is_amended = false;
};

class DataFlow {
 public:
  /// The record's last step must have ended. `version` must outlive this object.
  DataFlow(const MigrationRecord& record, const Schema& base, const VersionChange& version);

  /// Returns the flows in the order of their steps.
  std::span<const Flow> into(const Target& target) const { return value_at(flows_, target); }
  bool has_any() const { return !flows_.empty() || !uses_.empty(); }
  bool has_repeats() const { return has_repeats_; }
  const UseMap& uses() const { return uses_; }
  const Dependencies& dependencies() const { return dependencies_; }
  /// See Report::first_steps.
  const std::vector<Step>& first_steps() const { return first_steps_; }
  /// By step: the tables from which it has deleted, or whose values it has copied.
  const std::map<Step, std::set<std::string>>& moved_tables() const { return moved_tables_; }
  /// The targets that statements after the last step compute from old values of other columns.
  const std::set<Target>& trailing_copies() const { return trailing_copies_; }

 private:
  struct Write {
    ColumnIds inputs;
    bool reads_other_rows = false, skips_existing = false;
    bool is_default = false;  ///< See RecordedStatement.
  };

  void add_statement(const RecordedStatement& statement);
  void add_uses(const Steps& steps, const ColumnIds& columns);
  void add_moved_tables(const Steps& steps);
  void add_dependencies(Step step);
  bool is_unreported(const Target& target, Step step) const;
  /// Sets the flow's relation to the earlier runs of its step.
  void compare_with_runs(const Target& target, Flow& flow) const;
  void add_step(size_t index, const RecordedStep& step, const Steps& steps);

  const VersionChange& version_;
  const Version withdrawn_;  ///< See MigrationHistory.
  // Of the step that is being added:
  ColumnIds columns_;   ///< At its start.
  ColumnIds selected_;  ///< By its queries.
  std::map<Target, Write> writes_;

  std::map<Target, std::vector<Flow>> flows_;
  bool has_repeats_ = false;
  UseMap uses_;
  Dependencies dependencies_;
  std::vector<Step> first_steps_;
  std::map<Step, std::set<std::string>> moved_tables_;
  std::set<Target> trailing_copies_;
};

}  // namespace ptwop::tables
