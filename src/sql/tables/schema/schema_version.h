// The version of an app's schema, as its migration tool records it. It is a set of steps, because
// the migrations of several Django apps have no common order.
#pragma once
#include <map>
#include <set>

#include "sql/tables/schema/journals.h"

namespace ptwop::tables {

/// A value of `user_version`, or a larger number: the hash of a migration's name in a journal.
using Step = uint64_t;
using Steps = std::set<Step>;
/// Some tools, such as Alembic, record only the last step. Each pair has a step, and one that it
/// has replaced in the journal.
using StepLinks = std::set<std::pair<Step, Step>>;

using StepLabels = std::map<Step, std::string>;  ///< How people know the steps.

/// Takes the result of read_local_state(), and the objects that include its journals.
Steps steps_in(const std::vector<SchemaObject>& objects, const std::vector<std::string>& state,
               const Journals& journals, StepLabels* labels = nullptr);

class Version {
 public:
  Version(Steps recorded, const StepLinks& links);

  const Steps& recorded() const { return recorded_; }
  /// Whether a device on this version has run the step.
  bool has(Step step) const;
  /// Whether it has run all steps of `other`.
  bool includes(const Version& other) const;

 private:
  Steps recorded_, all_;
};

/// Follows the writes to the journals, and links the steps that replace each other.
class StepTracker {
 public:
  StepTracker(Steps steps, StepLinks known) : steps_(std::move(steps)), links_(std::move(known)) {}

  /// Takes the steps that are recorded after a write, and returns those that it has added.
  Steps observe(Steps now);

  const Steps& steps() const { return steps_; }
  const StepLinks& links() const { return links_; }
  const StepLinks& new_links() const { return new_links_; }

 private:
  Steps steps_, removed_;
  StepLinks links_, new_links_;
};

}  // namespace ptwop::tables
