// A type with keys, of which the latest write counts (lww.h): it names its forms, no more. Each
// has a key, and may have a value and a time, at which it expires. "del" takes the key away.
// Deletes are kept, and an expired write still hides what is older.
#pragma once
#include "types/lww.h"
#include "types/type.h"

namespace ptwop::types {

inline constexpr std::string_view kDel = "del";

/// The write that counts, as it is stored at its key.
struct Winner {
  OpContext at;
  bool deleted = false;
  uint64_t expires_ms = 0;  ///< 0: never
  uint64_t stamp = 0;       ///< That it carries; 0: none.
  BytesView value;          ///< DAG-CBOR; empty if its operation has none.
  Rank rank() const { return rank_of(at.id, stamp); }
};
/// Nothing unless a LwwType stored it.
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

  Result<std::optional<VisibleValue>> show(const StateReader& state, BytesView row,
                                           BytesView stored, uint64_t now_ms) const final;
  Result<void> upgrade(State& state) const final;
  Result<bool> row_as_of(const StateReader& now, const NodeSource& source, std::string_view key,
                         uint64_t time_ms, State& then) const final;
  Result<std::optional<OpId>> superseded_by(const StateReader& state, const NodeSource& source,
                                            const OpContext& at, BytesView op,
                                            RetentionWindow& kept) const final;
  std::optional<BytesView> past_prefix() const final { return ""; }

  /// The winner first, then every concurrent loser, each as it would be stored: the last operation
  /// on the key of each other list, unless a remaining one's node had seen it.
  Result<std::vector<Bytes>> siblings(const StateReader& state, const NodeSource& source,
                                      std::string_view key) const;
  /// The operations on the key, the latest first: `most` at most, of a lower rank than `before`.
  Result<std::vector<Rank>> operations(const StateReader& state, std::string_view key,
                                       const std::optional<Rank>& before, size_t most) const;
  /// One of them as it would be stored.
  Result<Bytes> winner_of(const NodeSource& source, const OpId& id, std::string_view key) const;

 private:
  struct Known {
    Rank rank;
    uint64_t expires_ms;
  };
  Result<std::optional<Known>> known(const StateReader& state, std::string_view key) const;
  Result<std::vector<Rank>> last_by_list(const StateReader& state, std::string_view key,
                                         uint64_t upto_ms = UINT64_MAX) const;
};

}  // namespace ptwop::types
