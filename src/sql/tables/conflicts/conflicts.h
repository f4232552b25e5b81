// Finds what merging has done to a `tables` channel: lost values, broken constraints, and
// definitions that have not taken effect.
#pragma once
#include "sql/tables/documents/flagged_rows.h"
#include "sql/tables/schema/constraints.h"
#include "sql/tables/versions/doubts.h"
#include "types/doc_conflicts.h"

namespace ptwop::tables {

struct Conflict {
  std::string_view kind;
  std::string table;
  Cells key = {};  ///< Empty unless it is about a row.
  std::string column = {};
  Bytes value{kNullCell};
  std::string detail = {};
  std::optional<list::PublicKey> writer = {};
  uint64_t time_ms = 0;
  std::string id = {};      ///< The document to write in order to end it. Empty if there is none.
  std::string marker = {};  ///< Of a lost value: types::DocConflict::marker().
  std::string rival = {};   ///< Of a duplicate: the id of the row that hides it.
  bool is_doubt = false;    ///< Of an unconverted row: see Listing.
  types::Rank rank = {};    ///< Of a lost value: its write.
  /// Of a conflict whose deleted row or parent is to be restored: the client's `new_values`.
  std::optional<std::string> new_values = {};
  std::optional<StepTable> whole_table = {};  ///< Of a table that is listed (listed_tables.h).
};

/// Narrows a search. It may still return other conflicts.
struct ConflictFilter {
  std::optional<std::string> kind, table;
  Bytes key;                 ///< The cell of `row_key`, or empty.
  bool wants_detail = true;  ///< That of a lost value takes a read of its row.
  bool operator==(const ConflictFilter&) const = default;
};

class ConflictSearch {
 public:
  /// `connection` must have a transaction on the pages of `view`, whose schema is `schema`.
  ConflictSearch(const View& view, std::shared_ptr<const Schema> schema, sqlite3* connection,
                 ConflictFilter filter)
      : view_(view),
        state_(view.state()),
        schema_(std::move(schema)),
        connection_(connection),
        filter_(std::move(filter)) {}

  const ConflictFilter& filter() const { return filter_; }
  /// Returns some more conflicts, or none at the end. If too many rows break constraints, the last
  /// has the kind "more".
  Result<std::vector<Conflict>> next();

 private:
  enum class Stage { schema, values, orphans, hidden, former, unconverted, constraints, done };
  /// Searches a part of the present stage. Returns false at its end.
  Result<bool> advance();
  Result<bool> in_tables(Result<bool> (ConflictSearch::*find)(const Definition&));
  bool wants(std::string_view kind) const { return !filter_.kind || kind == *filter_.kind; }
  bool wants(const Definition& table) const {
    return !filter_.table || table.name() == *filter_.table;
  }
  /// Returns the only key of `table` that can pass the filter, if that is known.
  std::optional<Cells> key_in(const Definition& table) const;
  Result<void> find_in_schema();
  /// Reads a page of the ids with this prefix. Returns false at their end.
  Result<bool> find_lost_values(std::string_view prefix);
  /// The same for a table, or for the one row that can pass the filter.
  Result<bool> find_lost_values(const Definition& table);
  /// The same for the tables that the schema lacks.
  Result<bool> find_orphans();
  Result<void> add_lost_values(const std::string& id, const types::DocConflicts& conflicts);
  /// The same for hidden rows.
  Result<bool> find_hidden_rows(const Definition& table);
  /// The same for the rows that have a table's former primary key.
  Result<bool> find_former_rows();
  Result<void> find_listed_tables();
  /// Like find_former_rows(), for the unconverted and doubtful rows of all tables...
  Result<bool> find_unconverted();
  /// ...and for those of one table, from the id `from` on. `listed` is its list of flagged rows.
  Result<void> find_unconverted(Doubts& doubts, const std::string& prefix, FlaggedRows listed,
                                const std::string& from);
  Result<void> add_unconverted(Doubts& doubts, const RowWrites& row);
  Result<void> find_broken_constraints();
  Result<void> add_broken_rows(const Definition& table, const Constraint& constraint);
  bool is_full() const { return bytes_ >= 16 << 20; }

  const View& view_;
  const engine::StateView state_;
  const std::shared_ptr<const Schema> schema_;
  sqlite3* const connection_;
  const ConflictFilter filter_;
  Stage stage_ = Stage::schema;
  decltype(Schema::tables)::const_iterator table_ = schema_->tables.begin();
  std::optional<std::string> after_;  ///< The last row of `table_` that was read.
  Notes hidden_;                      ///< Those of `table_` that remain to be read.
  std::string orphans_{kSchemaId};    ///< The last prefix that find_orphans() has finished.
  std::vector<Conflict> found_;
  size_t bytes_ = 0;  ///< Of the broken constraints.
};

/// Returns a conflict for each table that has rows and no definition, unless it was dismissed.
/// `count_only` leaves out their details.
Result<std::vector<Conflict>> find_waiting_rows(const types::StateReader& state,
                                                const Schema& schema, bool count_only = false);
/// Returns the number of conflicts that the engine does not count.
Result<size_t> count_derived_conflicts(const View& view);

/// Returns a document's cells as a JSON object, by their names in storage. Omits the columns of
/// `table`, if that is given.
std::string members_json(BytesView object, const Definition* table = nullptr);

/// True if the table's definition shows that `lost` is no loss. `object` is the row, if it exists.
bool is_moot(const Definition& table, const std::optional<Bytes>& object,
             const types::DocConflict& lost);

}  // namespace ptwop::tables
