// Tells which nodes the totals of a compacted `count` list include, and adds a node that they lack.
// See "`count` channels" in README.md.
#pragma once
#include "engine/channel/summed_range.h"
#include "engine/compaction/sums.h"

namespace ptwop::engine {

/// The list of one node that stands in for `node`. It exists only as totals. Its name depends on
/// `node` alone, so the node counts once, however many admins add it. A node with many keys takes
/// several pieces.
list::ListName stand_in_for(const list::Node& node, uint32_t piece = 0);

class SummedNodes : ChannelPart {
 public:
  explicit SummedNodes(ChannelCore& core) : ChannelPart(core) {}

  /// Call before a list is replaced by its totals. `tags` are those of the nodes that go.
  Result<void> record(const list::ListId& id, const access::CompactOp& op,
                      const std::vector<uint32_t>& tags);

  enum class Verdict : uint8_t { included, missing, unknown };
  Result<Verdict> judge(const list::Node& node) const;
  /// Returns the compactions that add a missing node.
  Result<std::vector<SummedList>> addition_of(const Applier::Part& part) const;
  /// False once so many nodes were added that further ones need `channel.adopt`.
  bool has_room() const;
  /// True on an admin, unless another remaining admin has written the list's totals.
  bool is_last_to_ask(const list::ListId& id) const;

 private:
  /// The compaction whose totals the state holds, or null.
  const access::Membership::Compacted* applied_compaction(const list::ListId& id) const;
  Bytes key(const list::ListId& id, const access::CompactOp& op) const {
    return meta_key(Meta::summed_tags, core_.number, be64(~op.time).append(id.view()));
  }
};

}  // namespace ptwop::engine
