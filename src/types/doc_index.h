// Secondary indexes on the fields of documents and log entries, which both count as documents here.
// They are local to this replica, and speed up SQL queries (query/).
//
// Rows of Space::index, each prefixed with `\0`:
//   3 → the paths whose index is complete (a DAG-CBOR list of strings)
//   4, path length (1), path, escaped value, id → empty. The value of NULL has no bytes.
//   5, id → the document's keys of kind 4 (a DAG-CBOR list of byte strings)
//   6 → the paths whose index is being built. Exists only while DocIndexes::pending is set.
//   7 → empty. Exists once the complete indexes have entries for NULL, which format 4 lacks.
#pragma once
#include <array>
#include <string>
#include <variant>
#include <vector>

#include "types/type.h"

namespace ptwop::types {

/// The rows 3 and 6. All others follow from them and from the documents.
inline constexpr std::array kDocIndexSettings{BytesView("\0\x03", 2), BytesView("\0\x06", 2)};

/// Whether the type's values have paths that queries can name and index.
inline bool has_paths(const Type& type) {
  return type.has(Feature::documents) || type.has(Feature::sequence);
}

/// A document field as a SQLite value. Missing and null fields are monostate, booleans are 0 or 1,
/// and anything other than a number or text is JSON text.
using Cell = std::variant<std::monostate, int64_t, double, std::string>;
Result<Cell> doc_cell(BytesView document, std::string_view path);

/// Returns the paths whose index is complete. Queries may use only these.
Result<std::vector<std::string>> doc_indexed(const StateReader& state);
/// Whether these indexes also list the documents that have no value at their path.
Result<bool> doc_indexes_have_nulls(const StateReader& state);
Result<void> doc_mark_nulls_indexed(State& state);

struct DocIndexes {
  std::vector<std::string> ready, building;
  /// Some documents may lack entries, or have entries of a dropped index (doc_index_builder.h).
  bool pending = false;

  /// The paths that writes must keep up to date.
  std::vector<std::string> all() const;
};
Result<DocIndexes> doc_indexes(const StateReader& state);
Result<void> doc_save_indexes(State& state, const DocIndexes& indexes);
/// Fails with invalid_params if `path` cannot be indexed in addition to `paths`.
Result<void> doc_check_new_index(const std::vector<std::string>& paths, std::string_view path);
/// Updates the index entries of one document. `document` is its current DAG-CBOR value, or empty if
/// it no longer exists.
Result<void> doc_reindex(State& state, const std::vector<std::string>& paths, std::string_view id,
                         BytesView document);

/// Returns the key prefix of the index entries for `path`, which sort in SQLite's value order.
Bytes doc_index_rows(std::string_view path);
/// Returns the key of an index entry. Without `id`, it is the prefix of that value's entries, and
/// of those whose values round to it.
Bytes doc_index_key(std::string_view path, const Cell& value, std::string_view id = {});
/// Returns the document id at the end of an index key.
std::string_view doc_index_id(BytesView row);
/// True if the key's value may be truncated (long text) or rounded (large number), so that
/// different values can share it.
bool doc_index_rounds(BytesView row);
/// Compares two values in SQLite's sort order.
bool cell_less(const Cell& a, const Cell& b);

}  // namespace ptwop::types
