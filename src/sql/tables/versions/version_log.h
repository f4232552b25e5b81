// The entries (version_entry.h) of all writers tell which migrations a value has been through.
// README.md has the rules. An entry's id ends with its writer, a sequence number and its time.
#pragma once
#include <deque>

#include "sql/tables/documents/view.h"
#include "sql/tables/versions/listed_tables.h"

namespace ptwop::tables {

/// One device's change from one version to a later one.
struct Advance {
  const Version *from, *to;
  uint64_t wall_ms;

  bool includes(Step step) const { return to->has(step) && !from->has(step); }
};

/// An upgrade that has committed.
struct Run : Advance {
  RunId id;
  types::OpId entry;
  bool has_ops;
  Upgrade upgrade;  ///< Without its conversions, uses and dependencies, which the log has.

  /// Whether the operation had reached the device before this run. It may be false if the run has
  /// not read the operation's table.
  bool has_received(const types::OpId& op) const { return covers(upgrade.examined, op); }
  /// False for a run by 0.7.0 or earlier.
  bool lists_tables() const { return upgrade.report && upgrade.report->first_steps; }
  /// Returns none without a Report.
  SeedCounts seeds_in(std::string_view prefix) const {
    return upgrade.report ? value_at(upgrade.report->results, prefix) : SeedCounts();
  }
  /// Whether it had received a run that has results, and shares a step with it.
  bool knows(const Run& other) const {
    return upgrade.report && upgrade.report->known_runs.contains(other.id);
  }
};

/// All entries of a channel. Immutable.
class VersionLog {
 public:
  /// Omits the entries that are malformed, or that another member has written.
  static Result<std::shared_ptr<const VersionLog>> load(const View& view);

  const StepLinks& links() const { return links_; }
  struct Dating {
    /// Null if the writer has published none. Its first entry also covers its earlier operations.
    const Version* version = nullptr;
    bool precedes_entries = true;
    bool is_migration = false;
    const Run* run = nullptr;  ///< Of that migration, if it is an upgrade and has committed.
  };
  /// Tells under which version an operation was written.
  Dating date(const list::PublicKey& writer, const types::OpId& op) const;
  /// Returns the first version of each writer that has published one.
  std::map<list::PublicKey, const Version*> first_versions() const;
  /// Whether any device has ever run the step.
  bool has_run(Step step) const;
  bool has_run_all(const Steps& steps) const {
    return std::ranges::all_of(steps, std::bind_front(&VersionLog::has_run, this));
  }
  /// Like has_run(), but a migration that has not committed does not count.
  bool has_completed(Step step) const;
  /// Returns when a device last took the step without a Report, or 0.
  uint64_t unreported_ms(Step step) const;
  /// Whether each step from one version to the other has a Report.
  bool has_reports_between(const Version& earlier, const Version& later) const;
  /// Returns the version to which a writer has gone back from this one, or null.
  const Version* downgrade_of(const Version* version) const {
    return value_at(downgrades_, version);
  }
  /// Whether a device with these steps lacks one that has changed data on another device.
  bool is_behind(const Steps& steps) const { return !missed_steps(steps).empty(); }
  /// Returns the writers that are behind, judging by the last version that each has published.
  std::set<list::PublicKey> writers_behind() const;
  /// Returns the StepChanges of the lacking steps. An empty prefix stands for any table.
  std::set<ColumnId> missed_changes(const Steps& steps) const;

  const Dependencies& dependencies() const { return dependencies_; }
  /// Returns the runs that decide whether the step's tables are listed.
  std::span<const Run* const> first_runs(Step step) const { return value_at(first_runs_, step); }
  const ListedTables& listed_tables() const { return listed_tables_; }

  const std::deque<Run>& runs() const { return runs_; }
  const UseMap& uses() const { return uses_; }
  Uses uses_of(std::string_view prefix, std::string_view member, Step step) const {
    return value_at(value_at(value_at(uses_, prefix), member), step);
  }
  const TableConversions& conversions(std::string_view prefix) const {
    return value_at(conversions_, prefix);
  }
  /// Calls `visit` with each member and step that converts or uses it, whether it is a conversion,
  /// and its value in ColumnSteps or ColumnUses. The empty member stands for the rows.
  template <class Visit>
  void each_use(std::string_view prefix, Visit visit) const {
    for (const auto& [member, steps] : conversions(prefix))
      for (const auto& [step, has_changed] : steps) visit(member, step, true, has_changed);
    for (const auto& [member, steps] : value_at(uses_, prefix))
      for (const auto& [step, how] : steps) visit(member, step, false, how);
  }
  const ColumnSteps& steps_of(std::string_view prefix, std::string_view member) const {
    return value_at(conversions(prefix), member);
  }
  /// Returns those of them that `version` lacks.
  Steps pending_steps(const ColumnId& column, const Version& version) const;

  /// Returns the upgrades that have run the step.
  std::vector<const Run*> runs_of(Step step) const;
  /// Returns the upgrades whose Report has results in the table.
  std::span<const Run* const> runs_writing(std::string_view prefix) const {
    return value_at(writing_runs_, prefix);
  }

  bool has_entry(const list::PublicKey& writer) const { return entries_.contains(writer); }
  bool has_other_writer(const list::PublicKey& me) const {
    return entries_.size() > entries_.count(me);
  }
  /// Whether the writer's last migration is running, or was interrupted.
  bool is_migrating(const list::PublicKey& writer) const {
    return has_entry(writer) && entries_.at(writer).back().is_migrating;
  }
  /// Whether the entries show that what `me` writes now has these steps.
  bool is_published(const list::PublicKey& me, const Steps& steps, uint64_t wall_ms) const;
  /// Returns the operation that adds an entry. `unlogged` counts the earlier entries of `me` that
  /// this object lacks.
  Bytes entry_op(const list::PublicKey& me, const VersionEntry& entry, uint64_t wall_ms,
                 uint32_t unlogged = 0) const;

 private:
  struct Entry {
    types::OpId op;
    uint32_t number;
    uint64_t wall_ms;
    bool is_migrating;
    bool hides_changes;  ///< A migration by 0.7.0 or earlier begins, which tells them at its end.
    const Version* version = nullptr;
    const Run* run = nullptr;  ///< See Dating.
  };
  const Version* intern(const Steps& steps);
  const Run& add_run(Run run, bool has_changes);
  void find_first_runs();
  Steps missed_steps(const Steps& steps) const;
  /// Forgets the data steps that no writer has any more, unless they have converted values.
  void drop_withdrawn_steps();

  StepLinks links_;
  std::map<Steps, Version> versions_;
  std::map<list::PublicKey, std::vector<Entry>> entries_;  ///< In the order of their numbers.
  std::set<const Version*> completed_;
  std::map<const Version*, const Version*> downgrades_;
  std::deque<Run> runs_;
  std::vector<Advance> unreported_;
  std::map<std::string, std::vector<const Run*>, std::less<>> writing_runs_;  ///< By prefix.
  ConversionMap conversions_;
  UseMap uses_;
  /// The steps that change data, each with the versions on which its runs have ended.
  std::map<Step, std::set<const Version*>> data_steps_;
  StepChanges changes_;
  Dependencies dependencies_;
  std::map<Step, std::vector<const Run*>> first_runs_;
  ListedTables listed_tables_;
  uint64_t restored_ms_ = 0;  ///< When this replica last came from a backup.
};

/// Returns what the view has from the data lists of one writer, or of all.
Result<ListPositions> list_positions(const View& view,
                                     const std::optional<list::PublicKey>& writer = {});

/// Returns the channel's log, from the cache if the view's pages name it.
Result<std::shared_ptr<const VersionLog>> versions_of(const View& view);

}  // namespace ptwop::tables
