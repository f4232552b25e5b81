// Merges a hidden duplicate (hidden_rows.h) into the row that is shown. README.md has the rules.
//
// A merge deletes the duplicate, and moves the declared references to the survivor. It also writes
// a redirect, by which any device moves the references that arrive later.
#pragma once
#include "sql/tables/documents/op_batch.h"
#include "sql/tables/versions/cell_versions.h"

namespace ptwop::tables {

using Merges = std::map<std::string, std::string>;  ///< The survivor's id, by the duplicate's.

/// Whether all columns of the table identify a row. Other tables have no equal duplicates.
bool may_have_equal_duplicates(const Definition& table);
/// Whether a hidden row of such a table is the same thing as `rival`, which is its kHiddenNote.
Result<bool> is_equal_duplicate(const types::StateReader& state, CellVersions& versions,
                                const Definition& table, const std::string& id,
                                const std::string& rival);
/// A write ends the conflicts of its row, which only a user may decide.
Result<bool> has_lost_values(const types::StateReader& state, std::string_view id);
/// Whether a later version of the app has written the row. That version may allow duplicates.
Result<bool> has_later_write(const RowWrites& row, CellVersions& versions);
/// Returns some of the equal duplicates that derivation has noted. Of each pair, the smaller id
/// survives, because devices can disagree on which one is older.
Result<Merges> find_equal_duplicates(const View& view, const Schema& schema,
                                     CellVersions& versions);
/// Returns the id of the row into which a deleted row was merged, or an empty string.
Result<std::string> redirect_of(const types::StateReader& state, const std::string& id);
/// Whether add_merge_ops() may have something to move without new merges.
Result<bool> may_follow_redirects(const View& view, const Schema& schema);

/// `connection` must have a transaction on the view's pages. `name` is a weak_name(). Once `batch`
/// has `bytes_max`, further references are left to their redirects.
Result<void> add_merge_ops(const View& view, const Schema& schema, CellVersions& versions,
                           sqlite3* connection, const Merges& merges, const std::string& name,
                           OpBatch& batch, size_t bytes_max = SIZE_MAX);

}  // namespace ptwop::tables
