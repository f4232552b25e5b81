// The keys of a LwwType's index, and searches in it. lww_type.cpp describes the layout.
#pragma once
#include <functional>

#include "types/lww.h"

namespace ptwop::types {

Bytes index_key(std::string_view key, const Rank& rank);
/// Decodes the part of an index key that follows the escaped key.
std::optional<Rank> rank_at(BytesView place);

/// How scan_backwards() goes on: with the next operation, or with the highest one of this list
/// whose stamp is below the given one. 0 skips the rest of the list.
using SkipBelow = std::optional<uint64_t>;
/// Visits the operations on `key` list by list, and the highest rank of each list first.
/// Stops after `skips_max` skips.
Result<void> scan_backwards(const StateReader& state, std::string_view key,
                            const std::function<SkipBelow(const Rank&)>& visit,
                            size_t skips_max = SIZE_MAX);

/// Returns each list's highest-ranked operation on `key` up to `upto_ms`, excluding the winner.
/// Stops after `most` lists.
Result<std::vector<Rank>> last_by_list(const StateReader& state, std::string_view key,
                                       uint64_t upto_ms = UINT64_MAX, size_t most = SIZE_MAX);

/// Returns the highest node number in `of`'s list that `node`, which contains `by`, had seen. If
/// the node's version vector is full, the node is assumed to have seen all of its own writer's
/// earlier lists.
uint64_t seen_upto(const SourceNode& node, const OpId& by, const OpContext& of);

}  // namespace ptwop::types
