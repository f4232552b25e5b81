// Raft log entries and group membership.
#pragma once
#include <compare>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "list/position.h"

namespace ptwop::raft {

/// Identifies a replica by its daemon's public key.
using Id = list::PublicKey;

/// Group membership. Both vectors are sorted.
struct Members {
  std::vector<Id> voters;
  std::vector<Id> learners;  ///< Promoted to voters once they have caught up.
  bool operator==(const Members&) const = default;
};

/// A log position. Comparing the last points of two logs tells which log is more up to date.
struct Point {
  uint64_t term = 0;
  uint64_t index = 0;  ///< The first entry has index 1.
  auto operator<=>(const Point&) const = default;
};

struct Entry {
  enum class Kind : uint8_t { data, members };
  Point at;
  uint64_t time_ms = 0;  ///< Group time, assigned by the leader; never decreases.
  Kind kind = Kind::data;
  Bytes data;       ///< Empty in the no-op entry that starts a leader's term.
  Members members;  ///< For Kind::members: takes effect when the entry is applied.

  bool is_no_op() const { return kind == Kind::data && data.empty(); }
  bool operator==(const Entry&) const = default;
};

/// Tells two logs apart that have the same term at an index. See Log::fingerprint.
using Fingerprint = list::Octets<Id::kSize, struct FingerprintTag>;

}  // namespace ptwop::raft
