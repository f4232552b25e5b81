// What a group agrees on: one order of entries, and who decides it.
#pragma once
#include <compare>
#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "list/position.h"

namespace ptwop::raft {

/// A replica: the identity of its daemon.
using Id = list::PublicKey;

/// Who decides; each in order.
struct Members {
  std::vector<Id> voters;
  std::vector<Id> learners;  ///< They vote once they have caught up.
  bool operator==(const Members&) const = default;
};

/// Of two logs the one whose last point is greater has all that the other may have committed.
struct Point {
  uint64_t term = 0;
  uint64_t index = 0;  ///< From 1.
  auto operator<=>(const Point&) const = default;
};

struct Entry {
  enum class Kind : uint8_t { data, members };
  Point at;
  uint64_t time_ms = 0;  ///< By the group's own clock, which never goes back.
  Kind kind = Kind::data;
  Bytes data;       ///< Empty: the entry with which a leader begins its term.
  Members members;  ///< Of its kind: who decides once it is applied.
};

}  // namespace ptwop::raft
