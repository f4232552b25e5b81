// Decides which of a migration's new rows become seeds. A step's first run writes all. A later run
// finds the same rows with other dates or random values, and rows that stem from newer versions. So
// its seeds wait until the tables have been compared.
#pragma once
#include <unordered_set>

#include "sql/tables/migration/late_writes.h"
#include "sql/tables/schema/constraints.h"

namespace ptwop::tables {

class Seeds {
 public:
  /// All must outlive this object.
  Seeds(const View& view, const OwnSchemaChange& schema, VersionChange& version,
        const MigrationRecord& record, const DataFlow& flows, LateWrites& late, DoubtMarks& marks)
      : state_(view.state()),
        schema_(schema),
        version_(version),
        record_(record),
        flows_(flows),
        late_(late),
        marks_(marks) {}

  /// Returns the flow that has inserted the row, or null.
  const Flow* flow_of(const Definition& table, const std::string& id) const;

  /// Call for each row without a document whose flow is a repeat.
  void add_candidate(const Definition& table, const std::string& id, Cells row, const Flow& flow);
  /// Call for each row that the migration has inserted, and that has a document.
  void note_repeated(const Definition& table, const std::string& id);
  /// Call for each row that the migration writes in any case. Its other cells are empty.
  void note_written(const Definition& table, const Cells& row);
  /// Call after those. Returns the tables that have accepted candidates.
  Result<std::set<const Definition*>> decide();
  bool is_accepted(const std::string& id) const { return accepted_.contains(id); }

 private:
  struct Candidate {
    const Definition* table;
    const Flow* flow;
    Cells row;
  };
  /// What the earlier runs of a step have inserted into a table.
  struct Earlier {
    /// The parents of those that this run has not repeated, and an empty id if there are any.
    std::set<std::string> unrepeated;
    bool has_others = false;  ///< Some rows may be such seeds, or have replaced them.
  };

  std::span<const Flow> flows_into(const Definition& table) const {
    return flows_.into({Target::Action::insert, table.prefix});
  }
  const std::vector<Reference>& references(const Definition& table);
  /// Returns the ids of the rows from before the migration that a row refers to.
  std::set<std::string> parents_of(const Definition& table, const Cells& row);
  /// Whether no earlier run can have inserted the row.
  Result<bool> is_new(const Candidate& candidate, const Earlier& earlier);
  Result<Earlier*> earlier_seeds(const Definition& table, const Flow& flow);
  /// Returns the most seeds that a run of the step has reported, or nullopt if none has a Report.
  std::optional<uint64_t> reported_seeds(const Definition& table, const Flow& flow) const;
  bool is_referred_to(const std::string& id, const Candidate& candidate) const;

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  const MigrationRecord& record_;
  const DataFlow& flows_;
  LateWrites& late_;
  DoubtMarks& marks_;
  std::map<std::string, Candidate> candidates_;  ///< By id.
  std::unordered_set<std::string> repeated_, accepted_, referred_ids_;
  std::unordered_set<int64_t> referred_keys_;  ///< For references that are not declared.
  std::map<const Definition*, std::vector<Reference>> references_;  ///< A cache.
  std::map<const Flow*, Earlier> earlier_;
};

}  // namespace ptwop::tables
