// A row as a document. Its id is the table's prefix followed by the primary key, and its members
// are the cells (cell.h) of the other columns.
//
// Keys that SQLite considers equal have the same id: 1.0 counts as 1. A key column is a member too
// if its value differs from the id's in that way. In the id, each part of the key is one of:
//   A to P, and 1 to 16 hex digits   an integer from 0     @ and 16 hex digits   a negative one
//   r and 16 hex digits              the bits of a real    t and the text        most text
//   u and hex digits                 any other text        b and hex digits      a blob
#pragma once
#include "sql/tables/schema/definition.h"
#include "types/tables.h"

namespace ptwop::tables {

/// Fails if a part of the key is NULL, or if the id would be too long.
Result<std::string> row_id(const Definition& table, const Cells& key);
/// The same for a table that is keyed by its rowid.
std::string row_id(const Definition& table, int64_t rowid);
/// Returns Definition::prefix of the table that `id` belongs to.
std::string_view prefix_of(std::string_view id);
/// Returns that table's name in storage.
inline std::string stored_name(std::string_view id) {
  return std::string(id.substr(0, id.find(kSeparator)));
}
/// Returns nullopt unless SQLite could have stored a row with this id in `table`.
std::optional<Cells> key_of(const Definition& table, std::string_view id);

/// Returns the key among the cells of all columns.
Cells key_in_row(const Definition& table, const Cells& row);
/// Returns the cells of the named columns. It omits those that the table does not store.
Cells cells_in(const Definition& table, const Cells& row, const std::vector<std::string>& names);

/// These need no definition. The second returns the table's name and the key as JSON, for people.
Cells key_in_id(std::string_view id);
std::string describe_row(std::string_view id);

/// Returns the cells of all columns of a row that `connection` shows, or none.
Result<Cells> shown_row(sqlite3* connection, const Definition& table, std::string_view id);

/// Returns the document with those of the row's cells for which `wanted` returns true.
Bytes object_of(const Definition& table, const Cells& row,
                const std::function<bool(size_t)>& wanted);

/// Calls `visit` with the name and the value of each member, unless `object` is none.
template <class Visit>
void each_member(BytesView object, Visit visit) {
  ipld::CborReader in(object);
  for (size_t left = in.map(); left > 0 && in.ok(); --left) {
    const std::string_view member = in.key();
    visit(member, in.item());
  }
}

/// Returns the value of one member, or an empty string.
inline BytesView member_in(BytesView object, std::string_view wanted) {
  ipld::CborReader in(object);
  for (size_t left = in.map(); left > 0 && in.ok(); --left, in.item())
    if (in.key() == wanted) return in.item();
  return {};
}

/// Like each_member(), and also passes the index of the member's column, if it has one.
template <class Visit>
void each_cell(const Definition& table, BytesView object, Visit visit) {
  auto next = table.member_order.begin();
  each_member(object, [&](std::string_view member, BytesView cell) {
    next = std::find_if_not(next, table.member_order.end(), [&](size_t index) {
      return ipld::key_in_order(table.columns[index].member, member);
    });
    const bool is_known = next != table.member_order.end() && table.columns[*next].member == member;
    visit(member, cell, is_known ? std::optional(*next) : std::nullopt);
  });
}

/// See weak_values.h.
inline bool is_weak(std::string_view member) { return member.starts_with(types::kWeakPrefix); }

/// With `schema=own`, an insert writes this for NULL: a gap that a backfill may fill.
inline constexpr BytesView kUnsetCell = "\x81\x80";
/// What a document has for one column. A cell is empty if it is missing or invalid.
struct StoredCell {
  BytesView strong;       ///< May be kUnsetCell.
  BytesView weak;         ///< The oldest, and NULL only if all are.
  BytesView weak_name;    ///< The member that holds `weak`.
  BytesView erased_weak;  ///< See erased_cell().
  /// Returns the cell that the column shows, without Column::constant.
  BytesView shown(const Column& column) const;
  bool shows_weak(const Column& column) const {
    return !weak.empty() && shown(column).data() == weak.data();
  }
};
/// Returns one for each column. `unknown` receives a member that the table has never had, if any.
std::vector<StoredCell> stored_cells(const Definition& table, BytesView object,
                                     std::string_view* unknown = nullptr);
/// Returns the cells of all columns. A member that is missing or invalid yields Column::fallback.
Cells row_from(const Definition& table, const Cells& key, const std::vector<StoredCell>& stored);
inline Cells row_from(const Definition& table, const Cells& key, BytesView object) {
  return row_from(table, key, stored_cells(table, object));
}

/// Returns the member that a path in a row's document names, or "" if the path is not that short.
std::string member_at(BytesView path);
/// Appends the row as a JSON object.
void append_row_json(std::string& out, const Definition& table, const Cells& row);

/// Merged rows can exceed the limit on a written one. Above this size they are left out.
inline constexpr size_t kMergedRowBytesMax = 8 << 20;
/// Returns the row's document, or nullopt if there is none. `stored` is its row of Space::state.
Result<std::optional<Bytes>> document_of(const types::StateReader& state, std::string_view id,
                                         const std::optional<Bytes>& stored, bool has_seeds);
/// The same, but reads that row.
Result<std::optional<Bytes>> document_at(const types::StateReader& state, std::string_view id,
                                         bool has_seeds);

}  // namespace ptwop::tables
