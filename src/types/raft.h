// The `raft` channel type: a key-value store with conditional transactions (consensus_type.h).
//   ["txn", request, [[key, version]…], [step…], [step…]]
// runs the first list of steps if every key has the given version (0: the key must not exist), and
// the second list otherwise. A step is ["put", key, value], ["put", key, value, ttl_ms], ["del",
// key] or ["get", key].
#pragma once
#include "types/consensus_type.h"

namespace ptwop::types {

const ConsensusType& raft_type();

struct RaftStep {
  enum class Kind : uint8_t { put, del, get };
  Kind kind = Kind::get;
  std::string key;
  Bytes value;  ///< DAG-CBOR
  uint64_t ttl_ms = 0;
};
inline constexpr size_t kRaftStepsMax = 1000;  ///< Per branch; also limits the conditions.
struct RaftTxn {
  std::vector<std::pair<std::string, uint64_t>> conditions;
  std::vector<RaftStep> then, otherwise;
};
Bytes raft_txn_op(BytesView request, const RaftTxn& txn);
inline Result<std::optional<VersionedValue>> raft_get(const StateReader& state,
                                                      std::string_view key) {
  return find_versioned(state, key);
}
using RaftPage = Listing<std::pair<std::string, VersionedValue>>;
/// Returns one page of entries in byte order of their keys. Paging works as in kv_list().
Result<RaftPage> raft_list(const StateReader& state, std::string_view prefix,
                           const std::optional<std::string>& after, size_t limit, bool reverse);

}  // namespace ptwop::types
