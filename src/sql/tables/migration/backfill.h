// Compares the tables that a migration has left with their documents. A new row becomes a seed, and
// a value in a gap a backfill. Both are weak (weak_values.h), so they may be written in parts,
// late, and by every device. Other changes and deletions are ordinary writes, if Conversions allows
// them. A migration that has any is written in one part, because it could not be resumed.
#pragma once
#include <deque>

#include "sql/tables/documents/op_batch.h"
#include "sql/tables/migration/conversions.h"
#include "sql/tables/migration/repeated_seeds.h"
#include "sql/tables/migration/seed_log.h"
#include "sql/tables/migration/seed_references.h"

namespace ptwop::tables {

class Backfill {
 public:
  /// All must outlive this object. The values of a row in `seeds` may differ from its document's.
  Backfill(const View& view, const OwnSchemaChange& schema, const std::string& weak_name,
           const SeedLog& seeds, SeedReferences& references, Conversions& conversions,
           RepeatedSeeds& repeats)
      : state_(view.state()),
        schema_(schema),
        weak_name_(weak_name),
        seeds_(seeds),
        references_(references),
        conversions_(conversions),
        repeats_(repeats) {}

  struct Table {
    const Definition* now;
    const Definition* old = nullptr;  ///< Null if the table is new on this device.
    int64_t rows = 0;                 ///< How many of its old rows must remain.
  };
  /// Fails if the migration has assumed a key, or has changed or removed what it may not.
  Result<void> check(sqlite3* connection, const Table& table);
  /// Call after all tables have passed. A row that stays although the migration has deleted it
  /// keeps the rows that refer to it.
  Result<void> spare_children();
  bool has_ops() const { return !pending_.empty() || !deleted_.empty(); }
  /// Adds some operations for the tables that have passed, and the ids of the rows that get
  /// ordinary writes to `overwritten`. Returns false once there are no more.
  Result<bool> add_ops(sqlite3* connection, OpBatch& batch, std::vector<std::string>& overwritten);

 private:
  struct Change {
    std::string id;
    Cells key;
    bool is_old = false;  ///< The table had the row before the migration.
    bool overwrites = false;
    std::vector<Bytes> patches = {};
    uint64_t upon = 0;
    Cells written = {};  ///< The row, with empty cells where the patches leave it as it is.
  };
  /// Visits the rows after the key `after`, until `visit` returns false.
  Result<void> scan(sqlite3* connection, const Table& table, const Cells& after,
                    const std::function<Result<bool>(Change&)>& visit);
  Result<Change> compare(sqlite3* connection, const Table& table, const Cells& row);
  Result<void> compare_cells(sqlite3* connection, const Table& table, const Cells& row,
                             RowWrites& stored, Change& change);
  /// Returns the columns in which the stored row refers to one in `spared_`.
  std::set<const Column*> references_to_spared(const Definition& table, const RowWrites& row) const;
  /// Returns the patch that removes a seed without a tombstone, or an empty string if it needs one.
  Bytes withdrawing_patch(const RowWrites& row) const;
  /// Visits the table's documents. Returns how many of them the migration has deleted.
  Result<int64_t> check_documents(sqlite3* connection, const Definition& table);

  const engine::StateView state_;
  const OwnSchemaChange& schema_;
  const MigrationHistory& history_ = schema_.base().own->history;
  const std::string& weak_name_;
  const SeedLog& seeds_;
  SeedReferences& references_;
  Conversions& conversions_;
  RepeatedSeeds& repeats_;
  struct Deletion {
    Bytes patch;  ///< See withdrawing_patch().
    uint64_t upon;
  };
  std::map<std::string, Deletion> deleted_;  ///< By id.
  std::set<std::string> spared_;             ///< The other rows that the migration has deleted.
  bool overwrites_ = false;
  std::deque<Table> pending_;  ///< The tables that need operations...
  Cells written_key_;          ///< ...and the last row of the first one that has them.
};

/// A purge erases only what a write has replaced. This adds the writes that replace the weak values
/// which have lost, from the id `from` on. It returns the id at which to continue, or nullopt.
Result<std::optional<Bytes>> replace_lost_weak_values(const types::StateReader& state,
                                                      const Bytes& from, OpBatch& batch);

}  // namespace ptwop::tables
