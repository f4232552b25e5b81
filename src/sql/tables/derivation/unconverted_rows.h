// Keeps the lists (flagged_rows.h) of the rows that are unconverted or doubtful (doubts.h), and
// finds the rows and tables that upkeep must list.
#pragma once
#include "sql/tables/derivation/hidden_rows.h"
#include "sql/tables/documents/flagged_rows.h"
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/versions/doubts.h"

namespace ptwop::tables {

/// Lives for one step of derivation, in a channel with `schema=own`.
class UnconvertedRows {
 public:
  /// All must outlive this object.
  UnconvertedRows(const View& view, const Schema& schema, Notes& notes)
      : view_(view), schema_(schema), notes_(notes) {}

  /// Whether the note belongs to the list of a table that the schema lacks. finish() erases those.
  bool keeps_note(BytesView key) const;
  /// Call for each document that the journal names, or that may be hidden or revealed.
  void note_document(const std::string& id);
  /// Call for each row that is derived.
  void note_row(const Definition& table, BytesView object);
  /// Call at the end of the step. More steps follow unless `is_last`.
  Result<void> finish(bool is_last, const HiddenRows& hidden);

 private:
  Result<void> update(CellVersions& cells, Doubts& doubts, const HiddenRows& hidden,
                      const std::string& prefix, bool is_last);

  const View& view_;
  const Schema& schema_;
  Notes& notes_;
  bool has_new_versions_ = false;
  std::map<std::string, std::set<std::string>, std::less<>> changed_;  ///< By prefix.
};

/// Adds the operations that list the rows and tables which derivation has found.
Result<void> add_listing_ops(const View& view, OpBatch& batch);

}  // namespace ptwop::tables
