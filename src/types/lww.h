// Which of several writes to one place (a key) counts: the latest, on every replica, in whatever
// order they arrive.
//
// Each write has a rank: its stamp, then where it stands. The stamp is the time of its node. Where
// that would not rank above what the writer sees there (a clock was set back, or another's was
// ahead), the operation carries a stamp of its own: that one's plus one. So a write replaces what
// its writer had seen, and of those that had not seen each other the one with the latest stamp
// counts.
//
// Stamps end at UINT64_MAX: what replaces such a write carries the same, and the nodes' times
// decide. So nobody can put a place out of everybody's reach.
//
// Replicas agree only while all of them decide alike: another rule needs another form of operation,
// which released daemons do not know. `latest_type` keeps winners and an index in this order.
//
// An operation with a stamp is ["at", stamp, operation] (DAG-CBOR), whatever its type. Daemons that
// do not know that form take the whole node for void.
#pragma once
#include "types/keys.h"
#include "types/type.h"

namespace ptwop::types {

struct Rank {
  uint64_t stamp = 0;
  OpId id;
  auto operator<=>(const Rank&) const = default;
};

/// What an operation says, and the stamp that it carries; 0: none.
struct Stamped {
  BytesView op;
  uint64_t stamp = 0;
};
Stamped read_stamp(BytesView op);
Bytes with_stamp(BytesView op, uint64_t stamp);
/// What a stamp adds to an operation at most.
inline constexpr size_t kStampBytesMax = 13;

/// A stamp that is not later than the node's time changes nothing.
Rank rank_of(const OpId& id, uint64_t stamp);

/// A number of its own for each operation, as good as surely.
uint64_t mark_of(const OpId& id);
/// What is shown by operations with these marks, added up: 1 to 2^53 - 1, which readers of JSON can
/// hold.
uint64_t version_of(uint64_t marks);

/// Byte order is that of ranks.
inline constexpr size_t kRankBytes = 8 + kOpIdBytes;
Bytes rank_bytes(const Rank& rank);
/// Nothing unless `bytes` has exactly kRankBytes.
std::optional<Rank> rank_from(BytesView bytes);

/// The stamp that a write at `id` has to carry to rank above `seen`; 0: none. Error (overloaded):
/// `seen` has the last stamp there is, and a later time.
Result<uint64_t> stamp_above(const Rank& seen, const OpId& id);

}  // namespace ptwop::types
