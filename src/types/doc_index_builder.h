// Creates and drops the secondary indexes of a channel (doc_index.h) in small steps.
//
// A change takes effect for writes at once. A pass over all documents then adds or removes their
// entries. The position of that pass is not stored: after a restart it begins again, and only reads
// the documents that are already up to date.
#pragma once
#include <functional>

#include "types/doc_index.h"

namespace ptwop::types {

class DocIndexBuilder {
 public:
  Result<void> load(const StateReader& state);
  /// Starts to create the index on `path`, or drops it. Does nothing if that is already so. Fails
  /// with invalid_params before anything is written.
  Result<void> change(State& state, const std::string& path, bool drop);

  /// Accounts for one document of this size, and returns false to end the step.
  using Spend = std::function<bool(size_t bytes)>;
  /// Continues until `spend` returns false or nothing is pending.
  Result<void> advance(const Type& type, State& state, const Spend& spend);

  const DocIndexes& indexes() const { return indexes_; }
  /// The documents that the current pass has visited, deleted ones included.
  uint64_t done() const { return pass_.done; }
  /// The number that it will visit, or 0 while they are being counted.
  uint64_t total() const { return pass_.counting ? 0 : std::max(pass_.total, pass_.done); }

 private:
  struct Pass {
    std::vector<std::string> builds;  ///< The paths that are ready when it ends.
    bool counting = false;
    bool outdated = false;  ///< The indexes changed after it began, so another one must follow.
    Bytes next = {};        ///< The first document that it has not visited.
    uint64_t done = 0, total = 0;
  };
  void begin_pass() {
    pass_ = {.builds = indexes_.building, .counting = !indexes_.building.empty()};
  }
  /// These return true once they have reached the last document.
  Result<bool> count(const State& state, const Spend& spend);
  Result<bool> update(const Type& type, State& state, const Spend& spend);
  Result<void> end_pass(State& state);

  DocIndexes indexes_;
  Pass pass_;
};

}  // namespace ptwop::types
