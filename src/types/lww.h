// Last-writer-wins ordering. Every replica picks the same winner among the writes to a key,
// regardless of arrival order.
//
// A write's rank is (stamp, operation id), and the highest rank wins. The stamp is normally the
// time of the write's node. If that would not outrank the value that the writer sees (its clock was
// set back, or another clock was ahead), the operation carries an explicit stamp: that value's
// stamp plus one. So a write always replaces what its writer had seen, and among concurrent writes
// the highest stamp wins.
//
// Stamps saturate at UINT64_MAX, and node times then break the tie. So a writer cannot make a key
// impossible to overwrite.
//
// Replicas converge only if all of them use this rule. A different rule would need a new operation
// form. LwwType stores winners and its index in this order.
//
// In every type, a stamped operation is encoded as ["at", stamp, operation] (DAG-CBOR). Daemons
// that do not know this form treat the whole node as invalid.
#pragma once
#include "types/keys.h"
#include "types/type.h"

namespace ptwop::types {

struct Rank {
  uint64_t stamp = 0;
  OpId id;
  auto operator<=>(const Rank&) const = default;
};

/// An operation without its stamp wrapper, and the explicit stamp (0 if it has none).
struct Stamped {
  BytesView op;
  uint64_t stamp = 0;
};
Stamped read_stamp(BytesView op);
Bytes with_stamp(BytesView op, uint64_t stamp);
/// The maximum number of bytes that a stamp adds to an encoded operation.
inline constexpr size_t kStampBytesMax = 13;

/// Returns the operation's rank. An explicit stamp is ignored unless it exceeds the node's time.
inline Rank rank_of(const OpId& id, uint64_t stamp) { return {std::max(id.time, stamp), id}; }

/// True for an operation that compaction wrote in place of a deletion or an expired write. It has
/// the original's stamp and a node time in 1970, so it ranks just below the original.
inline bool is_tombstone(const Rank& rank) {
  return rank.id.time < kTombstoneTimeEnd && rank.stamp != rank.id.time;
}
/// Returns the time from which an operation is part of past states.
inline uint64_t written_ms(const Rank& rank) {
  return (is_tombstone(rank) ? rank.stamp : rank.id.time) >> 16;
}

/// Returns a 64-bit hash of the operation id; collisions are very unlikely.
uint64_t mark_of(const OpId& id);
/// Maps a sum of mark_of() values to a version number from 1 to 2^53 - 1, the range that JSON
/// parsers represent exactly.
inline uint64_t version_of(uint64_t marks) { return 1 + marks % ((uint64_t{1} << 53) - 1); }

/// Size of an encoded rank. Encoded ranks sort bytewise in rank order.
inline constexpr size_t kRankBytes = 8 + kOpIdBytes;
inline Bytes rank_bytes(const Rank& rank) { return be64(rank.stamp).append(op_id_bytes(rank.id)); }
/// Decodes a rank. Returns nullopt unless `bytes` is exactly kRankBytes long.
std::optional<Rank> rank_from(BytesView bytes);

/// Returns the explicit stamp that a write at `id` needs to outrank `seen`, or 0 if it needs none.
/// Fails with overloaded if `seen` has the maximum stamp and a later time.
Result<uint64_t> stamp_above(const Rank& seen, const OpId& id);

}  // namespace ptwop::types
