// Records which columns each step of a migration reads, and which writes may depend on them.
// SQLite's authorizer names the columns. An app can compute a write from any earlier query of the
// step, so those count as its inputs too.
#pragma once
#include "sql/tables/migration/migration_statements.h"
#include "sql/tables/versions/version_change.h"
#include "sql/tables/writes/own_schema_change.h"

namespace ptwop::tables {

/// The updates of one column, or the insertions into or deletions from one table.
struct Target {
  enum class Action : uint8_t { update, insert, remove } action;
  std::string prefix, member = {};
  auto operator<=>(const Target&) const = default;
};

inline Target updates_of(const Definition& table, const Column& column) {
  return {Target::Action::update, table.prefix, column.member};
}

/// What one step has computed a target from.
struct Flow {
  size_t index;  ///< Of the step, within the migration.
  /// Those that the step has added to the journals. Empty for insertions after the last step.
  Steps steps;
  std::shared_ptr<const Version> before;  ///< The version on which the step began.
  std::set<ColumnId> inputs;              ///< An empty member stands for the rows.
  bool skips_existing;                    ///< It may insert only the rows that its table lacks.
  bool is_direct;  ///< Its statements have read the inputs themselves, and no query has.
  /// This device has run the step before a downgrade. As in SQLite, it runs like a first run.
  bool is_redo = false;
  bool is_repeat = false;  ///< Otherwise: the step has completed on some device.
  /// No run of that step has reported this target. The app may have corrected the step since.
  bool is_amended = false;

  /// Returns the steps that convert the column, and that had not run when the flow read it.
  Steps pending(const VersionLog& log, const ColumnId& column) const;
  std::set<std::string> input_tables() const;
};

class DataFlow {
 public:
  /// All must outlive this object.
  DataFlow(const OwnSchemaChange& schema, const VersionChange& version);

  struct Statement {
    const sql::Effects& effects;
    const CopyStatement* copy = nullptr;
    bool is_rebuild = false;  ///< The copy brings a table's rows back from a temporary one.
    bool ignores = false;     ///< See Insert.
  };
  /// Call after each statement that has read or written rows, before its copy changes any name.
  void note_statement(const Statement& statement);
  /// Call after a write to a journal has added steps. These two return the targets of the step.
  std::vector<Target> end_step(const Steps& added);
  /// Call after the last statement.
  std::vector<Target> finish();

  /// The Flow::index of the running step.
  size_t step_index() const { return index_; }
  /// Returns the flows of the steps that have ended, in their order.
  std::span<const Flow> into(const Target& target) const;
  bool has_any() const { return !flows_.empty() || !uses_.empty(); }
  bool has_repeats() const { return has_repeats_; }
  const UseMap& uses() const { return uses_; }
  /// By step: the tables from which it has deleted, or whose values it has copied.
  const std::map<Step, std::set<std::string>>& moved_tables() const { return moved_tables_; }

 private:
  using Inputs = std::set<ColumnId>;
  struct Write {
    Inputs inputs;
    bool skips_existing = false;
    /// Rows that the step has not read show its value too, as their default.
    bool is_default = false;
  };
  /// A column to which a copy gives other values than its source has. It is an update of the source
  /// if the copy turns out to be a rebuild.
  struct Computed {
    std::string source, copy;  ///< Prefixes.
    std::string column;
    Inputs inputs;
    Bytes constant;
  };
  struct OpenStep {
    Inputs selected;
    std::map<Target, Write> writes;
    std::vector<Computed> computed;
  };

  std::set<ColumnId> columns_now() const;
  Inputs inputs_from(const sql::Effects::Columns& read) const;
  void note_copy(const Statement& statement, const Inputs& read);
  /// Turns computed columns into updates, and forgets the writes to temporary tables and columns.
  void resolve_writes(const std::set<ColumnId>& columns);
  /// Adds the writes that other runs of the steps have made. An ORM makes none if no row needs
  /// one.
  void add_logged_writes(const Steps& steps);
  void add_uses(const Steps& steps, const std::set<ColumnId>& columns);
  void add_moved_tables(const Steps& steps);
  bool is_unreported(const Target& target, Step step) const;
  /// Sets the flow's relation to the earlier runs of its step.
  void compare_with_runs(const Target& target, Flow& flow) const;
  std::vector<Target> close_step(const Steps& steps, bool is_trailing);

  const OwnSchemaChange& schema_;
  const VersionChange& version_;
  OpenStep step_;
  size_t index_ = 0;
  Steps last_steps_;
  std::shared_ptr<const Version> reached_;
  std::set<ColumnId> columns_;  ///< At the start of the step, with an empty member for each table.
  std::map<Target, std::vector<Flow>> flows_;
  bool has_repeats_ = false;
  UseMap uses_;
  std::map<Step, std::set<std::string>> moved_tables_;
};

}  // namespace ptwop::tables
