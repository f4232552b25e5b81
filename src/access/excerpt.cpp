#include "access/excerpt.h"

#include <algorithm>
#include <cassert>

#include "access/body.h"
#include "access/control.h"

namespace ptwop::access {

Repeated make_excerpt(const list::Node& node, const std::vector<Bytes>& ops,
                      std::span<const uint32_t> needed, BytesView epoch_secret, const Identity& me,
                      Entropy& entropy) {
  std::vector<Bytes> kept(std::ranges::max(needed) + size_t{1}, Bytes(kLeftOut));
  size_t kept_bytes = 0, plain_bytes = 0;
  for (const uint32_t index : needed) {
    kept[index] = ops[index];
    kept_bytes += ops[index].size();
  }
  for (const Bytes& op : ops) plain_bytes += op.size();

  list::Node out = node;
  // It must rank below the form that it is made from, so that it applies only once that is erased.
  out.excerpt = node.excerpt ? std::min<uint64_t>(kept_bytes, node.excerpt - 1) : kept_bytes;
  // Compress only if the original was: only then are the operations known to come from one client.
  out.body = frame_ops(kept, node.body.size() < plain_bytes);
  if (out.epoch) {
    out.nonce = entropy.bytes(kNonceBytes);
    // A sender's node stays sealed as a sender's, because that limits its deletions.
    const auto key = body_key(out, public_part(epoch_secret), epoch_secret);
    assert(key);  // The caller has decrypted the node with it.
    out.body = seal_body(out, out.body, *key);
  }
  out.signature = me.sign("node", list::encode_unsigned(out));
  Bytes block = list::encode(out);
  out.cid = ipld::Cid::of(block);
  return {std::move(out), std::move(block)};
}

}  // namespace ptwop::access
