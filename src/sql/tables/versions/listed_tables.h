// The tables that ptwop_conflicts lists as a whole. A *listing* is a document that names a write
// which a run has lacked (table_audit.h). It is open until an *acceptance* covers that run and that
// write. Both have ids that 0.7.0 takes for malformed version entries, and one member:
//   "l": step, prefix, run, list, number, time, writer
//   "a": step, prefix, [run]…, [list, number]…
#pragma once
#include "sql/tables/versions/version_entry.h"

namespace ptwop::tables {

struct LackedWrite {
  types::OpId op;  ///< Its `index` is 0.
  list::PublicKey writer;
  RunId run;
  auto operator<=>(const LackedWrite&) const = default;
};

class ListedTables {
 public:
  /// Ignores a document that is neither a listing nor an acceptance.
  void add(BytesView document);

  /// Returns the tables that have an open listing, each with the oldest.
  std::map<StepTable, LackedWrite> open() const;
  bool was_listed(const StepTable& table) const { return listings_.contains(table); }
  bool is_accepted(const StepTable& table, const LackedWrite& write) const;
  size_t count_acceptances(const StepTable& table) const { return acceptances_.count(table); }

  /// Equal listings have the same operation, on all devices.
  static Bytes listing_op(const StepTable& table, const LackedWrite& write);
  /// Returns the operation that accepts what these runs have made of these writes.
  Bytes accepting_op(const StepTable& table, std::set<RunId> runs, ListPositions writes) const;

 private:
  struct Acceptance {
    std::set<RunId> runs;
    ListPositions writes;
  };
  std::map<StepTable, std::set<LackedWrite>> listings_;
  std::multimap<StepTable, Acceptance> acceptances_;
};

}  // namespace ptwop::tables
