// Reads re-appended nodes out of the nodes that carry them.
#pragma once
#include <map>
#include <vector>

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
Result<std::vector<Bytes>> open_operations(const list::Node& node, const Epochs& epochs);

/// Caches the last carrier, because callers usually read many of its nodes in a row.
class CarrierReader {
 public:
  /// Returns the node that operation `index` of the carrier with this block re-appends.
  Result<list::Node> read(Bytes carrier, uint32_t index, const Epochs& epochs);

 private:
  Bytes carrier_;
  std::vector<Bytes> ops_;
};

}  // namespace ptwop::engine
