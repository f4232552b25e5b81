// A valid data node can depend on a control node that is cut off: on its epoch for the key, or on
// its grant for the right to carry other nodes. If only some replicas hold that control node, an
// admin quotes it (QuoteOp).
#pragma once
#include "access/control.h"

namespace ptwop::access {

struct Quotable {
  list::Node node;
  std::vector<ControlOp> ops;
};

/// Returns the key to which `op` offers the role `admin`, or null.
const PublicKey* new_admin_in(const ControlOp& op);
/// Returns nothing unless `block` is a signed control node that opens an epoch or makes an admin.
std::optional<Quotable> read_quotable(BytesView block);
/// Returns such nodes among `control` and the nodes that it re-appends or quotes.
std::vector<list::Node> quotable_in(const list::Node& control);

}  // namespace ptwop::access
