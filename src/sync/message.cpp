#include "sync/message.h"

#include "base/limits.h"
#include "ipld/dag_cbor.h"

namespace ptwop::sync {
namespace {

using ipld::CborReader;
using ipld::CborWriter;
using list::read_cid;
using list::read_octets;

// In the order of Message's variant.
constexpr std::string_view kKinds[] = {"nodes", "clock", "want", "redeem", "direct"};

void write_body(CborWriter& w, const Nodes& n) {
  w.map(4).key("last").boolean(n.last).key("large").array(n.large.size());
  for (const LargeNode& l : n.large)
    w.array(3).bytes(l.list.view()).unsigned_integer(l.number).bytes(l.cid.bytes());
  w.key("nodes").array(n.nodes.size());
  for (const Bytes& node : n.nodes) w.bytes(node);
  w.key("manifest").bytes(n.manifest);
}

void write_body(CborWriter& w, const ClockMessage& c) {
  w.map(7).key("ask").boolean(c.ask).key("peer").text(c.peer);
  w.key("wall").unsigned_integer(c.wall_ms).key("clock").array(c.entries.size());
  for (const ClockEntry& e : c.entries) {
    w.array(e.root ? 4 : 2);
    list::write_at(w, e.at);
    w.unsigned_integer(e.cut);
    if (e.root) w.unsigned_integer(e.root_number).bytes(e.root.bytes());
  }
  w.key("roots").array(c.roots.size() + (c.is_partial ? 1 : 0));
  for (const Bytes& root : c.roots) w.bytes(root);
  if (c.is_partial) w.bytes({});
  Bytes digest;
  for (const uint64_t part : c.digest.value_or(Digest{})) append_be64(digest, part);
  w.key("digest").bytes(c.digest ? digest : Bytes{});
  w.key("manifest").boolean(c.has_manifest);
}

void write_body(CborWriter& w, const Want& want) {
  w.map(4).key("to").bytes(want.to.view()).key("boot").unsigned_integer(want.to_boot);
  w.key("ranges").array(want.ranges.size());
  for (const Range& r : want.ranges)
    w.array(3).bytes(r.list.view()).unsigned_integer(r.from).unsigned_integer(r.to);
  w.key("manifest").boolean(want.manifest);
}

void write_body(CborWriter& w, const Redeem& redeem) {
  w.map(2).key("key").bytes(redeem.key).key("body").bytes(redeem.body);
}

void write_body(CborWriter& w, const Direct& direct) {
  w.map(2).key("to").bytes(direct.to.view()).key("bytes").bytes(direct.bytes);
}

Bytes read_bytes(CborReader& r) { return Bytes(r.bytes()); }

LargeNode read_large_node(CborReader& r) {
  r.array(3);
  return {read_octets<list::ListId>(r), r.unsigned_integer(), read_cid(r)};
}

ClockEntry read_clock_entry(CborReader& r) {
  const size_t members = r.array();
  ClockEntry e{list::read_at(r), r.unsigned_integer()};
  if (members == 4) {
    e.root_number = r.unsigned_integer();
    e.root = read_cid(r);
  } else if (members != 2) {
    r.fail();
  }
  if (e.at.position.number == 0 || e.root_number > e.at.position.number) r.fail();
  return e;
}

Range read_range(CborReader& r) {
  r.array(3);
  Range range{read_octets<list::ListId>(r), r.unsigned_integer(), r.unsigned_integer()};
  if (range.from < 1 || range.to < range.from) r.fail();
  return range;
}

Nodes read_nodes(CborReader& r) {
  Nodes n;
  r.map(4);
  n.last = r.expect_key("last").boolean();
  n.large = r.expect_key("large").array_of(SIZE_MAX, read_large_node);
  n.nodes = r.expect_key("nodes").array_of(SIZE_MAX, read_bytes);
  n.manifest = r.expect_key("manifest").bytes();
  return n;
}

ClockMessage read_clock(CborReader& r) {
  ClockMessage c;
  r.map(7);
  c.ask = r.expect_key("ask").boolean();
  c.peer = r.expect_key("peer").text();
  if (c.peer.size() > kPeerBytesMax) r.fail();
  c.wall_ms = r.expect_key("wall").unsigned_integer();
  c.entries = r.expect_key("clock").array_of(kClockEntriesMax, read_clock_entry);
  c.roots = r.expect_key("roots").array_of(kRootsMax, read_bytes);
  c.is_partial = !c.roots.empty() && c.roots.back().empty();
  if (c.is_partial) c.roots.pop_back();
  if (const BytesView digest = r.expect_key("digest").bytes(); digest.size() == kDigestParts * 8) {
    c.digest.emplace();
    for (size_t i = 0; i < kDigestParts; ++i) (*c.digest)[i] = read_be64(digest.substr(8 * i));
  } else if (!digest.empty()) {
    r.fail();
  }
  c.has_manifest = r.expect_key("manifest").boolean();
  return c;
}

Want read_want(CborReader& r) {
  Want want;
  r.map(4);
  want.to = read_octets<list::PublicKey>(r.expect_key("to"));
  want.to_boot = r.expect_key("boot").unsigned_integer();
  want.ranges = r.expect_key("ranges").array_of(kRangesMax, read_range);
  want.manifest = r.expect_key("manifest").boolean();
  return want;
}

Redeem read_redeem(CborReader& r) {
  r.map(2);
  Redeem redeem{read_bytes(r.expect_key("key")), read_bytes(r.expect_key("body"))};
  if (redeem.key.size() > 32 || redeem.body.size() > kClaimBytesMax) r.fail();
  return redeem;
}

Direct read_direct(CborReader& r) {
  r.map(2);
  return {read_octets<list::PublicKey>(r.expect_key("to")), read_bytes(r.expect_key("bytes"))};
}

Bytes encode(const Message& m, bool with_signature) {
  CborWriter w;
  w.map(with_signature ? 8 : 7).key("body");
  std::visit([&](const auto& body) { write_body(w, body); }, m.body);
  w.key("boot").unsigned_integer(m.boot);
  w.key("kind").text(kKinds[m.body.index()]);
  w.key("count").unsigned_integer(m.count);
  w.key("sender").bytes(m.sender.view());
  w.key("channel").bytes(m.channel.bytes());
  w.key("version").unsigned_integer(1);
  if (with_signature) w.key("signature").bytes(m.signature.view());
  return w.take();
}

}  // namespace

Bytes encode_unsigned(const Message& message) { return encode(message, false); }
Bytes encode_signed(const Message& message) { return encode(message, true); }

Result<Message> decode(BytesView bytes, Bytes& unsigned_part) {
  if (bytes.size() > limits::kMessageBytesMax)
    return fail(Code::too_large, "a message exceeds the size limit");
  CborReader r(bytes);
  Message m;
  r.map(8);
  CborReader body(r.expect_key("body").item());
  m.boot = r.expect_key("boot").unsigned_integer();
  const std::string_view kind = r.expect_key("kind").text();
  m.count = r.expect_key("count").unsigned_integer();
  m.sender = read_octets<list::PublicKey>(r.expect_key("sender"));
  m.channel = read_cid(r.expect_key("channel"));
  if (r.expect_key("version").unsigned_integer() != 1) r.fail();
  m.signature = read_octets<list::Signature>(r.expect_key("signature"));
  PTWOP_CHECK(r.finish("message"));
  if (kind == "nodes")
    m.body = read_nodes(body);
  else if (kind == "clock")
    m.body = read_clock(body);
  else if (kind == "want")
    m.body = read_want(body);
  else if (kind == "redeem")
    m.body = read_redeem(body);
  else if (kind == "direct")
    m.body = read_direct(body);
  else
    return fail(Code::invalid_params, "a message of an unknown kind");
  PTWOP_CHECK(body.finish("message body"));
  // The signature is the last member: the covered text is the rest under a map head of one pair
  // less.
  constexpr size_t kSignatureMember = 1 + 9 + 2 + list::Signature::kSize;
  unsigned_part.assign(bytes.substr(0, bytes.size() - kSignatureMember));
  unsigned_part[0] = static_cast<char>(0xa7);
  return m;
}

}  // namespace ptwop::sync
