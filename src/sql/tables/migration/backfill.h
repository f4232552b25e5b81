// Compares the tables that a migration has left with their documents. A new row becomes a seed, and
// a value in a gap a backfill. Both are weak (weak_values.h), so they may be written in parts,
// late, and by every device. Other changes and deletions are ordinary writes, if Conversions allows
// them. A migration that has any is written in one part, because it could not be resumed.
#pragma once
#include <deque>

#include "sql/tables/documents/op_batch.h"
#include "sql/tables/migration/conversions.h"
#include "sql/tables/migration/seed_references.h"
#include "sql/tables/migration/seeds.h"

namespace ptwop::tables {

class Backfill {
 public:
  /// All must outlive this object. The record's last step must have ended.
  Backfill(const View& view, OwnSchemaChange& schema, VersionChange& version,
           const MigrationRecord& record, const std::string& weak_name)
      : view_(view), schema_(schema), version_(version), record_(record), weak_name_(weak_name) {}

  const DataFlow& flows() const { return flows_; }
  /// Whether the migration converts a column of the table.
  bool converts(const Definition& table) const { return conversions_.affects(table); }
  SeedReferences& references() { return references_; }

  struct Table {
    const Definition* now;
    const Definition* old = nullptr;  ///< Null if the table is new on this device.
    int64_t rows = 0;                 ///< How many of its old rows must remain.
  };
  /// Fails if the migration has assumed a key, or has changed or removed what it may not.
  Result<void> check(sqlite3* connection, const Table& table);
  /// Call after all tables have passed. `unseen` are the ids of the rows that the migration's
  /// tables have lacked from the start.
  Result<void> finish(const std::set<std::string>& unseen);
  bool has_ops() const { return !pending_.empty() || !deleted_.empty() || !marks_.empty(); }
  /// Adds some operations for the tables that have passed, between the entries for the version.
  /// Adds the ids of the rows that get ordinary writes to `overwritten`. Returns false when done.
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
    bool has_weak_values = false;
    std::optional<Step> step = {};  ///< Of a seed, if it has one.
  };
  /// The tables are compared twice: first to check and decide, and then to write.
  enum class Pass : uint8_t { check, write };
  /// Visits the rows after the key `after`, until `visit` returns false.
  Result<void> scan(sqlite3* connection, const Table& table, const Cells& after,
                    const std::function<Result<bool>(Change&)>& visit);
  Result<Change> compare(sqlite3* connection, const Table& table, const Cells& row);
  /// False if the first pass has found that the row needs no operation.
  bool may_change(const std::string& id) const;
  void add_seed(const Definition& table, const Cells& row, Change& change);
  Result<void> compare_cells(sqlite3* connection, const Table& table, const Cells& row,
                             RowWrites& stored, Change& change);
  /// Returns the columns in which the stored row refers to one in `spared_`.
  std::set<const Column*> references_to_spared(const Definition& table, const RowWrites& row) const;
  /// Returns the patch that removes a seed without a tombstone, or an empty string if it needs one.
  Bytes withdrawing_patch(const RowWrites& row) const;
  /// Visits the table's documents. Returns how many of them the migration has deleted.
  Result<int64_t> check_documents(sqlite3* connection, const Definition& table);
  /// Visits the documents of the tables that the migration has only read.
  Result<void> examine_other_tables(const std::set<std::string>& unseen);
  /// A row that stays although the migration has deleted it keeps the rows that refer to it.
  Result<void> spare_children();
  Result<void> describe_upgrade();

  const View& view_;
  const engine::StateView state_ = view_.state();
  OwnSchemaChange& schema_;
  const MigrationHistory& history_ = schema_.base().own->history;
  VersionChange& version_;
  const MigrationRecord& record_;
  const std::string& weak_name_;
  const DataFlow flows_{record_, schema_.base(), version_};
  SeedReferences references_{view_, record_};
  LateWrites late_{view_, schema_, version_};
  DoubtMarks marks_;
  Conversions conversions_{view_, schema_, version_, record_, flows_, late_, marks_};
  Seeds seeds_{view_, schema_, version_, record_, flows_, late_, marks_};
  Pass pass_ = Pass::check;
  struct Removal {
    Bytes patch;  ///< See withdrawing_patch().
    uint64_t upon;
  };
  std::map<std::string, Removal> deleted_;  ///< By id.
  std::set<std::string> spared_;            ///< The other rows that the migration has deleted.
  std::set<std::string> examined_;          ///< The prefixes that check_documents() has visited.
  std::vector<Table> unchanged_;            ///< The tables that have passed without operations.
  std::optional<Upgrade> upgrade_;          ///< Set by finish(), like `changes_`.
  StepChanges changes_;
  decltype(Report::results) results_;
  std::vector<size_t> changed_;  ///< Hashes of the ids of the rows that need operations.
  bool overwrites_ = false;
  std::deque<Table> pending_;  ///< The tables that need operations...
  Cells written_key_;          ///< ...and the last row of the first one that has them.
};

}  // namespace ptwop::tables
