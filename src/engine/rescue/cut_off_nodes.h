// Stores the nodes that a revocation has cut off, until they are adopted, superseded or discarded.
// They have no effect on the state (README.md).
#pragma once
#include <map>

#include "engine/rescue/cut_off_item.h"

namespace ptwop::engine {

class CutOffNodes : ChannelPart {
 public:
  CutOffNodes(ChannelCore& core, const Roles& roles, const Applier& applier)
      : ChannelPart(core), roles_(roles), applier_(applier) {}

  /// Call when a list may hold nodes that are not valid.
  void note_cut(const list::ListId& id);
  /// Copies some of those nodes. Nothing may be erased while `is_collecting`.
  Result<void> collect();
  bool is_collecting() const { return !to_collect_.empty() && has_role(); }

  /// Stores a node, unless it was closed before or this daemon is no member.
  Result<void> add(const list::Node& node);
  /// The same for a node that is valid, but that exists only as a copy on this replica.
  Result<void> add_orphan(const list::Node& node);
  /// Takes a node from another replica, or from a file if `from` is null. Returns false if it was
  /// decided here. Claims on nodes from before `horizon_ms` must come from their signer.
  Result<bool> take(const CutOffItem& item, const list::PublicKey* from, uint64_t horizon_ms);
  /// Stores a node with its current claims, even if it was closed before.
  Result<void> put(const list::Node& node);

  /// `decided`: this admin has adopted or discarded the node, so further offers are ignored.
  enum class End : char { valid_again, closed = 'c', decided = 'd' };
  void remove(const list::Node& node, End end);

  /// Returns about `bytes_max` of the stored items from `cursor` on, and advances it. The cursor is
  /// empty at the start and after the last item.
  Result<std::vector<Bytes>> read(Bytes& cursor, size_t bytes_max) const;
  /// Rises whenever a node or its claims are stored or removed.
  uint64_t version() const { return version_; }
  /// Call after a review of all items that began at `version`. The digest of no items is 0.
  void note_reviewed(uint64_t version, uint64_t digest) { reviewed_ = {version, digest}; }
  /// Identifies the items, unless they have changed since the last review began.
  std::optional<uint64_t> digest() const {
    return reviewed_.first == version_ ? std::optional(reviewed_.second) : std::nullopt;
  }

  /// True unless all nodes of the list beyond a revocation were adopted, superseded or discarded.
  bool has_undecided(const list::ListId& id) const;
  /// True if a revocation has cut the node off, and no remaining admin has compacted it.
  bool is_beyond_revocation(const list::Node& node) const;
  /// True if the list is known only from nodes that a revocation has cut off.
  bool is_void(const list::ListId& id) const;
  /// True if neither a revocation nor a fork can apply to the node, and it is too new to be a
  /// replay of deleted data.
  bool is_beyond_doubt(const list::Node& node, uint64_t horizon_ms) const;

 private:
  /// True if the valid control nodes have ever given `writer` this role or a higher one.
  bool had_role(const list::PublicKey& writer, access::Role role) const;
  /// True for a member, also while its role has yet to move to a new key.
  bool has_role() const;
  Bytes key(Meta kind, const list::Node& node) const {
    return meta_key(kind, node_key(core_.number, node.id, node.number)) + be64(node.cid.tag());
  }
  Result<void> collect(const ListState& list, const list::Node& node);

  const Roles& roles_;
  const Applier& applier_;
  Claims claims_{core_, applier_};
  std::map<list::ListId, uint64_t> to_collect_;  ///< The next node of each list, going down.
  uint64_t version_ = 0;
  std::pair<uint64_t, uint64_t> reviewed_;
};

}  // namespace ptwop::engine
