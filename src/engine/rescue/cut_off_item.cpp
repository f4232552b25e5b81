#include "engine/rescue/cut_off_item.h"

namespace ptwop::engine {

Bytes encode_item(const list::Node& node, const NodeClaims& claims, const access::Identity& me) {
  ipld::CborWriter out;
  out.array(claims.empty() ? 2 : 5).text("cut").bytes(list::encode(node));
  if (claims.empty()) return out.take();
  const Bytes encoded = encode(claims);
  out.bytes(encoded).bytes(me.key().view());
  return out.bytes(me.sign("claims", Bytes(node.cid.bytes()) + encoded).view()).take();
}

bool is_cut_off_item(BytesView bytes) {
  ipld::CborReader in(bytes);
  in.array();
  return in.text() == "cut";
}

Result<list::Node> node_in_item(BytesView bytes) {
  ipld::CborReader in(bytes);
  in.array();
  in.text();
  return list::decode_copy(in.bytes());
}

Result<CutOffItem> decode_item(BytesView bytes) {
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
