// The stored conflicts of documents: values that lost to a write whose writer had not seen them.
// README.md has the rules, and conflict_tracker.h keeps these rows of Space::index up to date:
//   c id → DocConflicts, unless the document has none
//   c    → the number of conflicts in the channel (8 bytes), unless it is 0
// Unlike the other rows, they differ between replicas, and outlast the operations that they name.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "types/doc_row.h"
#include "types/merge_patch.h"

namespace ptwop::types {

inline constexpr BytesView kConflictPrefix = "c";
/// A patch that also removes this member has computed its values from the old ones, as `n + 1`.
inline constexpr std::string_view kAddsMember = "ptwop_adds";
/// A patch that removes a member with this prefix ends one conflict, even if the patch is void.
inline constexpr std::string_view kKeepPrefix = "ptwop_keep_";

struct DocConflict {
  Path path;
  Bytes value;  ///< DAG-CBOR. Empty if the write removed the field, or deleted the document.
  list::PublicKey writer;
  Rank rank;
  uint64_t lost_ms = 0;     ///< When both writes had been made.
  uint64_t learned_ms = 0;  ///< When this replica had both.
  bool may_add = false;     ///< The write may have been an increment...
  bool is_twin = false;     ///< ...and a concurrent one had the same result.

  uint64_t time_ms() const { return rank.id.time >> 16; }
  /// Returns the name of that member, which is the same on all replicas.
  std::string marker() const;
  bool operator==(const DocConflict&) const = default;
};

struct DocConflicts {
  std::vector<DocConflict> lost;  ///< The newest first.
  /// If the document is deleted: its value after the newest of those writes, on that writer's
  /// replica, and the time of the deletion.
  Bytes deleted;
  uint64_t deleted_ms = 0;
};

/// Returns the patch that ends a conflict, and changes no value.
Bytes keeping_patch(std::string_view marker);

inline Bytes conflicts_key(std::string_view id) { return Bytes(kConflictPrefix).append(id); }
/// Both use an empty string for a document without conflicts.
Bytes encode(const DocConflicts& conflicts);
Result<DocConflicts> decode_conflicts(BytesView stored);
/// Erases the row if `value` is empty.
Result<void> write_conflict_row(State& state, BytesView key, Bytes value);

Result<uint64_t> count_conflicts(const StateReader& state);
Result<DocConflicts> doc_conflicts(const StateReader& state, std::string_view id);
/// Returns the documents after `after` that start with `prefix` and have conflicts: up to `limit`,
/// and about 1 MiB of them. It returns none only at the end.
using ConflictPage = std::vector<std::pair<std::string, DocConflicts>>;
Result<ConflictPage> conflicted_docs(const StateReader& state, std::string_view prefix,
                                     const std::optional<std::string>& after, size_t limit);
/// True if the document has expired, which hides its conflicts.
Result<bool> has_expired(const StateReader& state, std::string_view id, uint64_t now_ms);

/// Returns the operations, for doc_ops_upon(), that end the `chosen` ones of a document's
/// conflicts. With `restore`, they write the lost values, of which the newest wins.
Result<std::vector<Bytes>> resolving_ops(const StateReader& state, std::string_view id,
                                         const DocConflicts& chosen, bool restore);

}  // namespace ptwop::types
