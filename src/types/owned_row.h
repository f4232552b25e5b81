// How an `owned` channel is stored. A row is a key, or an author's block (`block_row`).
//
// Space::index has an empty entry for every operation: the escaped row, then the operation's rank.
// It also holds the expiry queue (keys.h) and the path index (owned_paths.h).
// Space::state maps each row to its highest-ranked operation, so a get is one point read: rank,
// hidden (1), writer (32), operation.
#pragma once
#include "types/keys.h"
#include "types/owned.h"

namespace ptwop::types {

/// The order of the operations on one row; the highest one is in effect. Only `id` differs between
/// a record and its replay, and the earlier of the two ranks higher.
struct OwnedRank {
  uint64_t time_ms = 0;  ///< The signed time.
  list::Octets<32, struct RecordHashTag> hash;
  bool is_tombstone = false;
  OpId id;

  static OwnedRank of(const OpId& id, const Operation& op, BytesView encoded);
  static std::optional<OwnedRank> from(BytesView bytes);
  Bytes bytes() const;  ///< Encoded ranks sort bytewise in rank order.
  /// True if both stand for one record, as its original, replay or tombstone.
  bool is_same_write(const OwnedRank& other) const {
    return time_ms == other.time_ms && hash == other.hash;
  }
  uint64_t written_ms() const { return id.time >> 16; }
};

/// A decoded row of Space::state. The views point into the stored bytes.
struct OwnedRow {
  OwnedRank rank;
  bool hidden = false;     ///< The key's author is blocked.
  list::PublicKey writer;  ///< The record's author, or else the admin.
  BytesView encoded;
  Operation op;

  /// `op` must be the decoded form of `encoded`. The row is not hidden.
  static OwnedRow of(const OpContext& at, const Operation& op, BytesView encoded);
  static Result<OwnedRow> from(BytesView stored);
  Bytes bytes() const;
  bool blocks() const { return op.word == "block"; }
  /// See Type::gone_ms.
  uint64_t gone_ms() const {
    return hidden || op.value.empty() ? 0 : op.time_ms ? op.time_ms : UINT64_MAX;
  }
};

/// No key begins with this byte, because keys are UTF-8.
inline constexpr BytesView kBlockRows = "\xff";
inline Bytes block_row(const list::PublicKey& author) {
  return Bytes(kBlockRows).append(author.view());
}

inline Bytes owned_index_key(BytesView row, const OwnedRank& rank) {
  return escaped(row) + rank.bytes();
}
/// Visits the operations on `row` until `visit` returns false, beginning after the encoded rank
/// `after` if there is one. `reverse` goes from the highest rank down.
Result<void> each_rank(const StateReader& state, BytesView row, const std::optional<Bytes>& after,
                       bool reverse, const std::function<bool(const OwnedRank&)>& visit);
/// Reads the operation `id` from its node and encodes it as a row.
Result<Bytes> load_row(const NodeSource& source, const OpId& id, bool hidden);

}  // namespace ptwop::types
