// Collects the rows that a migration lists as doubtful (doubts.h). It only adds marks to them.
#pragma once
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/migration/late_writes.h"
#include "sql/tables/migration/rules.h"

namespace ptwop::tables {

class ListedRows {
 public:
  /// All must outlive this object.
  ListedRows(const View& view, const OwnSchemaChange& schema, VersionChange& version,
             const DataFlow& flows, LateWrites& late)
      : view_(view), schema_(schema), version_(version), flows_(flows), late_(late) {}

  /// A row from before the migration.
  struct Row {
    const Definition& table;
    const RowWrites& stored;
    const Cells& now;  ///< As the migration has left it.
  };

  /// Returns the columns into which a foreign value may have come from another table.
  Result<std::vector<const Column*>> exposed_columns(const Definition& table);
  /// Call for each row and such column. `is_written` tells whether the migration writes the cell.
  Result<void> note_exposed(const Row& row, const Column& column, bool is_written);
  /// Call when the migration has computed a column's stored result again, and got the same.
  void note_repeated(const Column& column) { repeated_.insert(&column); }
  /// Call when it has got another value than the stored one, which stays.
  Result<void> note_kept(const Row& row, const Column& column, const Provenance& origin,
                         Standing standing, bool was_shown);
  /// Call when it has inserted a row that has a document, in a step that has completed elsewhere.
  Result<void> note_repeated_seed(const Definition& table, const std::string& id, BytesView object,
                                  const Cells& row, const Flow& flow);
  /// A repeated step's update of an old column from other columns. Where an earlier run has
  /// replaced the old value, this run cannot tell whether a late edit of those gives another
  /// result.
  struct Overwrite {
    const Column* column;
    const Flow* flow;
  };
  std::vector<Overwrite> overwrites_in(const Definition& old) const;
  /// Call for each row of that table. `was_updated` tells whether this run has updated it.
  Result<void> note_overwrites(const Definition& old, const RowWrites& row,
                               std::span<const Overwrite> overwrites, bool was_updated);
  /// Call before it overwrites a value.
  Result<void> note_overwritten(const RowWrites& row, const Column& column,
                                const Provenance& origin);
  /// Call when it has deleted a row that stays, because an earlier run has kept it.
  Result<void> note_spared(const RowWrites& row);
  void add(const std::string& id, Reason reason, const std::string& member = {}) {
    marks_.try_emplace(id, reason, member);
  }

  /// Call after all tables have been compared.
  void finish();
  bool empty() const { return marks_.empty(); }
  /// Call after the operations that create the rows.
  Result<void> add_ops(OpBatch& batch);

 private:
  Parents parents_of(const Row& row);
  void note_differing(const std::string& id, const Column& column, const Findings& near,
                      const Findings& far);

  const View& view_;
  const OwnSchemaChange& schema_;
  VersionChange& version_;
  const DataFlow& flows_;
  LateWrites& late_;
  std::map<std::string, std::pair<Reason, std::string>> marks_;  ///< By id.
  /// The rows with ResultDoubt::unless_random, and the columns whose results are not random.
  std::map<const Column*, std::vector<std::string>> differing_;
  std::set<const Column*> repeated_;
};

}  // namespace ptwop::tables
