// What the types have in common whose operations all replicas decide in one order
// (engine/consensus/group), and so alike: nothing is merged or taken back. Beside what a type adds,
// its operations (DAG-CBOR) are:
//   ["lock", request, name, ttl_ms, last]   `last`: whoever asks waits no longer
//   ["renew", name, token, ttl_ms]   ttl_ms 0: as long as before
//   ["unlock", name, token]
//   ["expire", [[kind, name, version]…]]    what has outlived its time: 0 a place, 1 a lock
//   ["roles", node]                         a control node, for whom the membership is (group.cpp)
// `request` (bytes, or empty): the same one again within a day answers the same and does nothing.
#pragma once
#include "ipld/dag_cbor.h"
#include "types/type.h"

namespace ptwop::types {

Bytes lock_op(BytesView request, std::string_view name, uint64_t ttl_ms, bool last);
Bytes renew_op(std::string_view name, uint64_t token, uint64_t ttl_ms);
Bytes unlock_op(std::string_view name, uint64_t token);
Bytes roles_op(BytesView node);
/// The `request` of an operation; empty: it has none.
BytesView request_id_in(BytesView op);
/// The control node in such an operation; empty: it is another one.
BytesView roles_node_in(BytesView op);

struct VersionedValue {
  uint64_t version = 0;  ///< The write's place in the order.
  uint64_t time_ms = 0;  ///< When its writer's clock said so.
  list::PublicKey writer;
  uint64_t expires_ms = 0;  ///< By the group's clock; 0: never.
  Bytes value;              ///< DAG-CBOR
};
Bytes encode(const VersionedValue& entry);
Result<VersionedValue> versioned_value_from(BytesView stored);

struct LockState {
  uint64_t token = 0;  ///< Rises with every holder.
  uint64_t expires_ms = 0;
  uint64_t ttl_ms = 0;
};
/// Nothing: nobody has it.
Result<std::optional<LockState>> find_lock(const StateReader& state, std::string_view name);

/// What came of an operation.
struct CommandResult {
  /// What it was to depend on did hold. lock, renew, unlock: whoever asks has, or had, the lock.
  bool held = false;
  std::vector<VersionedValue> results;  ///< The type's.
  LockState lock;                       ///< As it is now, or was when it was let go.
};
Bytes encode(const CommandResult& outcome);
Result<CommandResult> command_result_from(BytesView bytes);

/// Who asked for an operation and when.
struct CommandContext {
  list::PublicKey writer;
  uint64_t wall_ms = 0;   ///< By the writer's clock.
  uint64_t group_ms = 0;  ///< By the group's.
};

/// The state while one operation changes it.
struct CommandStep {
  State& state;
  const CommandContext& at;

  Result<uint64_t> next_version();
  uint64_t ends_after(uint64_t ttl_ms) const;
  /// When a place ends moves; 0: it does not end. `version`: who ends it has to name it.
  Result<void> move_end(std::string_view place, uint64_t from_ms, uint64_t to_ms, uint64_t version);
};

/// A type whose operations every replica applies in the order of a Raft log. They are never undone.
class ConsensusType : public Type {
 public:
  bool is_crdt() const final { return false; }

  /// Its partitions may have orders of their own (placement.h).
  virtual bool has_partitions() const { return false; }
  /// The word of its own operation: [word, request, …].
  virtual std::string_view word() const = 0;
  /// `in` stands after the request. `keep`: the outcome is to be remembered, since something may
  /// have been written.
  virtual Result<CommandResult> decide(CommandStep& step, ipld::CborReader& in,
                                       bool& keep) const = 0;
  /// What a request is about, whatever it writes there.
  virtual Bytes about(ipld::CborReader in) const = 0;
  /// The time of this place is over, if it still has this version.
  virtual Result<void> end(CommandStep& step, std::string_view place, uint64_t version) const = 0;
};

/// Errors that change nothing: `op` is none (invalid_params), too much for one answer (too_large),
/// or repeats a request whose lock has ended (not_holder). All others are the store's.
Result<CommandResult> apply_command(const ConsensusType& type, State& state,
                                    const CommandContext& at, BytesView op);
/// The time of the last operations of this writer that were applied: each counts once, and none
/// after later ones.
Result<uint64_t> last_applied_time(const StateReader& state, const list::PublicKey& writer);
Result<void> set_last_applied_time(State& state, const list::PublicKey& writer, uint64_t time);

/// Of the last write: how many there were, unless the order was begun anew.
Result<uint64_t> last_write_version(const StateReader& state);

/// What says that everything has ended that should have by now; empty: nothing has.
Result<Bytes> expire_op(const StateReader& state, uint64_t group_ms);
/// When the next thing does (group's clock); UINT64_MAX: nothing.
Result<uint64_t> next_expiry_time(const StateReader& state);

/// An order that was begun anew from a replica's state, since the others were gone for good.
struct ForcedRestart {
  uint64_t version = 0;          ///< The last one that the old group is known to have decided.
  uint64_t last = 0, first = 0;  ///< Its index; and where the new one begins…
  uint64_t term = 0;             ///< …in a term that no other one begins with.
  bool operator==(const ForcedRestart&) const = default;
};
/// How far above what was versions, tokens and indices go on.
inline constexpr uint64_t kRestartGap = uint64_t{1} << 40;
Result<void> record_forced_restart(State& state, const ForcedRestart& anew);
/// Nothing: it never was.
Result<std::optional<ForcedRestart>> last_forced_restart(const StateReader& state);
/// What was written in `old` and is not known `now`, since the order was begun anew without it: the
/// rows of Space::state, or nothing where one was deleted.
Result<std::vector<std::pair<Bytes, Bytes>>> find_discarded_writes(const StateReader& old,
                                                                   const StateReader& now);

}  // namespace ptwop::types
