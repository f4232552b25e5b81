// A claim records which erased writes an operation has replaced. If that operation is cut off
// later, the claim tells whether its row has fallen back behind them. See "The rule" in README.md.
#pragma once
#include <map>

#include "engine/channel/applier.h"
#include "ipld/dag_cbor.h"
#include "types/keys.h"

namespace ptwop::engine {

/// The last erased write of one list.
struct ErasedWrite {
  uint64_t stamp = 0;  ///< See CrdtType::stamp_of.
  types::OpId id;
  uint64_t size = 0;  ///< The operation's size, which distinguishes it from a reduced form.
  /// The write stays valid even if a revocation cuts its node off, because an admin had re-appended
  /// it or because it stands for older writes too.
  bool certain = false;
  /// The number and stamp of the list's first such write.
  uint64_t first = id.number, first_stamp = stamp;
  auto operator<=>(const ErasedWrite&) const = default;
};
/// One entry per list, the newest first.
using Claim = std::vector<ErasedWrite>;
/// The claims on one node, by the index of the operation.
using NodeClaims = std::map<uint32_t, Claim>;

Bytes encode(const NodeClaims& claims);
Result<NodeClaims> decode_claims(BytesView bytes);

class Claims : ChannelPart {
 public:
  Claims(ChannelCore& core, const Applier& applier) : ChannelPart(core), applier_(applier) {}

  Result<NodeClaims> of(const list::Node& node) const;
  /// The same for a node that is cut off. It first forgets the erased writes that are cut off too.
  Result<NodeClaims> valid_of(const list::Node& node);
  Result<void> add(const list::Node& node, const NodeClaims& claims);
  void forget(const list::Node& node, const std::vector<uint32_t>& indices) {
    for (const uint32_t index : indices) turn_.txn.erase(Table::meta, key(op_id(node, index)));
  }
  /// Call after one form of a part was erased. Claims the writes that replace its lost operations.
  Result<void> note_erased(const list::Node& node, const std::vector<Bytes>& ops,
                           bool from_carrier);
  /// For a part whose original is erased, and which nothing has replaced.
  Result<void> claim_itself(const Applier::Part& part, bool certain = false);
  /// Call before `note_erased` if the form that was erased is a copy in `carrier`.
  Result<void> note_copy(const list::Node& node, const list::Node& carrier);
  /// For a part that is cut off: it claims itself if it has replaced a copy that is still valid.
  Result<void> claim_if_copied(const Applier::Part& part);

  /// For a part that is cut off: returns the indices of the operations whose claims are unmet.
  /// Claims that valid writes meet move to those writes.
  Result<std::vector<uint32_t>> unmet(const Applier::Part& part);
  /// For a part that is cut off: true if each of its operations is itself a valid, erased write.
  Result<bool> claims_itself(const Applier::Part& part);
  /// True if valid writes replace all operations of a part that is cut off.
  Result<bool> is_superseded(const Applier::Part& part) const;

 private:
  Bytes key(const types::OpId& id) const {
    return meta_key(Meta::claim, core_.number, types::op_id_bytes(id));
  }
  Bytes copies_key(const list::Node& node) const {
    return meta_key(Meta::erased_copies, core_.number, types::op_id_bytes(op_id(node, 0)));
  }
  Result<void> add(const types::OpId& id, Claim claim);
  Result<bool> is_met(const types::OpId& id, BytesView op, const Claim& claim);
  /// Returns the operations that apply at `place`. None if no node does.
  Result<std::vector<Bytes>> applied_ops(const Place& place) const;

  const Applier& applier_;
  /// During `unmet`: the last node that was read, because claims on one batch name few nodes.
  std::optional<Place> last_read_;
  std::vector<Bytes> last_ops_;
};

}  // namespace ptwop::engine
