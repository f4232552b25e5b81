// With `schema=own`, seeds and backfills write weak values, which apply only where the row has no
// other. Each such write adds one member, named by types::kWeakPrefix and its time, whose value is
// an object of cells. The oldest wins, so no weak value overwrites anything.
// StoredCell (row.h) reads them, and these functions write them.
#pragma once
#include <fmt/format.h>

#include <map>
#include <set>

#include "base/clock.h"
#include "ipld/cid.h"
#include "sql/tables/schema/row.h"
#include "sql/tables/schema/schema.h"
#include "types/merge_patch.h"

namespace ptwop::tables {

/// Returns a name for weak values that are written now.
inline std::string weak_name(const Clock& clock, Entropy& entropy) {
  return fmt::format("{}{:012x}{}", types::kWeakPrefix, clock.wall_ms(), hex(entropy.bytes(2)));
}

/// Whether the row is a seed that this device has written in a migration which has committed.
/// Another device may have written the same seed earlier.
inline Result<bool> is_own_seed(const types::StateReader& state, const Schema::Own& own,
                                std::string_view id) {
  if (own.history.runs.empty()) return false;
  PTWOP_TRY(const auto object, document_at(state, id, true));
  if (!object) return false;
  bool is_own = false;
  each_member(*object, [&](std::string_view name, BytesView values) {
    is_own |= own.history.runs.contains(name) && types::is_seed(name, values);
  });
  return is_own;
}

/// Returns a patch that adds the cells of `object` as weak values.
inline Bytes weak_patch(const std::string& name, BytesView object) {
  return ipld::CborWriter().map(1).key(name).raw(object).take();
}

/// Returns a weak_patch() that also creates the row. `step` is that of its migration, if any.
inline Bytes seed_patch(const std::string& name, BytesView object, std::optional<Step> step = {}) {
  const Bytes marker = step ? ipld::CborWriter().bytes(be64(*step)).take() : "\xf5";
  return weak_patch(
      name, types::apply_paths(object, {{types::member_path({}, types::kWeakPrefix), marker}}));
}

/// A member of the seed of a row that a merge has given another key (duplicates.h). It identifies
/// the state of the former row.
inline constexpr std::string_view kOriginMember = "\x01o";

/// Takes the value of a weak_patch(). Returns nullopt unless it is a seed that has a step.
inline std::optional<Step> step_of_seed(BytesView values) {
  ipld::CborReader in(values);
  in.map();
  const BytesView step = in.expect_key(types::kWeakPrefix).bytes(sizeof(Step));
  return in.ok() ? std::optional(read_be64(step)) : std::nullopt;
}

/// A write can carry a mark, which says how its values came about. Marks are members of this weak
/// value, so they are no cells, and cannot be lost in a conflict.
inline constexpr std::string_view kMarksMember = "\x01\x01";
enum class Mark : char {
  moved = 'm',     ///< The daemon has moved a reference (duplicates.h).
  mixed = 'x',     ///< An app has computed the value from one of another version (cell_versions.h).
  doubt = 'd',     ///< A migration or an import may have left the row wrong (doubts.h).
  accepted = 'a',  ///< A user has written or accepted a doubtful row.
  copy = 'c',      ///< The write lists a row that was deleted unseen (deleted_rows.h).
  dated = 's',     ///< A value of such a copy has been through a step.
};
inline std::string mark_name(Mark mark) {
  return Bytes(types::kWeakPrefix) + static_cast<char>(mark);
}
/// The mark replaces an earlier one with the same `suffix`. That of a move holds the patch.
inline Bytes with_mark(BytesView patch, Mark mark, std::string_view suffix) {
  const types::Path path =
      types::member_path(types::member_path({}, kMarksMember), mark_name(mark).append(suffix));
  return types::apply_paths(
      patch, {{path, mark == Mark::moved ? encode_cell(Value::of_blob(patch)) : "\xf5"}});
}

/// Returns the suffix of each such mark in a document.
inline std::set<std::string_view> marks_in(BytesView object, Mark mark) {
  std::set<std::string_view> suffixes;
  const std::string start = mark_name(mark);
  each_member(member_in(object, kMarksMember), [&](std::string_view name, BytesView) {
    if (name.starts_with(start)) suffixes.insert(name.substr(start.size()));
  });
  return suffixes;
}

/// An update replaces a column's weak values with this checksum of one byte, so that a purge can
/// erase them, and a late migration can still tell that it repeats a backfill.
inline Bytes erased_cell(BytesView cell) {
  const auto checksum = static_cast<uint8_t>(ipld::sha256(cell).front());
  return ipld::CborWriter().array(1).unsigned_integer(checksum).take();
}

/// Returns a patch for the weak values that `chooses` accepts, oldest first, or an empty string.
template <class Chooses>
Bytes erase_weak(BytesView object, Chooses chooses) {
  std::vector<types::PatchedPlace> erased;
  each_member(object, [&](std::string_view name, BytesView values) {
    if (!is_weak(name)) return;
    each_member(values, [&](std::string_view member, BytesView cell) {
      if (decode_cell(cell) && chooses(member, cell))
        erased.push_back(
            {types::member_path(types::member_path({}, name), member), erased_cell(cell)});
    });
  });
  return erased.empty() ? Bytes() : types::apply_paths({}, erased);
}

/// Returns the patch that erases the weak values of those members, or an empty string.
inline Bytes erasing_patch(BytesView object, const std::set<std::string_view>& members) {
  return erase_weak(object, [&](auto member, BytesView) { return members.contains(member); });
}

/// The same for the weak values that have lost to a concurrent write. A weak value can show
/// through NULL.
inline Bytes erasing_patch(BytesView object) {
  std::map<std::string_view, BytesView> winners;
  each_member(object, [&](std::string_view member, BytesView cell) {
    if (!value_of(cell).is_null()) winners.emplace(member, cell);
  });
  return erase_weak(object, [&](auto member, BytesView cell) {
    return cell != kNullCell && winners.emplace(member, cell).first->second != cell;
  });
}

/// Returns `object` with the values of `old` for which `table` has no column.
inline Bytes with_unknown_members(const Definition& table, BytesView object, BytesView old) {
  std::vector<types::PatchedPlace> kept;
  each_cell(table, old, [&](auto name, BytesView value, std::optional<size_t> index) {
    const types::Path path = types::member_path({}, name);
    if (!index && !is_weak(name)) kept.push_back({path, Bytes(value)});
    if (!is_weak(name)) return;
    each_cell(table, value, [&](auto member, BytesView cell, std::optional<size_t> known) {
      if (!known && !is_weak(member))
        kept.push_back({types::member_path(path, member), Bytes(cell)});
    });
  });
  return types::apply_paths(object, kept);
}

}  // namespace ptwop::tables
