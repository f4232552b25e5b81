// What clients learn about cut-off writes.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "list/node.h"

namespace ptwop::engine {

/// The cut-off writes of one writer.
struct CutOffCount {
  uint64_t writes = 0;  ///< A node that cannot be read here counts as one.
  uint64_t needed = 0;  ///< Those that replaced a value which is erased.
  std::set<list::ListId> lists;
  /// Some of the keys whose writes were re-appended for that reason, and the number of all.
  std::vector<std::string> kept_keys;
  uint64_t kept = 0;
};
using CutOffReport = std::map<list::PublicKey, CutOffCount>;

struct AdoptRequest {
  list::PublicKey writer;
  enum class Action : uint8_t { adopt, list, discard } action = Action::adopt;
};

/// The state of an adoption, which takes several turns.
struct Adopted {
  struct Write {
    std::string op, key;
    uint64_t time_ms = 0;
  };
  std::vector<Write> first;  ///< Up to 1,000.
  uint64_t writes = 0;
  uint64_t skipped = 0;  ///< Nodes that cannot be read, or are stamped in the future.
  std::string at;        ///< The last node that was written.
  Bytes cursor;          ///< Empty at the start and at the end.
};

}  // namespace ptwop::engine
