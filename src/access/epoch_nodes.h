// A data node names its key by the CID of the control node that opened the epoch. If a fork cuts
// that control node off, only some replicas hold it. An admin then quotes it (QuoteOp).
#pragma once
#include "access/control.h"

namespace ptwop::access {

struct EpochNode {
  list::Node node;
  size_t index = 0;  ///< Of the operation.
  EpochOp op;
};

/// Returns nothing unless `block` is a signed control node that opens an epoch.
std::optional<EpochNode> read_epoch_node(BytesView block);
/// Returns the nodes that open an epoch, among `control` and the nodes that it re-appends or
/// quotes.
std::vector<list::Node> epoch_nodes_in(const list::Node& control);

}  // namespace ptwop::access
