// Any bytes as control operations: of a channel's creator, of an admin and of whoever likes to be
// one, in either order.
#include "access/membership.h"
#include "fuzz.h"
#include "ports.h"

using namespace ptwop;

namespace {

list::Node control_node(const access::Manifest& manifest, const access::Identity& writer,
                        uint64_t number, const std::vector<list::Node>& seen) {
  list::Node node;
  node.channel = manifest.cid;
  node.list = {writer.key(), {}, true};
  node.id = list::list_id(node.channel, node.list);
  node.number = number;
  node.time = (seen.size() + 1) << 16;
  for (const list::Node& one : seen)
    if (one.id != node.id) node.seen.push_back(one.at());
  Bytes name(writer.key().view());
  name += static_cast<char>(number);
  node.cid = ipld::Cid::of(name);
  return node;
}

}  // namespace

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto identity = [](char seed) {
    return std::move(*access::Identity::from_seed(Bytes(32, seed)));
  };
  static const access::Identity me = identity('m'), admin = identity('a'), other = identity('o');
  fuzz::Chance chance;
  access::Manifest manifest;
  manifest.type = "kv";
  manifest.creator = me.key();
  manifest.salt = Bytes(16, 's');
  (void)access::seal_manifest(manifest, me);

  struct Said {
    list::Node node;
    std::vector<Bytes> ops;
    std::optional<list::At> grant;
  };
  std::vector<Said> all;
  std::vector<list::Node> seen;
  access::Membership membership(manifest);
  const auto say = [&](const access::Identity& who, uint64_t number, std::vector<Bytes> ops,
                       std::optional<list::At> grant) {
    all.push_back({control_node(manifest, who, number, seen), std::move(ops), grant});
    seen.push_back(all.back().node);
    const bool applied = membership.apply(all.back().node, all.back().ops, grant, me).ok();
    membership.evaluate();
    return applied;
  };
  const auto epoch = access::make_epoch(membership, chance);
  fuzz::expect(epoch && say(me, 1, {*epoch}, {}) && membership.readable(), "a channel's own epoch");
  const auto seat = access::make_grant(membership, admin.key(), access::Role::admin, chance);
  fuzz::expect(seat && say(me, 2, *seat, {}) && membership.is_admin(admin.key()), "an admin");
  const list::At granted = all.back().node.at();

  const Bytes whole(fuzz::view(data, size));
  const std::vector<Bytes> halves{Bytes(fuzz::view(data, size / 2)),
                                  Bytes(fuzz::view(data + size / 2, size - size / 2))};
  const auto before = membership.members().size();
  if (!say(admin, 1, {whole}, granted))
    fuzz::expect(membership.members().size() == before, "what is void changes nothing");
  (void)say(other, 1, {whole}, {});
  fuzz::expect(membership.rank(admin.key()) == 1, "no admin closes their own seat");
  (void)say(admin, 2, halves, granted);
  (void)say(me, 3, {whole}, {});
  (void)say(me, 4, halves, {});
  if (const auto op = access::read_control(whole)) {
    fuzz::expect(access::encode(*op) == whole, "an operation has one form");
    fuzz::reached("a control operation");
    if (membership.readable())
      (void)say(me, 5,
                {access::seal_control(*op, membership.current_epoch()->key,
                                      membership.current_epoch()->secret, chance)},
                {});
  }
  fuzz::expect(membership.members().front().id == me.key(), "the creator stays");
  fuzz::expect(membership.is_admin(me.key()), "and is the admin");
  fuzz::expect(membership.current_epoch(), "there is an epoch");

  // Backwards it comes to the same, and so it does for one who had all of it before.
  const auto same = [&](const access::Membership& m) {
    const auto members = m.members(), expected = membership.members();
    bool equal = members.size() == expected.size() &&
                 m.history().size() == membership.history().size() &&
                 m.current_epoch()->cid == membership.current_epoch()->cid &&
                 m.lacking() == membership.lacking() && m.wants_epoch() == membership.wants_epoch();
    for (size_t i = 0; equal && i < members.size(); ++i)
      equal = members[i].id == expected[i].id && members[i].role == expected[i].role &&
              m.rank(members[i].id) == membership.rank(members[i].id);
    for (const Said& said : all)
      equal = equal && m.limit(said.node.id, said.node.list, said.grant).number ==
                           membership.limit(said.node.id, said.node.list, said.grant).number;
    return equal;
  };
  access::Membership backwards(manifest), anew = membership.anew();
  for (auto said = all.rbegin(); said != all.rend(); ++said)
    (void)backwards.apply(said->node, said->ops, said->grant, me);
  for (const Said& said : all) (void)anew.apply(said.node, said.ops, said.grant, me);
  backwards.evaluate();
  anew.evaluate();
  fuzz::expect(same(backwards) && same(anew), "a function of the set");

  for (const access::Role role : {access::Role::read, access::Role::write})
    if (const auto ops = access::make_grant(membership, other.key(), role, chance))
      for (const Bytes& op : *ops) fuzz::expect(access::read_control(op).ok(), "our own operation");
  if (const auto ops = access::make_revocation(membership, admin.key(), {}, chance))
    for (const Bytes& op : *ops) fuzz::expect(access::read_control(op).ok(), "our own operation");
  return 0;
}
