#include "access/excerpt.h"

#include <algorithm>

namespace ptwop::access {

Repeated make_excerpt(const list::Node& node, const std::vector<Bytes>& ops,
                      std::span<const uint32_t> needed, BytesView epoch_secret, const Identity& me,
                      Entropy& entropy) {
  std::vector<Bytes> kept(std::ranges::max(needed) + size_t{1}, Bytes(kLeftOut));
  for (const uint32_t index : needed) kept[index] = ops[index];
  size_t plain_bytes = 0;
  for (const Bytes& op : ops) plain_bytes += op.size();

  list::Node out = node;
  out.excerpt = needed.size();
  // Compress only if the original was: only then are the operations known to come from one client.
  out.body = frame_ops(kept, node.body.size() < plain_bytes);
  if (out.epoch) {
    out.key.clear();
    out.nonce = entropy.bytes(kNonceBytes);
    out.body = seal_body(out, out.body, body_key(epoch_secret));
  }
  out.signature = me.sign("node", list::encode_unsigned(out));
  Bytes block = list::encode(out);
  out.cid = ipld::Cid::of(block);
  return {std::move(out), std::move(block)};
}

}  // namespace ptwop::access
