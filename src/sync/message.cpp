#include "sync/message.h"

#include "base/limits.h"
#include "ipld/open_map.h"

namespace ptwop::sync {
namespace {

using ipld::CborReader;
using ipld::CborWriter;
using ipld::OpenMap;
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

Nodes read_nodes(OpenMap& map) {
  Nodes n;
  n.last = map.field("last").boolean();
  n.large = map.field("large").array_of(SIZE_MAX, read_large_node);
  n.nodes = map.field("nodes").array_of(SIZE_MAX, read_bytes);
  n.manifest = map.field("manifest").bytes();
  return n;
}

ClockMessage read_clock(OpenMap& map) {
  ClockMessage c;
  c.ask = map.field("ask").boolean();
  c.peer = map.field("peer").text();
  if (c.peer.size() > kPeerBytesMax) map.fail();
  c.wall_ms = map.field("wall").unsigned_integer();
  c.entries = map.field("clock").array_of(kClockEntriesMax, read_clock_entry);
  c.roots = map.field("roots").array_of(kRootsMax, read_bytes);
  c.is_partial = !c.roots.empty() && c.roots.back().empty();
  if (c.is_partial) c.roots.pop_back();
  if (const BytesView digest = map.field("digest").bytes(); digest.size() == kDigestParts * 8) {
    c.digest.emplace();
    for (size_t i = 0; i < kDigestParts; ++i) (*c.digest)[i] = read_be64(digest.substr(8 * i));
  } else if (!digest.empty()) {
    map.fail();
  }
  c.has_manifest = map.field("manifest").boolean();
  return c;
}

Want read_want(OpenMap& map) {
  Want want;
  want.to = read_octets<list::PublicKey>(map.field("to"));
  want.to_boot = map.field("boot").unsigned_integer();
  want.ranges = map.field("ranges").array_of(kRangesMax, read_range);
  want.manifest = map.field("manifest").boolean();
  return want;
}

Redeem read_redeem(OpenMap& map) {
  Redeem redeem{read_bytes(map.field("key")), read_bytes(map.field("body"))};
  if (redeem.key.size() > 32 || redeem.body.size() > kClaimBytesMax) map.fail();
  return redeem;
}

Direct read_direct(OpenMap& map) {
  return {read_octets<list::PublicKey>(map.field("to")), read_bytes(map.field("bytes"))};
}

/// Returns the message without its signature. `signature` is that field's value, within `message`.
Bytes without_signature(BytesView message, BytesView signature) {
  constexpr BytesView kBeforeValue = "\x69signature\x58\x40";
  const auto value_at = static_cast<size_t>(signature.data() - message.data());
  Bytes rest(message.substr(0, value_at - kBeforeValue.size()));
  rest += message.substr(value_at + signature.size());
  --rest[0];  // The map's head, which is one byte up to kFieldsMax.
  return rest;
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

bool is_signed(BytesView bytes) { return CborReader(bytes).peek() == ipld::CborKind::map; }

Result<Message> decode(BytesView bytes, Bytes& unsigned_part) {
  if (bytes.size() > limits::kMessageBytesMax)
    return fail(Code::too_large, "a message exceeds the size limit");
  CborReader r(bytes);
  Message m;
  OpenMap map(r);
  if (map.size() > kFieldsMax) map.fail();
  CborReader body_reader(map.field("body").item());
  m.boot = map.field("boot").unsigned_integer();
  const std::string_view kind = map.field("kind").text();
  m.count = map.field("count").unsigned_integer();
  m.sender = read_octets<list::PublicKey>(map.field("sender"));
  m.channel = read_cid(map.field("channel"));
  if (map.field("version").unsigned_integer() != 1) map.fail();
  const BytesView signature = map.field("signature").bytes(list::Signature::kSize);
  map.close();
  PTWOP_CHECK(r.finish("message"));
  m.signature = list::Signature::from(signature);
  OpenMap body(body_reader);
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
  body.close();
  PTWOP_CHECK(body_reader.finish("message body"));
  unsigned_part = without_signature(bytes, signature);
  return m;
}

}  // namespace ptwop::sync
