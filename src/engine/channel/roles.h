// Derives a channel's membership from its manifest and control lists: roles, encryption keys, and
// the position up to which each list is valid.
#pragma once
#include <set>

#include "engine/channel/core.h"

namespace ptwop::engine {

class Roles : ChannelPart {
 public:
  explicit Roles(ChannelCore& core) : ChannelPart(core) {}

  /// This daemon's keys from before its rotations, oldest first.
  const std::vector<access::Identity>& previous_keys() const { return previous_keys_; }
  void set_previous_keys(std::vector<access::Identity> keys) { previous_keys_ = std::move(keys); }

  /// Accepts a manifest from any source. One that is not this channel's is rejected and counted.
  void take_manifest(BytesView block);
  /// Applies a valid control node to the membership.
  void apply(const list::Node& node);
  /// Makes the next `refresh` rebuild the membership. Call it when the set of valid control nodes
  /// changes other than by appending.
  void invalidate() { stale_ = true; }
  /// Rebuilds the membership from all valid control nodes.
  Result<void> evaluate();
  /// Updates the position up to which each list is valid, and schedules a key repair if one is
  /// needed.
  Result<void> set_limits();
  /// Calls `evaluate` and `set_limits` as needed. Returns false if nothing had changed.
  bool refresh();
  /// Returns whether a control node was applied since the last call.
  bool changed() { return std::exchange(changed_, false); }
  /// Passes the members to the channel's view, if they may have changed since the last call.
  void show_members();

  /// Concurrent changes by admins can leave the channel with a key that a revoked member holds or
  /// that a reader lacks. Returns the control operations that repair this, or none if no repair is
  /// due. The most senior admin that is online acts first.
  std::vector<Bytes> repair_keys();
  uint64_t repair_due_ms() const { return repair_at_ms_; }

  /// Returns the writer's lists that are partly or wholly invalid because it lacks a role.
  std::vector<list::ListId> limited_of(const list::PublicKey& writer, bool as_admin) const;
  /// Returns the lists that a revoked admin's compactions rely on, unless they are adopted already.
  std::set<list::ListId> named_by_compactions(const list::PublicKey& admin) const;
  /// Returns the last valid position of each of the writer's lists.
  list::ClockMap accepted_of(const list::PublicKey& writer) const;
  /// Returns a hash of `accepted_of(writer)`. It is equal on all replicas that hold all those
  /// nodes.
  Bytes written_by(const list::PublicKey& writer) const;
  /// Builds the operations that revoke all roles of `id`. Its writes that are held here stay valid.
  Result<std::vector<Bytes>> revocation_of(const list::PublicKey& id) const {
    return access::make_revocation(*membership_, id, accepted_of(id), world_.ports.entropy);
  }

 private:
  void remember_keys(const list::Node& node, const std::vector<Bytes>& ops);
  Result<void> read_controls();
  std::vector<list::PublicKey> half_revoked() const;
  bool knows_controls();

  /// Only this class changes the membership, once the channel is loaded.
  std::optional<access::Membership>& membership_ = core_.membership;
  std::vector<access::Identity> previous_keys_;
  bool changed_ = false, has_new_roster_ = true;
  bool stale_ = false;  ///< The membership must be rebuilt from all control nodes.
  bool grew_ = false;   ///< Control nodes were added, so the limits must be updated.
  uint64_t repair_at_ms_ = UINT64_MAX;  ///< Monotonic time of the next key repair.
  uint32_t repairs_ = 0;                ///< Consecutive repair attempts, for backoff.
};

}  // namespace ptwop::engine
