// Decides which old values and rows a migration may change or delete, so that each is converted
// once although every device repeats the migration. README.md has the rules.
#pragma once
#include "sql/tables/migration/foreign_values.h"

namespace ptwop::tables {

/// What becomes of a value that a migration has left different from its document's.
enum class Verdict : uint8_t { fill, change, keep_stored, refuse };

class Conversions {
 public:
  /// All must outlive this object.
  Conversions(const View& view, OwnSchemaChange& schema, VersionChange& version,
              const ForeignValues& foreign);

  /// Call after each statement that has succeeded, other than CREATE, ALTER and DROP.
  void note_statement(std::string_view sql, const sql::Effects& effects);
  /// Call when rows of the table may get other values without an UPDATE: by a copy, or because they
  /// are deleted and inserted again.
  void note_rewrite(const Definition& table) { step_.rewritten.insert(table.prefix); }
  /// Call with the result of VersionChange::observe().
  void end_step(const Steps& added);
  /// Call after the last statement, and before the methods below.
  void finish();

  /// Whether the table's documents must be passed to examine().
  bool affects(const Definition& table) const { return converted_.contains(table.prefix); }
  /// Whether an earlier step has dropped the table, and this migration has created it again.
  bool has_revived(const Definition& table) const {
    return revived_.contains({table.prefix, table.columns[table.key[0]].member});
  }

  struct Difference {
    const Definition& table;
    const Column& column;
    const RowWrites& row;
    const StoredCell& stored;
    bool was_shown;  ///< The migration has computed its value from the stored one.
    bool is_seed;    ///< The migration has inserted the row again...
    bool yields;     ///< ...by an INSERT that was not meant to replace it.
    std::string text() const;
  };
  /// `fallback` is the verdict that needs no versions. Fails if that is `refuse` and stands.
  Result<Verdict> judge(const Difference& difference, Verdict fallback);
  /// Returns whether a row that the migration has deleted is to be deleted for all devices.
  Result<bool> judge_deletion(const Definition& table, const RowWrites& row);
  /// Whether the row may become a seed, because an earlier migration has deleted it, and no user.
  Result<bool> may_seed_again(const types::DocRow& deleted);
  /// Whether no other writer's version has reached this device, as before its first sync.
  bool is_alone() const;
  /// Records which of the row's values the migration has covered. `is_present` is false if its
  /// table lacks the row.
  Result<void> examine(const Definition& table, const RowWrites& row, bool is_present);
  /// Records that the migration has seen all rows of the table with this prefix.
  Result<void> cover(const std::string& prefix);

  /// Returns nullopt unless the migration advances the version.
  Result<std::optional<Upgrade>> take_upgrade();

 private:
  /// How a value's version relates to this migration.
  enum class Standing : uint8_t {
    unknown,  ///< Its writer has published no version.
    ahead,    ///< Its writer had run a step that this device had not.
    stale,    ///< It lacks an earlier conversion.
    done,     ///< Another device has run these steps on it, and left it unchanged.
    due,
  };
  Standing standing_of(const Provenance& origin, const std::string& id, const std::string& member);
  Result<Verdict> judge_by_version(const Difference& difference, Verdict fallback);
  /// Takes a change that is due on a device that may not write.
  Result<void> check_left_to_writers(std::string_view change) const;
  bool is_done(const Provenance& origin, const std::string& cell, const Steps& steps);
  /// Records that the migration converts the column, if it can tell in which steps.
  void attribute(const Difference& difference);
  Steps converting_steps(const ColumnId& column) const;
  void add_conversion(const ColumnId& column, const Steps& steps, bool has_changed);
  void add_revived(const ColumnId& column, const Steps& steps);
  /// Whether the old values of a column that was dropped and added again are replaced.
  bool resets(const ColumnId& column) const;
  /// Takes a row from before a table was dropped and created again.
  Result<void> check_dropped_row(const Definition& table, const RowWrites& row);
  void note_examined(const types::OpId& op);
  void leave(const Provenance& origin, const std::string& cell);
  Error refusal(std::string_view change, const Provenance* origin) const;

  const View& view_;
  OwnSchemaChange& schema_;
  VersionChange& version_;
  const ForeignValues& foreign_;

  /// What the statements since the last write to the journal have done.
  struct OpenStep {
    std::set<ColumnId> converted, assigned;
    std::set<std::string> rewritten;
  } step_;
  Steps last_steps_, all_steps_;
  std::set<ColumnId> present_;  ///< At the end of the last step.
  std::set<ColumnId> known_;    ///< Those that this device has ever had.
  std::set<ColumnId> dropped_;  ///< By this migration or an earlier upgrade.
  /// The steps that may have converted a column, or any column of a table.
  std::map<ColumnId, Steps> assigned_;
  std::map<std::string, Steps> rewritten_;
  std::set<ColumnId> revived_;
  ConversionMap converted_;

  std::optional<Version> to_;  ///< Set by finish(), if the migration advances the version.
  Upgrade upgrade_;
  std::map<list::ListId, uint64_t> first_left_;  ///< Of the values that `upgrade_` has no room for.
};

}  // namespace ptwop::tables
