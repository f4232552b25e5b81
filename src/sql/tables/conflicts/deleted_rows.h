// Finds the values of deleted rows, so that they can be restored.
//
// A *copy* is a row's document as one write. Marks (weak_values.h) record which steps of the app's
// migrations its values have been through, because the writer of the copy may have another version.
//
// A daemon that deletes a row for an app which could not see it follows the deletion with a copy,
// as a void patch. All releases list the values of such a patch as `row deleted`.
#pragma once
#include "sql/tables/conflicts/conflicts.h"
#include "sql/tables/documents/op_batch.h"

namespace ptwop::tables {

/// Why a deletion is listed. The letters are stored in Mark::copy.
enum class Unseen : char {
  duplicate = 'd',  ///< The row was a hidden duplicate.
  behind = 'b',     ///< Only 0.7.0 has written it: an app that was behind has deleted the row.
};
/// Returns nullopt unless `copy` is from listing_op().
std::optional<Unseen> cause_in(BytesView copy);

/// Returns the void patch that lists the values of `row`. It must follow an `over` of that row.
Result<Bytes> listing_op(const Definition& table, const RowWrites& row, CellVersions& versions,
                         OpBatch& batch);

/// What is uncertain about a copy that a device restores under its own version.
struct Misdating {
  std::set<std::string> members;  ///< Their values have had other conversions than that version.
  bool has_missed_step = false;   ///< A step of that version has not read the row.
};
Misdating misdating_of(const Definition& table, BytesView copy, const CellVersions& versions);

/// Not thread-safe.
class DeletedRows {
 public:
  /// Both must outlive this object.
  DeletedRows(const View& view, const Schema& schema) : view_(view), schema_(schema) {}

  /// Returns the copy that holds a lost value, or an empty string if an app has written that value.
  Result<Bytes> copy_of(const Conflict& conflict);

  struct Listed {
    Conflict conflict;
    std::optional<Unseen> cause = {};  ///< Set if a copy holds the value.
  };
  /// A deleted row is restored whole, because inserting it ends all of its conflicts. Returns
  /// `chosen`, followed by the rest of such rows: a copy, and the edits that have lost to the
  /// deletion. Fails if a column has concurrent values, and none of them is chosen.
  Result<std::vector<Listed>> whole_rows(std::vector<Conflict> chosen);

  struct Row {
    const Definition* table;
    RowWrites writes;      ///< With the edits that have lost to the deletion.
    types::OpId deletion;  ///< The first one, if several devices have deleted the row.
    Cells cells() const { return row_from(*table, *key_of(*table, writes.id), writes.object); }
    /// `versions` is null unless the channel has `schema=own`.
    Result<Bytes> copy(CellVersions* versions) const;
  };
  /// Returns the row that a `foreign_key` conflict refers to. Returns nullopt unless the reference
  /// names a primary key, and that row was deleted within the history window, other than by a
  /// merge.
  Result<std::optional<Row>> parent_of(sqlite3* connection, const Conflict& conflict);
  /// Returns `row` and the deleted rows that it refers to, also indirectly.
  Result<std::vector<Row>> with_ancestors(Row row);
  /// Fails if inserting `row` would end the conflict of a value that a concurrent one replaces.
  Result<void> check_uncontested(const Row& row);

 private:
  /// The listed values of a deleted row, in the table's columns.
  struct LostValues {
    std::vector<Listed> copied, edits;
  };
  Result<LostValues> lost_values(const std::string& id);
  /// Whether another of the values in the edit's column has a write that the edit had not seen.
  Result<bool> is_contested(const Conflict& edit, const LostValues& lost);
  Result<std::optional<Row>> find(const Definition& table, const std::string& id);
  /// Applies the operations of one document, oldest first, and returns the resulting row.
  Result<std::optional<RowWrites>> replay(const std::string& id, std::span<const types::Rank> ops);
  const types::NodeSource& source();

  const View& view_;
  const engine::StateView state_ = view_.state();
  const Schema& schema_;
  std::optional<engine::DecryptingSource> source_;
};

}  // namespace ptwop::tables
