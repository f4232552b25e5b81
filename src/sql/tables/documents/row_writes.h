// Tells which operation has written each value of a row, and who has written that operation.
#pragma once
#include "engine/channel/source.h"
#include "sql/tables/documents/view.h"
#include "sql/tables/documents/weak_values.h"
#include "types/document.h"

namespace ptwop::tables {

/// A row that exists, whether or not it is shown.
struct RowWrites {
  std::string id;
  types::DocRow stored;
  Bytes object;
  types::Document::PatchRanks patches;

  /// Returns nullopt if the row does not exist.
  static Result<std::optional<RowWrites>> read(const types::StateReader& state, std::string id,
                                               bool has_seeds = true);

  /// Returns the write that has created the row.
  types::Rank insertion() const;
  /// Returns the write whose value the column shows. That is insertion() if it shows its default.
  types::Rank of_cell(const Column& column, const StoredCell& cell) const;
  /// The same for any member. Of one that is no column of `table`, it ignores the weak values.
  types::Rank of_member(const Definition& table, std::string_view member) const;
  /// Returns the write of one member of a weak value, or of a mark.
  types::Rank of_weak(std::string_view name, std::string_view member) const;
  /// Returns insertion(), and the updates that are in effect, without the backfills.
  std::set<types::Rank> edits() const;
  /// Returns the writes that have moved this row here from another key. Returns none unless all
  /// seeds are such moves, and have the same origin, and no other row has ever had this key.
  std::set<types::Rank> equal_moves() const;
  /// Whether the write has Mark::moved, and whether it has Mark::mixed for the member.
  bool is_move(const types::Rank& write) const;
  bool is_mixed(const types::Rank& write, std::string_view member) const;
};

/// Visits the rows whose id begins with `prefix` and is not below `from`, until `visit` returns
/// false. It may read the state.
Result<void> each_row_writes(const types::StateReader& state, std::string_view prefix,
                             std::string_view from,
                             const std::function<Result<bool>(const RowWrites&)>& visit);
/// Whether it would visit any row of a table.
Result<bool> has_stored_rows(const types::StateReader& state, std::string_view prefix);

/// The operations of a document that compaction has left, the newest first.
using History = std::map<types::Rank, types::DocWord, std::greater<>>;
Result<History> history_of(const types::StateReader& state, std::string_view id);
/// Returns the document or the patch that an operation has written.
Result<Bytes> value_written(const types::NodeSource& source, const types::OpId& op);
/// Returns a reader of the nodes in the view.
engine::DecryptingSource source_of(const View& view);

/// Not thread-safe.
class Writers {
 public:
  /// `view` must outlive this object.
  explicit Writers(const View& view) : view_(view) {}
  /// `op` must be one of the operations of the document `row`.
  Result<list::PublicKey> of(const types::DocRow& row, const types::OpId& op);

 private:
  const View& view_;
  std::map<list::ListId, list::PublicKey> known_;
};

}  // namespace ptwop::tables
