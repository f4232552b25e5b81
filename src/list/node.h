// A node: one signed element of a list (list/README.md, "Node"). Building, reading and the
// checks that need no other state.
#pragma once
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "ipld/cid.h"
#include "ipld/dag_cbor.h"
#include "list/position.h"

namespace ptwop::list {

using Signature = Octets<64, struct SignatureTag>;

/// Who writes a list, and which of the writer's lists it is. Its hash with the channel is the
/// ListId.
struct ListName {
  PublicKey writer;
  Incarnation incarnation;
  bool control = false;  ///< Carries membership, not data.
  auto operator<=>(const ListName&) const = default;
};
ListId list_id(const ipld::Cid& channel, const ListName& name);

struct Node {
  ipld::Cid channel;
  ListName list;
  uint64_t number = 0;      ///< From 1.
  ipld::Cid prev;           ///< None exactly if number is 1. In the encoding bytes, not a link.
  uint64_t time = 0;        ///< ms << 16 | logical; strictly rising in a list.
  std::vector<At> seen;     ///< At most kSeenMax, one a list.
  std::optional<At> grant;  ///< Only in a first node: the grant under which the list is written.
                            ///< The creator needs none.
  ipld::Cid epoch;  ///< The control node that opened the key's epoch; none: the body is in clear.
  Bytes nonce;      ///< 24 bytes with an epoch, else empty.
  Bytes key;        ///< X25519, 32 bytes: its writer does not hold the epoch's key; else empty.
  Bytes body;       ///< See access/body.h. At most kBodyBytesMax.
  Signature signature;
  /// Not 0: it is an excerpt of the node at its place (access/excerpt.h). Of several excerpts, the
  /// one with the largest value here applies.
  uint64_t excerpt = 0;

  // Not part of the encoding:
  ListId id;      ///< list_id(channel, list)
  ipld::Cid cid;  ///< Of the whole encoding; set by decode and by `seal`.

  Position position() const { return {number, cid.tag()}; }
  At at() const { return {id, position()}; }
  uint64_t time_ms() const { return time >> 16; }
};

/// The encoding without body and signature: associated data of the body's encryption.
Bytes encode_clear(const Node& node);
/// What the signature covers (kind "node"): everything but the signature.
Bytes encode_unsigned(const Node& node);
/// The block. `node.signature` must be set.
Bytes encode(const Node& node);

/// Reads a block strictly: canonical form, kind, version, limits, prev/number and grant/number
/// agreement. Does not check the signature.
Result<Node> decode(BytesView block);
/// About the size of the node's block, without encoding it.
inline size_t approximate_size(const Node& node) {
  constexpr size_t kHeaderBytes = 380, kSeenBytes = 30;
  return node.body.size() + kHeaderBytes + kSeenBytes * node.seen.size();
}
/// The same for what is written again, which may be an excerpt: no list has one among its nodes.
Result<Node> decode_copy(BytesView block);

/// A byte string of just that length.
template <class O>
O read_octets(ipld::CborReader& in) {
  const BytesView bytes = in.bytes(O::kSize);
  return in.ok() ? O::from(bytes) : O{};
}

/// The bytes of one of our own CIDs.
ipld::Cid read_cid(ipld::CborReader& in);

// Places inside other structures: an At is [list bytes, number, tag bytes], a Position
// [number, tag bytes]. Only `read_at` bounds the number.
void write_at(ipld::CborWriter& out, const At& at);
At read_at(ipld::CborReader& in);
void write_position(ipld::CborWriter& out, const Position& position);
Position read_position(ipld::CborReader& in);
inline Bytes tag_bytes(uint64_t tag) { return be64(tag); }
uint64_t read_tag(ipld::CborReader& in);

}  // namespace ptwop::list
