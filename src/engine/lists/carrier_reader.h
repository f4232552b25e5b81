// Reads re-appended nodes out of the nodes that carry them.
#pragma once
#include <map>
#include <vector>

#include "access/again.h"
#include "access/membership.h"

namespace ptwop::engine {

using Epochs = std::map<ipld::Cid, access::Epoch>;

/// A node with its decrypted operations.
struct OpenedNode {
  list::Node node;
  std::vector<Bytes> ops;
};

/// Returns the decrypted operations of an accepted node. Fails with `no_read_key` if its key is
/// missing.
inline Result<std::vector<Bytes>> open_operations(const list::Node& node, const Epochs& epochs) {
  if (!node.epoch) return access::unframe_ops(node.body);
  const auto epoch = epochs.find(node.epoch);
  if (epoch == epochs.end() || epoch->second.secret.empty())
    return fail(Code::no_read_key, "this replica lacks the key of an older batch");
  PTWOP_TRY(const Bytes framed, access::open_body(node, epoch->second.key, epoch->second.secret));
  return access::unframe_ops(framed);
}

/// Caches the last carrier, because callers usually read many of its nodes in a row.
class CarrierReader {
 public:
  /// Returns the node that operation `index` of the carrier with this block re-appends.
  Result<list::Node> read(Bytes carrier, uint32_t index, const Epochs& epochs) {
    if (carrier != carrier_) {
      PTWOP_TRY(const list::Node node, list::decode(carrier));
      PTWOP_TRY(ops_, open_operations(node, epochs));
      carrier_ = std::move(carrier);
    }
    if (index >= ops_.size())
      return fail(Code::corrupt, "a stored batch has fewer operations than expected");
    return list::decode_copy(access::block_of(ops_[index]));
  }

 private:
  Bytes carrier_;
  std::vector<Bytes> ops_;
};

}  // namespace ptwop::engine
