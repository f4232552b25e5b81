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

inline Bytes encode_item(const list::Node& node, const NodeClaims& claims,
                         const access::Identity& me) {
  ipld::CborWriter out;
  out.array(claims.empty() ? 2 : 5).text("cut").bytes(list::encode(node));
  if (claims.empty()) return out.take();
  const Bytes encoded = encode(claims);
  out.bytes(encoded).bytes(me.key().view());
  return out.bytes(me.sign("claims", Bytes(node.cid.bytes()) + encoded).view()).take();
}

inline bool is_cut_off_item(BytesView bytes) {
  ipld::CborReader in(bytes);
  in.array();
  return in.text() == "cut";
}

/// Returns the node, without any check of signatures.
inline Result<list::Node> node_in_item(BytesView bytes) {
  ipld::CborReader in(bytes);
  in.array();
  in.text();
  return list::decode_copy(in.bytes());
}

/// Fails unless the signature of the claims is valid.
inline Result<CutOffItem> decode_item(BytesView bytes) {
  ipld::CborReader in(bytes);
  const bool has_claims = in.array() > 2;
  in.text();
  CutOffItem item;
  PTWOP_TRY(item.node, list::decode_copy(in.bytes()));
  if (!has_claims) return item;
  const BytesView claims = in.bytes(), signer = in.bytes(list::PublicKey::kSize),
                  signature = in.bytes(list::Signature::kSize);
  PTWOP_CHECK(in.finish("cut-off batch"));
  item.signer = list::PublicKey::from(signer);
  if (!access::verify(item.signer, "claims", Bytes(item.node.cid.bytes()).append(claims),
                      list::Signature::from(signature)))
    return fail(Code::invalid_params, "the claims on a cut-off batch have an invalid signature");
  PTWOP_TRY(item.claims, decode_claims(claims));
  return item;
}

}  // namespace ptwop::engine
