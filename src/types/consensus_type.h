// Shared logic of the channel types whose replicas apply operations in Raft log order
// (engine/consensus/group). Operations are never merged or undone. Besides its own operation, each
// such type supports these (DAG-CBOR):
//   ["lock", request, name, ttl_ms, last]   `last`: the caller's final attempt
//   ["renew", name, token, ttl_ms]          ttl_ms 0: keep the previous TTL
//   ["unlock", name, token]
//   ["expire", [[kind, name, version]…]]    deletes expired items; kind 0: key, 1: lock
//   ["roles", node]                         carries a control node (membership; see group.cpp)
// `request` is an idempotency key (bytes; may be empty). Repeating it within a day returns the
// first result and changes nothing. Another operation with the same key is refused.
#pragma once
#include "ipld/dag_cbor.h"
#include "types/type.h"

namespace ptwop::types {

Bytes lock_op(BytesView request, std::string_view name, uint64_t ttl_ms, bool last);
Bytes renew_op(std::string_view name, uint64_t token, uint64_t ttl_ms);
Bytes unlock_op(std::string_view name, uint64_t token);
Bytes roles_op(BytesView node);
/// Returns the idempotency key of `op`, or an empty view if it has none.
BytesView request_id_in(BytesView op);
/// Returns the control node of a "roles" operation, or an empty view for any other operation.
BytesView roles_node_in(BytesView op);

struct VersionedValue {
  uint64_t version = 0;  ///< The write's sequence number in its Raft group.
  uint64_t time_ms = 0;  ///< Time of the write, by the writer's wall clock.
  list::PublicKey writer;
  uint64_t expires_ms = 0;  ///< Expiry by the Raft group's clock; 0: never.
  Bytes value;              ///< DAG-CBOR
};
Bytes encode(const VersionedValue& entry);
Result<VersionedValue> versioned_value_from(BytesView stored);
/// Returns the row `key` of Space::state, or nullopt if there is none.
Result<std::optional<VersionedValue>> find_versioned(const StateReader& state,
                                                     std::string_view key);

/// Reads a key or a name. `in` fails unless it has a valid size.
std::string_view read_key_text(ipld::CborReader& in);

struct LockState {
  uint64_t token = 0;  ///< Fencing token; increases with each new holder.
  uint64_t expires_ms = 0;
  uint64_t ttl_ms = 0;
};
/// Returns the state of the lock `name`, or nullopt if nobody holds it.
Result<std::optional<LockState>> find_lock(const StateReader& state, std::string_view name);
struct LockPage {
  std::vector<std::pair<std::string, LockState>> locks;
  bool more = false;
};
/// Returns the first `limit` held locks whose names follow `after`, in byte order.
Result<LockPage> list_locks(const StateReader& state, const std::optional<std::string>& after,
                            size_t limit);

/// The result of applying one operation.
struct CommandResult {
  /// True if the operation's conditions were met. For lock, renew and unlock: true if the caller
  /// holds, or held, the lock.
  bool held = false;
  std::vector<VersionedValue> results;  ///< Type-specific results.
  LockState lock;                       ///< The lock's state after the operation.
  uint64_t freed_bytes = 0;  ///< Size of the database pages that it deleted. Not encoded.
};
Bytes encode(const CommandResult& outcome);
Result<CommandResult> command_result_from(BytesView bytes);

/// Returns the result that is recorded under the idempotency key `request`, if there is one.
Result<std::optional<CommandResult>> recorded_result(const StateReader& state, BytesView request);

/// The author and time of an operation.
struct CommandContext {
  list::PublicKey writer;
  uint64_t wall_ms = 0;   ///< The writer's wall clock.
  uint64_t group_ms = 0;  ///< The Raft group's clock, equal on all replicas.
};

/// Gives a type access to the state, versions and expiry queue while it applies one operation.
struct CommandStep {
  State& state;
  const CommandContext& at;

  Result<uint64_t> next_version();
  uint64_t ends_after(uint64_t ttl_ms) const {
    return at.group_ms + std::min(ttl_ms, UINT64_MAX / 4);
  }
  /// Moves the expiry of key `place` from `from_ms` to `to_ms`; 0 means no expiry. The "expire"
  /// operation will carry `version`, so that it cannot delete a newer write.
  Result<void> move_end(std::string_view place, uint64_t from_ms, uint64_t to_ms, uint64_t version);
};

/// A type whose operations every replica applies in the order of a Raft log. They are never undone.
class ConsensusType : public Type {
 public:
  /// True if the channel's partitions can have their own Raft groups (placement.h).
  virtual bool has_partitions() const { return false; }
  /// The name of the type's own operation, which is encoded as [name, request, …].
  virtual std::string_view word() const = 0;
  /// Applies the type's own operation. `in` is positioned after the idempotency key. Sets `keep` if
  /// the result must be stored for retries, because the operation may have written something.
  virtual Result<CommandResult> decide(CommandStep& step, ipld::CborReader& in,
                                       bool& keep) const = 0;
  /// Returns a fingerprint of the request, used to detect an idempotency key that is reused for a
  /// different request. All releases must compute the same one.
  virtual Bytes about(ipld::CborReader in) const = 0;
  /// Returns the bytes of the operation `op` that a retry must repeat too, or none if about()
  /// covers the whole request.
  virtual BytesView contents(BytesView /*op*/) const { return {}; }
  /// Deletes the key `place`, which has expired at `at_ms`.
  virtual Result<void> end(CommandStep& step, std::string_view place, uint64_t at_ms) const = 0;

  Result<std::optional<VisibleValue>> show(const StateReader& state, BytesView row,
                                           BytesView stored, uint64_t now_ms) const override;
};

/// True if `op` is an array whose first item names an operation that this version does not know for
/// `type`. A replica must stop before such an operation, because a newer version applies it. Any
/// other invalid operation is malformed, and every version rejects it. A new feature therefore
/// needs a new operation name, not a new form of an existing operation.
bool is_unknown_operation(const ConsensusType& type, BytesView op);

/// Applies one committed operation. These errors leave the state unchanged: invalid_params (`op` is
/// malformed), too_large (the result exceeds the response limit) and not_holder (`op` repeats a
/// lock request whose lock has ended). Any other error comes from the store. One exception:
/// refusing the last part of a SQL transaction may discard the partition's buffered parts.
Result<CommandResult> apply_command(const ConsensusType& type, State& state,
                                    const CommandContext& at, BytesView op);
/// Returns the timestamp of the writer's last applied operations. Used to apply each operation at
/// most once, and never after a later one from the same writer.
Result<uint64_t> last_applied_time(const StateReader& state, const list::PublicKey& writer);
Result<void> set_last_applied_time(State& state, const list::PublicKey& writer, uint64_t time);

/// Returns the version of the last write. This equals the number of writes, unless a forced restart
/// has made the versions jump (version_jump.h).
Result<uint64_t> last_write_version(const StateReader& state);

/// As many "expire" operations as a replica can apply in one short turn.
struct ExpiryBatch {
  std::vector<Bytes> ops;  ///< Empty if nothing is due.
  bool more = false;       ///< More items are due.
};
/// Builds the batch for the earliest keys and locks that are due at `group_ms`.
Result<ExpiryBatch> expiry_batch(const StateReader& state, uint64_t group_ms);
/// Returns the earliest expiry time by the Raft group's clock, or UINT64_MAX if there is none.
Result<uint64_t> next_expiry_time(const StateReader& state);

/// Records that a new Raft group was forced from one replica's state after a permanent loss of
/// quorum (`raft.restore`).
struct ForcedRestart {
  /// Last version that the old group is known to have committed; 0 if the state was damaged.
  uint64_t version = 0;
  uint64_t last = 0, first = 0;  ///< Last log index of the old group; first of the new one.
  uint64_t term = 0;             ///< First term of the new group; unique to this restart.
  bool operator==(const ForcedRestart&) const = default;
};
/// A forced restart in format 3 advanced versions and log indices by this much.
inline constexpr uint64_t kRestartGap = uint64_t{1} << 40;
/// Stores `anew`. Versions and fencing tokens continue after `anew.first`.
Result<void> record_forced_restart(State& state, const ForcedRestart& anew);
/// Returns the most recent forced restart, or nullopt if there was none.
Result<std::optional<ForcedRestart>> last_forced_restart(const StateReader& state);

}  // namespace ptwop::types
