// Decides which of a migration's new rows become seeds. A step's first run writes all. A later run
// finds the same rows with other dates or random values, and rows that stem from newer versions. So
// its seeds wait until the tables have been compared, and then pass judge_seed().
#pragma once
#include <unordered_map>
#include <unordered_set>

#include "sql/tables/migration/listed_rows.h"

namespace ptwop::tables {

class Seeds {
 public:
  /// All must outlive this object.
  Seeds(const View& view, const OwnSchemaChange& schema, VersionChange& version,
        const DataFlow& flows, LateWrites& late, ListedRows& listed)
      : state_(view.state()),
        schema_(schema),
        version_(version),
        flows_(flows),
        late_(late),
        listed_(listed) {}

  /// Whether an earlier step has inserted into the table too. Only then note_insert() is needed.
  bool needs_inserts(const Definition& table) const { return !flows_into(table).empty(); }
  /// Call when the running step inserts a row.
  void note_insert(const std::string& id) { step_of_[id] = flows_.step_index(); }
  /// Returns the flow that has inserted the row, or null.
  const Flow* flow_of(const Definition& table, const std::string& id) const;

  /// Call for each row without a document whose flow is a repeat.
  void add_candidate(const Definition& table, const std::string& id, Cells row, const Flow& flow);
  /// Call for each row that the migration has inserted, and that has a document.
  Result<void> note_repeated(const Definition& table, const std::string& id, BytesView object,
                             const Cells& row);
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
    SeedFacts facts = {};
    /// The parents that it is for. Without any, it is for the whole table, as an empty id.
    std::set<std::string> owners = {};
  };
  /// What the earlier runs of a step have inserted into a table.
  struct Earlier {
    std::map<std::string, std::vector<std::string>> unrepeated;  ///< By owner.
    std::map<std::string, size_t> candidates;                    ///< Their number, by owner.
    bool repeats_some = false;
    bool has_others = false;  ///< Some rows may be such seeds, or have replaced them.
  };

  std::span<const Flow> flows_into(const Definition& table) const {
    return flows_.into({Target::Action::insert, table.prefix});
  }
  Result<void> find_sources(Candidate& candidate);
  Result<Earlier*> earlier_seeds(const Definition& table, const Flow& flow);
  /// Returns the most seeds that a run of the step has reported, or nullopt if none has a Report.
  std::optional<uint64_t> reported_seeds(const Definition& table, const Flow& flow) const;
  Result<void> compare_with_earlier(Candidate& candidate);
  bool is_referred_to(const std::string& id, const Candidate& candidate) const;
  /// Lists the earlier seeds that this run has not repeated, and whose sources have late writes.
  Result<void> list_outdated(const Definition& table, const Flow& flow);
  Result<void> list(const std::string& id, const Candidate& candidate, SeedVerdict verdict);

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  const DataFlow& flows_;
  LateWrites& late_;
  ListedRows& listed_;
  std::unordered_map<std::string, size_t> step_of_;  ///< Flow::index, by id.
  std::map<std::string, Candidate> candidates_;      ///< By id.
  std::unordered_set<std::string> repeated_, accepted_, referred_ids_;
  std::unordered_set<int64_t> referred_keys_;  ///< For references that are not declared.
  std::map<const Definition*, std::vector<Reference>> references_;  ///< A cache.
  std::map<const Flow*, Earlier> earlier_;
};

}  // namespace ptwop::tables
