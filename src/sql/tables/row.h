// A row as a document. Its id is the table's prefix followed by the primary key, and its members
// are the cells (cell.h) of the other columns.
//
// Keys that SQLite considers equal have the same id: 1.0 counts as 1. A key column is a member too
// if its value differs from the id's in that way. In the id, each part of the key is one of:
//   A to P, and 1 to 16 hex digits   an integer from 0     @ and 16 hex digits   a negative one
//   r and 16 hex digits              the bits of a real    t and the text        most text
//   u and hex digits                 any other text        b and hex digits      a blob
#pragma once
#include "sql/tables/definition.h"
#include "types/type.h"

namespace ptwop::tables {

/// Fails if a part of the key is NULL, or if the id would be too long.
Result<std::string> row_id(const Definition& table, const Cells& key);
/// Returns Definition::prefix of the table that `id` belongs to.
std::string_view prefix_of(std::string_view id);
/// Returns nullopt unless SQLite could have stored a row with this id in `table`.
std::optional<Cells> key_of(const Definition& table, std::string_view id);

/// Returns the table's name and the key as JSON, for people. It needs no definition.
std::string describe_row(std::string_view id);

/// Returns the document with those of the row's cells for which `wanted` returns true.
Bytes object_of(const Definition& table, const Cells& row,
                const std::function<bool(size_t)>& wanted);
/// Returns the cells of all columns. A member that is missing or invalid yields Column::fallback.
Cells row_from(const Definition& table, const Cells& key, BytesView object);

/// Returns the member that a path in a row's document names, or "" if the path is not that short.
std::string member_at(BytesView path);

/// Merged rows can exceed the limit on a written one. Above this size they are left out.
inline constexpr size_t kMergedRowBytesMax = 8 << 20;
/// Returns the row's document, or nullopt if there is none. `stored` is its row of Space::state.
Result<std::optional<Bytes>> document_of(const types::StateReader& state, std::string_view id,
                                         const std::optional<Bytes>& stored);

}  // namespace ptwop::tables
