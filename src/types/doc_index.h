// Secondary indexes on document fields. They are local to this replica, are created by `doc.index`,
// and speed up SQL queries (query/).
//
// Rows of Space::index, each prefixed with `\0`:
//   3 → the indexed paths (a DAG-CBOR list of strings)
//   4, path length (1), path, escaped value, id → empty
//   5, id → the document's keys of kind 4 (a DAG-CBOR list of byte strings)
#pragma once
#include <string>
#include <variant>
#include <vector>

#include "types/type.h"

namespace ptwop::types {

/// A document field as a SQLite value. Missing and null fields are monostate, booleans are 0 or 1,
/// and anything other than a number or text is JSON text.
using Cell = std::variant<std::monostate, int64_t, double, std::string>;
Result<Cell> doc_cell(BytesView document, std::string_view path);

Result<std::vector<std::string>> doc_indexed(const StateReader& state);
/// Creates the index on `path`, or removes it if `drop` is set, and returns all indexed paths.
/// Fails with invalid_params before anything is written.
Result<std::vector<std::string>> doc_index(State& state, const std::string& path, bool drop);
/// Updates the index entries of one document. `document` is its current DAG-CBOR value, or empty if
/// it no longer exists.
Result<void> doc_reindex(State& state, const std::vector<std::string>& paths, std::string_view id,
                         BytesView document);

/// Returns the key prefix of the index entries for `path`, which sort in SQLite's value order. With
/// `value`, the prefix covers that value's entries, and possibly those of similar values.
Bytes doc_index_rows(std::string_view path, const Cell& value = {});
/// Returns the document id at the end of an index key.
std::string_view doc_index_id(BytesView row);
/// True if the key's value may be truncated (long text) or rounded (large number), so that
/// different values can share it.
bool doc_index_rounds(BytesView row);
/// Compares two values in SQLite's sort order.
bool cell_less(const Cell& a, const Cell& b);

}  // namespace ptwop::types
