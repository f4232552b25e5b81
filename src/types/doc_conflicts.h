// Conflicts in documents: values that lost to a write whose writer had not seen them.
//
// They are computed on demand from a document's operations. To find such documents, Space::index
// has a hint, `c` id → empty, for each document that was written concurrently. Unlike the other
// rows, hints depend on the order of arrival, and they stay after a conflict is resolved.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "types/doc_row.h"
#include "types/merge_patch.h"

namespace ptwop::types {

inline constexpr BytesView kDocHintPrefix = "c";
/// Only this many of a document's conflicts are returned, and only about 1 MiB of their values.
inline constexpr size_t kDocConflictsMax = 1000;

struct DocConflict {
  Path path;
  Bytes value;  ///< DAG-CBOR. Empty if the write removed the field, or deleted the document.
  list::PublicKey writer;
  uint64_t time_ms = 0;
};

/// Returns the document's unresolved conflicts, newest first. A write resolves those that its
/// writer had seen, at and below the paths that it sets. `since_ms` is the start of the history
/// window (Causality::since_ms).
Result<std::vector<DocConflict>> doc_conflicts(const StateReader& state, const NodeSource& source,
                                               std::string_view id, uint64_t now_ms,
                                               uint64_t since_ms);

/// Returns the first `limit` ids after `after` that start with `prefix` and have a hint.
Result<std::vector<std::string>> doc_hints(const StateReader& state, std::string_view prefix,
                                           const std::optional<std::string>& after, size_t limit);
inline Bytes doc_hint_key(std::string_view id) { return Bytes(kDocHintPrefix).append(id); }
/// Whether the operation at `rank`, which is about to be applied to `row`, needs a hint.
Result<bool> may_conflict(const StateReader& state, std::string_view id, const DocRow& row,
                          const OpContext& at, const Rank& rank);
/// Adds the hints to a state from a version without them.
Result<void> add_doc_hints(State& state);

}  // namespace ptwop::types
