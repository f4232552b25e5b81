// Base class of last-writer-wins key-value types (lww.h). A subclass only declares its operation
// forms. Each form has a key, and optionally a value and an expiry time; "del" deletes the key.
// A deletion stays in the state, and an expired write still hides older ones.
#pragma once
#include "types/lww.h"
#include "types/type.h"

namespace ptwop::types {

inline constexpr std::string_view kDel = "del";

/// The winning write of a key, decoded from its stored row.
struct Winner {
  OpContext at;
  bool deleted = false;
  uint64_t expires_ms = 0;  ///< Expiry time; 0: never.
  uint64_t stamp = 0;       ///< Explicit stamp; 0: none.
  BytesView value;          ///< DAG-CBOR; empty if the operation has no value.
  Rank rank() const { return rank_of(at.id, stamp); }
  /// True if this is a deletion, or has expired by `time_ms`.
  bool gone_at(uint64_t time_ms) const { return deleted || (expires_ms && expires_ms <= time_ms); }
};
/// Decodes a row stored by a LwwType. Returns nullopt if it is malformed.
std::optional<Winner> winner_from(BytesView stored);

class LwwType : public CrdtType {
 public:
  bool is_lww() const final { return true; }
  Result<void> apply(State& state, const OpContext& at, BytesView op) const final;
  Result<void> undo(State& state, const OpContext& at, BytesView op,
                    const NodeSource& source) const final;
  Result<void> admit(const StateReader& state, BytesView op) const final;
  Result<uint64_t> stamp(const StateReader& state, const OpId& id, BytesView op,
                         uint64_t unseen) const final;
  /// Adds the winner, and the last writes of up to limits::kSeenMax other lists.
  Result<void> add_replaced(const StateReader& state, const Operation& op,
                            std::vector<OpId>& replaced) const final;

  Result<std::optional<VisibleValue>> show(const StateReader& state, BytesView row,
                                           BytesView stored, uint64_t now_ms) const final;
  uint64_t gone_ms(BytesView stored) const final;
  Result<void> index_expiries(State& state) const final;
  Result<bool> row_as_of(const StateReader& now, const NodeSource& source, std::string_view key,
                         uint64_t time_ms, State& then) const final;
  std::unique_ptr<Judge> make_judge(const StateReader& state, const NodeSource& source,
                                    const RetentionWindow& window, const list::At& end) const final;
  Result<Cover> cover(const StateReader& state, const OpId&, const Operation& op, uint64_t floor,
                      BytesView) const override;
  Result<Fingerprint> fingerprint(const StateReader& state, BytesView key,
                                  uint64_t now_ms) const final;
  std::optional<BytesView> past_prefix() const final { return ""; }

  /// Returns the winner, followed by the concurrent writes that lost, each encoded as a stored row.
  /// These are the last operations on `key` of the other lists, except those that the node of
  /// another such operation, or of the winner, had seen. Tombstones are omitted, and hide no
  /// sibling. If the winner is one, the result is empty.
  Result<std::vector<Bytes>> siblings(const StateReader& state, const NodeSource& source,
                                      std::string_view key) const;
  /// Returns up to `most` operations on `key`, newest first. If `before` is set, only lower-ranked
  /// operations are returned. Tombstones are omitted.
  Result<std::vector<Rank>> operations(const StateReader& state, std::string_view key,
                                       const std::optional<Rank>& before, size_t most) const;
  /// Reads the operation `id` from its node and encodes it as a stored row (see winner_from()).
  Result<Bytes> winner_of(const NodeSource& source, const OpId& id, std::string_view key) const;
  /// Returns the winner of `key` without its value, or nullopt if no operation names the key.
  Result<std::optional<Winner>> find_winner(const StateReader& state, std::string_view key) const;
};

}  // namespace ptwop::types
