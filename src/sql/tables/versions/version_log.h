// With `schema=own`, each writer publishes its schema version before it writes under it. Devices
// can then tell which migrations a value has been through. README.md has the rules.
//
// An entry is a document whose id ends with its writer, a sequence number and its time. Its member
// "v" is a sequence of DAG-CBOR values, of which the last four are present only for an upgrade:
//   [step]…   [step, earlier step]…   whether a migration begins
//   [step before]…   [prefix, member, step, has changed]…   [list, number]…   [cell]…
#pragma once
#include "sql/tables/documents/view.h"
#include "sql/tables/schema/schema_version.h"

namespace ptwop::tables {

using ColumnId = std::pair<std::string, std::string>;  ///< A prefix and a member.
/// The steps that convert a column's values. Each is true if it is known to have changed one.
using ColumnSteps = std::map<Step, bool>;
using TableConversions = std::map<std::string, ColumnSteps, std::less<>>;    ///< By member.
using ConversionMap = std::map<std::string, TableConversions, std::less<>>;  ///< By prefix.

/// What a migration that has committed has done to the old values.
struct Upgrade {
  Steps from;
  ConversionMap conversions = {};
  /// It has seen the values that each list has written up to this node, and has left those as they
  /// are that needed no change...
  std::map<list::ListId, uint64_t> examined = {};
  std::set<std::string> skipped = {};  ///< ...except for these, by cell_name().
};

inline std::string cell_name(std::string_view id, std::string_view member) {
  return std::string(id).append(1, '\0').append(member);
}

struct VersionEntry {
  Steps steps;
  StepLinks links = {};       ///< Those that its writer has found.
  bool is_migrating = false;  ///< The operations up to the writer's next entry are a migration's.
  std::optional<Upgrade> upgrade = {};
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
  };
  /// Tells under which version an operation was written.
  Dating date(const list::PublicKey& writer, const types::OpId& op) const;
  /// Returns the first version of each writer that has published one.
  std::map<list::PublicKey, const Version*> first_versions() const;
  /// Returns the steps that any device has ever recorded.
  Steps all_steps() const;
  /// Whether any device has ever run the step.
  bool has_run(Step step) const;
  bool has_run_all(const Steps& steps) const {
    return std::ranges::all_of(steps, std::bind_front(&VersionLog::has_run, this));
  }
  /// Returns null if no step is known to convert a column of the table.
  const TableConversions* conversions(std::string_view prefix) const;
  const ColumnSteps& steps_of(std::string_view prefix, std::string_view member) const;

  struct Run {
    const Version *from, *to;
    uint64_t wall_ms;
    Upgrade upgrade;
  };
  /// Returns the upgrades that have run the step.
  std::vector<const Run*> runs_of(Step step) const;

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
    const Version* version = nullptr;
  };
  const Version* intern(const Steps& steps);

  StepLinks links_;
  std::map<Steps, Version> versions_;
  std::map<list::PublicKey, std::vector<Entry>> entries_;  ///< In the order of their numbers.
  std::vector<Run> runs_;
  ConversionMap conversions_;
  uint64_t restored_ms_ = 0;  ///< When this replica last came from a backup.
};

/// Returns the channel's log, from the cache if the view's pages name it.
Result<std::shared_ptr<const VersionLog>> versions_of(const View& view);

}  // namespace ptwop::tables
