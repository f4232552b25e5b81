// Writes good inputs for the targets whose inputs are signed or encoded: `fuzz_seeds FOLDER`, a
// folder in it for each target.
#include <filesystem>
#include <fstream>

#include "access/again.h"
#include "access/key_file.h"
#include "access/machine_invitation.h"
#include "access/manifest.h"
#include "access/membership.h"
#include "access/ticket.h"
#include "ipld/car.h"
#include "ipld/dag_json.h"
#include "list/pack.h"
#include "messages.h"
#include "ports.h"
#include "types/kv.h"
#include "types/lww.h"
#include "types/owned_row.h"
#include "types/record.h"

using namespace ptwop;

namespace {

std::filesystem::path folder;
int written = 0;

void seed(const char* target, BytesView bytes) {
  std::filesystem::create_directories(folder / target);
  std::ofstream(folder / target / std::to_string(++written), std::ios::binary) << bytes;
}

void record_seeds(const access::Identity& author) {
  constexpr uint64_t kTimeMs = 1'700'000'000'000;
  const std::string key = types::author_prefix(author.key()) + "posts/1";
  const auto record = [&](BytesView write) {
    return types::sign_record(author, "/ptwop/seeds", *types::kv_type().read(write), kTimeMs);
  };
  const Bytes value = ipld::CborWriter().map(1).key("a").array(2).real(1.5).text("b").take();
  ipld::CborWriter erased;
  erased.array(4).text("erased").text(key).unsigned_integer(kTimeMs).bytes(Bytes(32, 'h'));
  seed("record", key);
  for (const Bytes& op :
       {record(types::kv_put_op(key, value, {})), record(types::kv_put_op(key, value, kTimeMs)),
        record(types::kv_put_op("title", value, {})), record(types::kv_del_op(key)), erased.out(),
        types::owned_hide_op(key, kTimeMs), types::owned_block_op(author.key(), true, kTimeMs),
        types::owned_block_op(author.key(), false, kTimeMs)}) {
    seed("record", op);
    seed("record", types::OwnedRow::of({}, *types::owned_type().read(op), op).bytes());
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 64;
  folder = argv[1];
  fuzz::Chance chance;
  const access::Identity me = std::move(*access::Identity::from_seed(Bytes(32, 'm')));
  const access::Identity other = std::move(*access::Identity::from_seed(Bytes(32, 'o')));
  record_seeds(me);
  for (const char* text :
       {"{\"a\":[1,-2,3.5,null,true,\"\\u00e9\"],\"bb\":{\"/\":{\"bytes\":\"AQID\"}}}", "[]",
        "18446744073709551615",
        "{\"/\":\"bafyreiddv2ottakcu7meysnxhorpmz6i2n345n4dfw3jwgsbmezvmlvesy\"}",
        "[[[[{\"\":{}}]]]]"}) {
    seed("dag_json", text);
    if (const auto cbor = ipld::cbor_from_json(*json::parse(text))) seed("dag_cbor", *cbor);
  }
  access::Manifest manifest;
  manifest.type = "kv";
  manifest.creator = me.key();
  manifest.salt = Bytes(16, 's');
  seed("node", access::seal_manifest(manifest, me));
  seed("cid", manifest.cid.text());
  seed("cid", manifest.cid.bytes());
  seed("cid", "QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWKPsV7");
  seed("cid", access::did_from(me.key()));
  Bytes key = *access::seal_key_file(me, "p", chance);
  seed("key_file", key);
  Bytes cost;  // one that the target tries
  append_be32(cost, 1);
  append_be32(cost, 8);
  seed("key_file", key.replace(14 + 32, 8, cost));
  seed("key_file", me.seed());

  access::Membership membership(manifest);
  list::Node node;
  node.channel = manifest.cid;
  node.list = {me.key(), {}, true};
  node.number = 1;
  node.time = uint64_t{1'700'000'000'000} << 16;
  const auto epoch = access::make_epoch(membership, chance);
  seed("membership", *epoch);
  const auto sign = [&] {
    node.signature = me.sign("node", list::encode_unsigned(node));
    const Bytes block = list::encode(node);
    node = *list::decode(block);
    seed("node", block);
    seed("dag_cbor", block);
    return block;
  };
  node.body = access::frame_ops({*epoch}, true);
  const Bytes first = sign();
  if (!membership.apply(node, {*epoch}, {}, me)) return 1;
  membership.evaluate();
  // Those that are about the target's own admin, and about its creator.
  const access::Identity admin = std::move(*access::Identity::from_seed(Bytes(32, 'a')));
  for (const access::PublicKey& id : {admin.key(), other.key(), me.key()}) {
    seed("membership", access::encode(access::GrantOp{id, access::Role::admin, {node.id}}));
    seed("membership", access::encode(access::RevokeOp{id, {}}));
    seed("membership", access::encode(access::RevokeOp{id, {{node.id, node.position()}}}));
  }
  seed("membership", *access::make_epoch(membership, chance));  // with one before it
  for (const auto role : {access::Role::read, access::Role::write, access::Role::admin}) {
    const auto grant = access::make_grant(membership, other.key(), role, chance);
    for (const Bytes& op : *grant) seed("membership", op);
  }
  const access::Ticket ticket{manifest.cid,      "name", access::Role::send,
                              1'800'000'000'000, true,   access::Secret::copy_of(Bytes(32, 't'))};
  seed("ticket", access::text_of(ticket));
  const std::string address = "/ip4/203.0.113.7/tcp/4001/p2p/A";
  seed("ticket", access::text_of(access::MachineInvitation{{{ticket, false}}, {address}}));
  seed("ticket", access::text_of(access::ReachableAt{ticket.key(), {address}}));
  seed("membership", access::encode(access::NameOp{ticket.key(), "roof"}));
  const access::InviteOp invite{ticket.key(), ticket.once, ticket.role, ticket.expires_ms};
  seed("membership", access::encode(invite));
  seed("membership", access::make_invite(membership, invite, chance));
  seed("membership", access::encode(access::GrantOp{other.key(), ticket.role, {}, ticket.key()}));
  const list::At last{node.id, node.position()};
  const auto revocation =
      access::make_revocation(membership, other.key(), {{last.list, last.position}}, chance);
  for (const Bytes& op : *revocation) seed("membership", op);

  const list::At granted = node.at();
  node.list.control = false;
  node.grant = granted;
  node.seen = {granted};
  node.prev = {};
  node.epoch = granted.position.number ? membership.current_epoch()->cid : ipld::Cid{};
  node.nonce = Bytes(access::kNonceBytes, 'n');
  const Bytes framed = access::frame_ops({types::kv_put_op("key", "\x01", std::nullopt),
                                          types::with_stamp(types::kv_del_op("key"), 9)},
                                         false);
  seed("node", framed);
  seed(
      "node",
      access::frame_ops(
          {types::kv_put_op("key", Bytes("\x79\x04\x00") + Bytes(1024, 'x'), std::nullopt)}, true));
  node.body = access::seal_body(node, framed, access::body_key(membership.current_epoch()->secret));
  const Bytes data = sign();
  list::Node sent = node;
  const auto sealing = access::make_body_key(sent, membership.current_epoch()->key, chance);
  sent.body = access::seal_body(sent, framed, sealing);
  std::swap(node, sent);
  sign();
  std::swap(node, sent);
  Bytes car = ipld::car_header({manifest.cid});
  seed("car", car);
  for (const Bytes& block : {access::seal_manifest(manifest, me), first, data})
    ipld::append_car_block(car, ipld::Cid::of(block), block);
  seed("car", car);
  node.list.incarnation.raw[0] = 1;
  node.time += 1;
  node.epoch = {};
  node.nonce.clear();
  node.body = access::frame_ops({access::again_op(data)}, false);
  sign();

  uint64_t count = 0;
  const auto say = [&](test::MessageBody body) {
    seed("message", test::signed_message(me, manifest.cid, 1, ++count, std::move(body)));
  };
  sync::Nodes nodes;
  nodes.nodes = {first, data};
  nodes.large.push_back({node.id, 7, node.cid});
  nodes.last = true;
  say(nodes);
  nodes = {};
  nodes.manifest = access::seal_manifest(manifest, me);
  say(nodes);
  sync::ClockMessage clock;
  clock.wall_ms = 1'700'000'000'000;
  clock.entries = {{granted, 0}, {node.at(), 2}};
  std::sort(clock.entries.begin(), clock.entries.end(),
            [](const auto& a, const auto& b) { return a.at.list < b.at.list; });
  say(clock);
  clock.roots = {"root"};
  for (sync::ClockEntry& entry : clock.entries) {
    entry.root_number = entry.at.position.number;
    entry.root = ipld::Cid::of(data);
  }
  say(clock);
  list::Run run{1, {4, 1}, ipld::Cid::of(first)};
  list::Root root{
      manifest.cid, granted.list, {11, 2}, {}, {data, first, list::item_of(Bytes(70'000, 'x'))}};
  root.levels = {{{5, {6, 3}, ipld::Cid::of("5")}, {7, {8, 3}, ipld::Cid::of("7")}}, {run}};
  seed("pack", list::encode(root));
  seed("pack", list::encode_pack(root.tail));
  seed("pack", list::encode_index(root.levels[0]));
  sync::Want want;
  want.to = other.key();
  want.ranges = {{node.id, 1, 9}};
  want.manifest = true;
  say(want);
  const Bytes claim = access::make_claim(ticket, other);
  say(sync::Redeem{{}, claim});
  say(sync::Redeem{Bytes(32, 'k'), claim});
  seed("ticket", claim);
  return 0;
}
