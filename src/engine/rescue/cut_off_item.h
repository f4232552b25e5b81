// A cut-off node as it is stored, offered and exported, in DAG-CBOR:
//   ["cut", block]
//   ["cut", block, claims, signer, signature]   the signature covers the node's CID and the claims
#pragma once
#include "engine/compaction/claims.h"

namespace ptwop::engine {

struct CutOffItem {
  list::Node node;
  NodeClaims claims = {};
  list::PublicKey signer = {};  ///< Set only with claims.
};

Bytes encode_item(const list::Node& node, const NodeClaims& claims, const access::Identity& me);
bool is_cut_off_item(BytesView bytes);
/// Returns the node, without any check of signatures.
Result<list::Node> node_in_item(BytesView bytes);
/// Fails unless the signature of the claims is valid.
Result<CutOffItem> decode_item(BytesView bytes);

}  // namespace ptwop::engine
