#include "access/membership.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <set>

#include "access/body.h"
#include "base/limits.h"
#include "support/chance.h"
#include "support/seeds.h"

using namespace ptwop;
using access::Role;
using test::Chance;

namespace {

/// Somebody with a control list, and with what they have heard of the others'.
struct Person {
  Person(char name, const access::Manifest& manifest)
      : me(std::move(*access::Identity::from_seed(Bytes(32, name)))), knows(manifest) {}
  access::Identity me;
  access::Membership knows;
  std::vector<list::Node> mine;  ///< Of the present list.
  std::map<list::ListId, list::At> heard;
  uint8_t incarnation = 0;
};

/// A channel of several admins who write control nodes by hand.
struct World {
  explicit World(bool is_public = false, Bytes salt = Bytes(16, 's')) {
    manifest.type = "kv";
    manifest.is_public = is_public;
    manifest.salt = std::move(salt);
    manifest.created_ms = 1'000;
    const auto creator = std::move(*access::Identity::from_seed(Bytes(32, 'c')));
    manifest.creator = creator.key();
    access::seal_manifest(manifest, creator);
    for (const char name : {'c', 'a', 'b', 'w', 'r', 'x'}) people.try_emplace(name, name, manifest);
    if (!is_public) say('c', {*access::make_epoch(of('c'), chance)});
  }

  access::Membership& of(char name) { return people.at(name).knows; }
  access::PublicKey key(char name) { return people.at(name).me.key(); }

  /// A control node by `who`, who has heard of all that `hear` brought. `claims`: and says so of
  /// these.
  list::Node say(char who, const std::vector<Bytes>& ops, const list::ClockMap& claims = {},
                 std::optional<list::At> grant_named = {}) {
    Person& p = people.at(who);
    for (const auto& [list, position] : claims)
      p.heard[list] = std::max(p.heard[list], list::At{list, position});
    list::Node node;
    node.channel = manifest.cid;
    node.list = {p.me.key(), {}, true};
    node.list.incarnation.raw[0] = p.incarnation;
    node.number = p.mine.size() + 1;
    if (!p.mine.empty()) node.prev = p.mine.back().cid;
    node.time = ++now << 16;
    if (p.mine.empty() && who != 'c')
      if (const access::Grant* grant = p.knows.admin_grant(p.me.key()))
        node.grant = grant->place.at;
    if (p.mine.empty() && grant_named) node.grant = grant_named;
    for (const auto& [list, at] : p.heard)
      if (p.mine.empty() || list != p.mine[0].id) node.seen.push_back(at);
    node.body = access::frame_ops(ops, false);
    node.signature = p.me.sign("node", list::encode_unsigned(node));
    node = *list::decode(list::encode(node));
    p.mine.push_back(node);
    grants[node.id] = p.mine[0].grant;
    names[node.id] = node.list;
    all.push_back(node);
    hear(who, node);
    return node;
  }
  void hear(char who, const list::Node& node) {
    Person& p = people.at(who);
    take(p.knows, node, p.me);
    p.knows.evaluate();
    list::At& last = p.heard[node.id];
    if (last.position.number < node.number) last = node.at();
  }
  void hear_all(const std::string& whom = "cabwrx") {
    for (const char who : whom)
      for (const list::Node& node : all) hear(who, node);
  }
  void take(access::Membership& membership, const list::Node& node, const access::Identity& me) {
    (void)membership.apply(node, *access::unframe_ops(node.body), grants[node.id], me);
  }
  /// The next node of theirs opens another list.
  void renew(char who) {
    people.at(who).mine.clear();
    ++people.at(who).incarnation;
  }
  list::Node grant(char by, char whom, Role role) {
    return say(by, *access::make_grant(of(by), key(whom), role, chance));
  }
  list::Node revoke(char by, char whom, list::ClockMap last = {}) {
    return say(by, *access::make_revocation(of(by), key(whom), std::move(last), chance));
  }
  /// A data list of theirs under that grant: up to where it counts as `by` sees it.
  access::Limit limit(char by, char writer, const list::Node& granted, uint8_t incarnation = 0) {
    const list::ListName name = data(writer, incarnation);
    return of(by).limit(list::list_id(manifest.cid, name), name, granted.at());
  }
  list::ListName data(char writer, uint8_t incarnation = 0) {
    list::ListName name{key(writer), {}, false};
    name.incarnation.raw[0] = incarnation;
    return name;
  }
  list::ListId data_id(char writer, uint8_t incarnation = 0) {
    return list::list_id(manifest.cid, data(writer, incarnation));
  }

  access::Manifest manifest;
  Chance chance;
  uint64_t now = 1'000;
  std::map<char, Person> people;
  std::map<list::ListId, std::optional<list::At>> grants;
  std::map<list::ListId, list::ListName> names;  ///< Of the control lists.
  std::vector<list::Node> all;
};

constexpr uint64_t kAll = UINT64_MAX;

std::string name_of(const access::PublicKey& key) { return access::did_from(key).substr(50); }

std::string shown(const access::Membership& m) {
  std::string out;
  for (const access::Member& member : m.members())
    out += name_of(member.id) + std::string(access::role_name(member.role)) +
           std::to_string(member.since_ms) + " " + std::to_string(m.rank(member.id)) + " ";
  for (const access::MemberEvent& e : m.history())
    out += "/" + name_of(e.by) + name_of(e.id) + std::string(access::role_name(e.role)) +
           std::to_string(e.time_ms);
  if (const access::Epoch* epoch = m.current_epoch()) out += " current " + epoch->cid.text();
  for (const auto& [cid, epoch] : m.epochs())
    out += (epoch.counts ? " epoch " : " none ") + std::to_string(epoch.rank) +
           (epoch.secret.empty() ? "" : "!");
  for (const access::Epoch* epoch : m.open_heads()) out += " head " + epoch->cid.text();
  for (const access::PublicKey& key : m.lacking()) out += " lacks " + name_of(key);
  for (const access::PublicKey& key : m.readers()) out += " reads " + name_of(key);
  for (const access::Invite* invite : m.invites())
    out += " invite " + name_of(invite->op.key) + (m.used(invite->op.key) ? " used" : "");
  for (const access::KnownMembers known = m.known_members(); const auto& [key, its] : known.by_key)
    out += " " + name_of(key) + "=" + its.name;
  return out + (m.wants_epoch() ? " wants" : "") + (m.readable() ? " readable" : "");
}

/// All that an engine asks for: up to where each list counts.
std::vector<uint64_t> limits_of(World& w, const access::Membership& m) {
  std::vector<uint64_t> out;
  for (const auto& [id, name] : w.names) out.push_back(m.limit(id, name, w.grants[id]).number);
  for (const auto& [who, person] : w.people)
    for (const list::Node& node : w.all)
      out.push_back(m.limit(w.data_id(who), w.data(who), node.at()).number);
  return out;
}

/// Holds what it is given, list by list, and applies of it what counts: as an engine does.
class Replica {
 public:
  Replica(World& world, const access::Identity& me)
      : world_(world), me_(me), membership_(world.manifest) {}
  void hold(const list::Node& node) { held_[node.id].push_back(node); }
  const access::Membership& settle() {
    for (int turn = 0;; ++turn) {
      REQUIRE(turn < 1'000);
      const bool grew = apply();
      membership_.evaluate();
      if (std::ranges::any_of(applied_, [&](const auto& a) { return a.second > limit(a.first); }))
        start_anew();
      else if (!grew)
        return membership_;
    }
  }

 private:
  uint64_t limit(const list::ListId& id) {
    return membership_.limit(id, world_.names[id], world_.grants[id]).number;
  }
  bool apply() {
    bool grew = false;
    for (const auto& [id, nodes] : held_) {
      uint64_t& applied = applied_[id];
      for (; applied < std::min<uint64_t>(nodes.size(), limit(id)); grew = true)
        world_.take(membership_, nodes[applied++], me_);
      for (uint64_t i = applied; i < nodes.size(); ++i)
        membership_.remember(nodes[i], *access::unframe_ops(nodes[i].body), me_);
    }
    return grew;
  }
  void start_anew() {
    access::Membership next = membership_.anew();
    for (auto& [id, applied] : applied_) {
      applied = std::min(applied, limit(id));
      for (uint64_t i = 0; i < applied; ++i) world_.take(next, held_[id][i], me_);
    }
    membership_ = std::move(next);
  }

  World& world_;
  const access::Identity& me_;
  access::Membership membership_;
  std::map<list::ListId, std::vector<list::Node>> held_;
  std::map<list::ListId, uint64_t> applied_;
};

/// What six people do who hear of each other now and then. Hostile: whoever is no admin writes as
/// well, and they claim to have seen what is not there, at any time.
class Story {
 public:
  Story(uint64_t seed, bool hostile) : hostile_(hostile), random(seed), world(below(4) == 0) {
    for (int step = 0; step < 25; ++step) {
      hear(kNames[below(kNames.size())]);
      const auto target = kNames[below(kNames.size())];
      act(kNames[below(hostile_ ? kNames.size() : 4)], target);
    }
  }
  size_t below(size_t n) { return static_cast<size_t>(random() % n); }
  static constexpr std::string_view kNames = "cabwrx";

 private:
  // Some of it, in the order in which each list has it.
  void hear(char listener) {
    std::set<list::ListId> stopped;
    for (const list::Node& node : world.all)
      if (!stopped.contains(node.id)) {
        if (below(5) == 0)
          stopped.insert(node.id);
        else
          world.hear(listener, node);
      }
  }
  void act(char by, char whom) {
    const access::Membership& m = world.of(by);
    if (!hostile_ && (!m.is_admin(world.key(by)) || !m.readable())) return;
    Person& p = world.people.at(by);
    if (!p.mine.empty() &&
        (m.limit(p.mine[0].id, p.mine[0].list, p.mine[0].grant).number != kAll || below(10) == 0))
      world.renew(by);
    list::ClockMap claims;
    std::optional<list::At> grant;
    if (hostile_ && below(2)) {
      world.now = 1'000 + below(50);
      if (!p.mine.empty()) world.now = std::max(world.now, p.mine.back().time >> 16);
      for (const auto& [id, name] : world.names)
        if (below(2)) claims[id] = {1 + below(20), 0};
      if (!world.all.empty()) grant = world.all[below(world.all.size())].at();
    }
    const std::vector<Bytes> said = ops(by, whom);
    if (!said.empty()) world.say(by, said, claims, grant);
  }
  std::vector<Bytes> ops(char by, char whom) {
    const access::Membership& m = world.of(by);
    const access::PublicKey key = world.key(whom);
    const Role roles[] = {Role::read, Role::write, Role::send, Role::admin, Role::admin};
    const size_t what = below(13);
    list::ClockMap last;
    for (const auto& [list, at] : world.people.at(by).heard)
      if (below(2)) last[list] = {at.position.number - below(2), at.position.tag};
    if (what < 5) {
      const auto ticket = below(2) ? std::nullopt : std::optional(world.key(kNames[below(6)]));
      return *access::make_grant(m, key, roles[below(5)], world.chance, ticket);
    }
    if (what < 6) {
      access::GrantOp op{key, roles[below(5)], {}};
      for (const auto& [list, name] : world.names)
        if (name.writer == key) op.adopt.push_back(list);
      op.adopt.push_back(world.data_id(whom));
      return {access::encode(op)};
    }
    if (what < 9) {
      if (below(2)) last[world.data_id(whom)] = {below(9), 1};
      return *access::make_revocation(m, key, last, world.chance);
    }
    if (what < 10) {
      if (below(2)) return {access::make_invite(m, {key, true, roles[below(5)], 1}, world.chance)};
      return *access::make_revocation(m, key, {}, world.chance);
    }
    if (what < 11) return *access::make_shares(m, m.readers(), world.chance);
    if (what < 12 && (hostile_ || m.is_creator(world.key(by))))
      return *access::make_succession(m, key, last, world.chance);
    return {*access::make_epoch(m, world.chance)};
  }

  bool hostile_;

 public:
  std::mt19937_64 random;
  World world;
};

}  // namespace

TEST_CASE("the creator is the admin, and what they grant holds") {
  World w;
  CHECK(w.of('c').is_admin(w.key('c')));
  CHECK(w.of('c').readable());
  CHECK(w.of('c').generation() == 1);
  CHECK_FALSE(w.of('x').readable());
  const auto read = w.grant('c', 'r', Role::read);
  const auto write = w.grant('c', 'w', Role::write);
  w.hear_all();
  for (const char who : {'c', 'w', 'r'}) {
    CHECK(w.of(who).role(w.key('r')) == Role::read);
    CHECK(w.of(who).role(w.key('w')) == Role::write);
    CHECK(w.of(who).readable());
    CHECK_FALSE(w.of(who).may_write(w.key('r')));
    CHECK(w.of(who).may_write(w.key('w')));
  }
  CHECK(w.limit('c', 'w', write).number == kAll);
  CHECK(w.limit('c', 'r', read).number == 0);
  CHECK(w.limit('c', 'x', write).number == 0);
  CHECK(w.of('c').history().size() == 3);
  // Who reads is known to readers alone.
  CHECK(w.of('x').role(w.key('r')) == Role::none);
  CHECK(w.of('x').role(w.key('w')) == Role::write);
  CHECK(list::encode(read).find(w.key('r').view()) == Bytes::npos);
  CHECK(list::encode(write).find(w.key('w').view()) != Bytes::npos);
}

TEST_CASE("a channel takes as many readers as can be given a new key" *
          doctest::test_suite("slow")) {
  World w;
  std::vector<Bytes> grants;
  for (size_t i = 2; i < limits::kReadersMax; ++i) {  // with the creator and one more
    Bytes seed(32, 's');
    std::copy_n(std::to_string(i).begin(), std::to_string(i).size(), seed.begin());
    grants.push_back(access::encode(
        access::GrantOp{access::Identity::from_seed(std::move(seed))->key(), Role::read, {}, {}}));
  }
  w.say('c', grants);
  CHECK(w.of('c').room_for(w.key('r'), Role::read));
  w.grant('c', 'r', Role::read);
  CHECK(w.of('c').room_for(w.key('r'), Role::admin));
  CHECK(w.of('c').room_for(w.key('x'), Role::send));
  CHECK(w.of('c').room_for(w.key('x'), Role::read).error().code == Code::too_large);
  w.revoke('c', 'r');  // the others get a new key
  CHECK(w.of('c').room_for(w.key('x'), Role::read));
}

TEST_CASE("who may open a list") {
  World w;
  const auto write = w.grant('c', 'w', Role::write), admin = w.grant('c', 'a', Role::admin);
  const auto first = [&](char who, bool control, std::optional<list::At> grant) {
    list::Node node;
    node.list = {w.key(who), {}, control};
    node.number = 1;
    node.grant = grant;
    const auto ok = w.of('c').admits(node, admin.position());
    return ok.ok() ? Code{} : ok.error().code;
  };
  CHECK(first('c', true, {}) == Code{});
  CHECK(first('c', false, {}) == Code{});
  CHECK(first('w', false, write.at()) == Code{});
  CHECK(first('a', false, admin.at()) == Code{});
  CHECK(first('a', true, admin.at()) == Code{});
  CHECK(first('w', true, write.at()) == Code::invalid_params);  // nobody raises themselves
  CHECK(first('x', false, write.at()) == Code::invalid_params);
  CHECK(first('x', false, {}) == Code::invalid_params);
  list::At later = admin.at();
  ++later.position.number;
  CHECK(first('x', false, later) == Code::no_manifest);
}

TEST_CASE("admins grant, and what they did ends with them") {
  World w;
  const auto seat = w.grant('c', 'a', Role::admin);
  w.hear_all();
  CHECK(w.of('a').is_admin(w.key('a')));
  CHECK(w.of('a').rank(w.key('a')) == 1);
  const auto second = w.grant('a', 'b', Role::admin);
  const auto write = w.grant('a', 'w', Role::write);
  w.hear_all();
  CHECK(w.of('x').is_admin(w.key('b')));
  CHECK(w.of('x').rank(w.key('b')) == 2);
  CHECK(w.limit('c', 'w', write).number == kAll);
  CHECK_FALSE(w.of('b').may_revoke(w.key('b'), w.key('a')));
  CHECK_FALSE(w.of('a').may_revoke(w.key('a'), w.key('c')));
  CHECK(w.of('a').may_revoke(w.key('a'), w.key('b')));
  CHECK_FALSE(w.of('w').may_revoke(w.key('w'), w.key('b')));

  // Up to the grant of `b`: that of `w` is void.
  w.revoke('c', 'a', {{second.id, second.position()}});
  w.hear_all();
  for (const char who : {'c', 'a', 'b', 'x'}) {
    CHECK_FALSE(w.of(who).is_admin(w.key('a')));
    CHECK(w.of(who).is_admin(w.key('b')));
    CHECK_FALSE(w.of(who).may_write(w.key('w')));
    CHECK(w.limit(who, 'w', write).number == 0);
  }
  // `b` may grant it anew, and take the old list over.
  w.say('b', {access::encode(access::GrantOp{w.key('w'), Role::write, {w.data_id('w')}})});
  w.hear_all();
  CHECK(w.limit('x', 'w', write).number == kAll);
  CHECK(w.limit('x', 'w', write, 1).number == 0);  // another list under the old grant
  // What `a` writes now does nothing.
  w.grant('a', 'x', Role::write);
  w.hear_all();
  CHECK_FALSE(w.of('c').may_write(w.key('x')));
  CHECK(w.of('c').history().size() == 5);
}

TEST_CASE("a junior cannot revoke a senior, and of two that revoke each other the senior stays") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::admin);
  w.hear_all();
  // Alone neither: what one was granted as a senior stays, and what one wrote.
  const auto by_a = w.grant('a', 'w', Role::write);
  w.hear_all();
  for (const char whom : {'a', 'b', 'c'}) w.revoke('b', whom);
  w.hear_all();
  for (const char who : {'c', 'a', 'b', 'x'}) {
    for (const char admin : {'a', 'b', 'c'}) CHECK(w.of(who).is_admin(w.key(admin)));
    CHECK(w.limit(who, 'w', by_a).number == kAll);
    CHECK(w.of(who).limit(by_a.id, by_a.list, w.grants[by_a.id]).number == kAll);
  }
  w.revoke('a', 'b');
  w.revoke('b', 'a');
  w.revoke('b', 'c');
  w.hear_all();
  for (const char who : {'c', 'a', 'b', 'x'}) {
    CHECK(w.of(who).is_admin(w.key('a')));
    CHECK_FALSE(w.of(who).is_admin(w.key('b')));
    CHECK(w.of(who).is_admin(w.key('c')));
  }
  // An admin who was cut off does not come back by a grant of their own.
  w.say('b', {access::encode(access::GrantOp{w.key('b'), Role::admin, {}})});
  w.hear_all();
  CHECK_FALSE(w.of('x').is_admin(w.key('b')));
}

TEST_CASE("seats are ranked by the granter, then by time") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::admin);
  w.hear_all();
  w.grant('b', 'x', Role::admin);
  w.grant('a', 'w', Role::admin);
  w.grant('a', 'r', Role::admin);
  w.hear_all();
  for (const char who : {'c', 'x'}) {
    const access::Membership& m = w.of(who);
    CHECK(m.rank(w.key('c')) == 0);
    CHECK(m.rank(w.key('a')) == 1);
    CHECK(m.rank(w.key('b')) == 2);
    CHECK(m.rank(w.key('w')) == 3);
    CHECK(m.rank(w.key('r')) == 4);
    CHECK(m.rank(w.key('x')) == 5);
    CHECK(m.may_revoke(w.key('r'), w.key('x')));  // whom a junior of `a` granted
    CHECK_FALSE(m.may_revoke(w.key('x'), w.key('r')));
  }
  // A second seat is behind; the first one lost, it holds.
  w.grant('x', 'a', Role::admin);
  w.hear_all();
  CHECK(w.of('c').rank(w.key('a')) == 1);
  w.revoke('c', 'b');  // what `b` granted goes, and with it `x`
  w.hear_all();
  CHECK_FALSE(w.of('c').is_admin(w.key('x')));
  CHECK(w.of('c').rank(w.key('a')) == 1);
  CHECK(w.of('c').rank(w.key('b')) == SIZE_MAX);
  CHECK(w.of('c').role(w.key('r')) == Role::admin);
}

TEST_CASE("a control list counts for the seat that its first node names") {
  World w;
  const auto write = w.grant('c', 'w', Role::write), seat_a = w.grant('c', 'a', Role::admin),
             seat_b = w.grant('c', 'b', Role::admin);
  w.hear_all();
  const Bytes op = access::encode(access::GrantOp{w.key('x'), Role::write, {}});
  const auto says = [&](char who, std::optional<list::At> grant) {
    w.renew(who);
    w.say(who, {op}, {}, grant);
    w.hear_all();
    const bool may = w.of('c').may_write(w.key('x'));
    const list::Node& node = w.all.back();
    CHECK((w.of('c').limit(node.id, node.list, node.grant).number == kAll) == may);
    return may;
  };
  CHECK_FALSE(says('x', {}));
  CHECK_FALSE(says('x', seat_a.at()));
  CHECK_FALSE(says('w', write.at()));
  CHECK_FALSE(says('b', seat_a.at()));
  CHECK_FALSE(says('b', w.all.back().at()));
  list::At nowhere = seat_b.at();
  nowhere.position.tag ^= 1;
  CHECK_FALSE(says('b', nowhere));
  CHECK(says('b', seat_b.at()));
}

TEST_CASE("what a cut-off admin had granted to another admin goes, and what that one did") {
  World w;
  const auto seat = w.grant('c', 'a', Role::admin);
  w.hear_all();
  w.grant('a', 'b', Role::admin);
  w.hear_all();
  const auto write = w.grant('b', 'w', Role::write);
  w.hear_all();
  CHECK(w.limit('x', 'w', write).number == kAll);
  w.revoke('c', 'a');
  w.hear_all();
  CHECK_FALSE(w.of('x').is_admin(w.key('b')));
  CHECK(w.of('x').role(w.key('w')) == Role::none);
  CHECK(w.limit('x', 'w', write).number == 0);
  CHECK_FALSE(w.limit('x', 'w', write).revoked);  // there is no such grant
  // A new seat that adopts the control list brings all of it back.
  w.say('c',
        {access::encode(access::GrantOp{w.key('a'), Role::admin, {w.people.at('a').mine[0].id}})});
  w.hear_all();
  CHECK(w.of('x').is_admin(w.key('a')));
  CHECK(w.of('x').is_admin(w.key('b')));
  CHECK(w.limit('x', 'w', write).number == kAll);
  CHECK(w.limit('x', 'a', seat).number == 0);
}

TEST_CASE("admins may be many: a new one knows what who made them one knew") {
  World w(true);
  w.grant('c', 'w', Role::write);
  w.hear_all();
  w.revoke('c', 'w');
  w.grant('c', 'a', Role::admin);
  w.hear_all("a");
  w.people.at('a').heard.clear();  // no room in `seen`
  w.grant('a', 'w', Role::write);
  w.hear_all();
  CHECK(w.of('x').may_write(w.key('w')));
}

TEST_CASE("a new admin has not heard yet of all that who made them one knew") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::read);
  w.hear_all();
  const auto revoked = w.revoke('a', 'r');
  w.hear('c', revoked);
  w.grant('c', 'b', Role::admin);
  for (const list::Node& node : std::vector(w.all))
    if (node.cid != revoked.cid) w.hear('b', node);
  w.say('b', {*access::make_epoch(w.of('b'), w.chance)});
  w.hear_all();
  // Its key is one that the revoked reader has.
  CHECK((w.of('x').wants_epoch() || w.of('x').current_epoch()->cid == revoked.cid));
}

TEST_CASE("a revocation names what counts") {
  World w;
  const auto write = w.grant('c', 'w', Role::write);
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::admin);
  w.hear_all();
  const list::ListId list = w.data_id('w');
  SUBCASE("and nothing else") {
    w.revoke('a', 'w', {{list, {7, 1}}});
    w.hear_all();
    const auto limit = w.limit('x', 'w', write);
    CHECK(limit.number == 7);
    CHECK(limit.revoked);
    CHECK(w.limit('x', 'w', write, 1).number == 0);
    CHECK(w.limit('x', 'w', write, 1).revoked);
    CHECK(w.of('x').role(w.key('w')) == Role::none);
  }
  SUBCASE("of two that did not know of each other the lower") {
    w.revoke('a', 'w', {{list, {7, 1}}});
    w.revoke('b', 'w', {{list, {5, 1}}});
    w.hear_all();
    CHECK(w.limit('x', 'w', write).number == 5);
  }
  SUBCASE("one that had seen the other replaces it") {
    w.revoke('a', 'w', {{list, {5, 1}}});
    w.hear_all("b");
    w.revoke('b', 'w', {{list, {7, 1}}});
    w.hear_all();
    CHECK(w.limit('x', 'w', write).number == 7);
  }
  SUBCASE("a third that had seen both of two replaces them, one that had seen one does not") {
    w.revoke('a', 'w', {{list, {5, 1}}});
    w.revoke('b', 'w', {{list, {6, 1}}});
    w.hear_all("c");
    SUBCASE("both") {
      w.revoke('c', 'w', {{list, {9, 1}}});
      w.hear_all();
      CHECK(w.limit('x', 'w', write).number == 9);
    }
    SUBCASE("one") {
      w.revoke('b', 'w', {{list, {9, 1}}});
      w.hear_all();
      CHECK(w.limit('x', 'w', write).number == 5);
    }
  }
  SUBCASE("a grant that had seen it holds, for new lists") {
    w.revoke('a', 'w', {{list, {5, 1}}});
    w.hear_all("b");
    const auto again = w.grant('b', 'w', Role::write);
    w.hear_all();
    CHECK(w.of('x').may_write(w.key('w')));
    CHECK(w.limit('x', 'w', write).number == 5);
    CHECK(w.limit('x', 'w', again, 1).number == kAll);
    // And for the old one, if a grant says so.
    w.say('b', {access::encode(access::GrantOp{w.key('w'), Role::write, {list}})});
    w.hear_all();
    CHECK(w.limit('x', 'w', write).number == kAll);
    CHECK(w.limit('x', 'w', write, 1).number == 0);
    // Which closes as any other.
    w.revoke('a', 'w', {{list, {8, 1}}});
    w.hear_all();
    CHECK(w.limit('x', 'w', write).number == 8);
    CHECK(w.limit('x', 'w', again, 1).number == 0);
    CHECK_FALSE(w.of('x').may_write(w.key('w')));
  }
  SUBCASE("a grant of another's list takes nothing over") {
    w.revoke('a', 'w', {{list, {5, 1}}});
    w.hear_all();
    w.say('b', {access::encode(access::GrantOp{w.key('r'), Role::write, {list}})});
    w.say('b', {access::encode(access::GrantOp{w.key('w'), Role::read, {list}})});
    w.hear_all();
    CHECK(w.limit('x', 'w', write).number == 5);
  }
  SUBCASE("a grant that had not does not") {
    w.revoke('a', 'w');
    const auto again = w.grant('b', 'w', Role::read);
    w.hear_all();
    CHECK(w.of('c').role(w.key('w')) == Role::none);
    CHECK(w.limit('c', 'w', again).number == 0);
  }
}

TEST_CASE("who was revoked reads nothing new, all others everything") {
  World w;
  w.grant('c', 'r', Role::read);
  w.grant('c', 'w', Role::write);
  w.hear_all();
  const ipld::Cid first = w.of('c').current_epoch()->cid;
  const auto out = w.revoke('c', 'r');
  CHECK(list::encode(out).find(w.key('r').view()) == Bytes::npos);
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  const auto late = w.grant('c', 'x', Role::read);
  w.hear_all();
  for (const char who : {'c', 'w', 'x'}) {
    CHECK(w.of(who).readable());
    CHECK(w.of(who).generation() == 3);
    for (const auto& [cid, epoch] : w.of(who).epochs()) CHECK_FALSE(epoch.secret.empty());
  }
  CHECK_FALSE(w.of('r').readable());
  CHECK_FALSE(w.of('r').epoch(first)->secret.empty());
  CHECK(w.of('r').current_epoch()->secret.empty());
  CHECK(w.of('r').role(w.key('r')) == Role::none);  // it is told so
}

TEST_CASE("who was away for several keys reads all of them when back") {
  World w;
  w.grant('c', 'r', Role::read);
  w.hear_all();
  for (const char who : {'w', 'x', 'a'}) {
    w.grant('c', who, Role::read);
    w.revoke('c', who);
  }
  CHECK(w.of('c').generation() == 4);
  CHECK(w.of('r').generation() == 1);
  std::vector<list::Node> nodes = w.all;
  std::ranges::reverse(nodes);  // in any order
  for (const list::Node& node : nodes) w.hear('r', node);
  CHECK(w.of('r').generation() == 4);
  for (const auto& [cid, epoch] : w.of('r').epochs()) {
    CHECK(epoch.counts);
    CHECK(access::public_part(epoch.secret) == epoch.key);
  }
  CHECK(shown(w.of('r')) == shown(w.of('c')));
  // Who was revoked reads up to there and no further.
  w.hear_all();
  const auto open = [&](char who) {
    return std::ranges::count_if(w.of(who).epochs(),
                                 [](const auto& item) { return !item.second.secret.empty(); });
  };
  CHECK(open('w') == 1);
  CHECK(open('x') == 2);
  CHECK(open('a') == 3);
  CHECK(open('b') == 0);
}

TEST_CASE("a grant gives one key for each epoch that is open, and all before") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.say('a', {*access::make_epoch(w.of('a'), w.chance)});
  w.hear_all();
  // Both are read, and one is used: the senior's.
  for (const char who : {'c', 'a'}) {
    CHECK(w.of(who).open_heads().size() == 2);
    CHECK(w.of(who).current_epoch()->place.at == w.all[2].at());
    CHECK(w.of(who).current_epoch()->rank == 0);
  }
  const auto ops = *access::make_grant(w.of('a'), w.key('x'), Role::write, w.chance);
  CHECK(ops.size() == 3);
  w.say('a', ops);
  w.hear_all();
  for (const auto& [cid, epoch] : w.of('x').epochs()) CHECK_FALSE(epoch.secret.empty());
  CHECK(w.of('x').lacking().empty());
  // A sensor gets none.
  CHECK(access::make_grant(w.of('a'), w.key('r'), Role::send, w.chance)->size() == 1);
  w.grant('a', 'r', Role::send);
  w.hear_all();
  CHECK_FALSE(w.of('r').readable());
  CHECK(w.of('r').current_epoch()->key == w.of('c').current_epoch()->key);
  CHECK(std::ranges::count(w.of('c').readers(), w.key('r')) == 0);
  const uint64_t before = w.of('c').generation();
  CHECK(access::make_revocation(w.of('c'), w.key('r'), {}, w.chance)->size() == 1);
  w.revoke('c', 'r');
  w.hear_all();
  CHECK(w.of('c').generation() == before);
  CHECK_FALSE(w.of('c').wants_epoch());
}

TEST_CASE("a key serves its channel, and only if it is the one that was promised") {
  World w;
  w.grant('c', 'r', Role::read);
  w.hear_all();
  REQUIRE(w.of('r').readable());
  access::Manifest other = w.manifest;
  other.salt = Bytes(16, 't');
  access::seal_manifest(other, w.people.at('c').me);
  access::Membership m(other);
  for (const list::Node& node : w.all) w.take(m, node, w.people.at('r').me);
  m.evaluate();
  CHECK_FALSE(m.readable());
  // An epoch whose commitment is another's stays closed, also to who holds its key.
  const Bytes honest = *access::make_epoch(w.of('c'), w.chance);
  Bytes uncommitted = honest;
  uncommitted.back() = static_cast<char>(uncommitted.back() ^ 1);
  w.say('c', {uncommitted});
  w.hear_all();
  for (const char who : {'c', 'r'}) {
    CHECK(w.of(who).current_epoch()->place.at == w.all.back().at());
    CHECK_FALSE(w.of(who).readable());
  }
  // A new reader is then named under the earlier key, which it receives. The next key is good.
  w.grant('c', 'x', Role::read);
  CHECK(list::encode(w.all.back()).find(w.key('x').view()) == Bytes::npos);
  w.hear_all();
  for (const char who : {'r', 'x'}) CHECK(w.of(who).role(w.key('x')) == Role::read);
  w.revoke('c', 'x');
  w.hear_all();
  for (const char who : {'c', 'r'}) CHECK(w.of(who).readable());
  CHECK_FALSE(w.of('x').readable());
}

TEST_CASE("keys that were given stay given, whatever counts") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  const auto epoch = w.say('a', {*access::make_epoch(w.of('a'), w.chance)});
  w.hear_all("c");
  w.revoke('c', 'a');
  w.hear_all();
  CHECK_FALSE(w.of('c').epoch(epoch.cid)->counts);  // unnamed: cut at 0
  CHECK_FALSE(w.of('c').epoch(epoch.cid)->secret.empty());
  CHECK(w.of('c').current_epoch()->place.at == w.all.back().at());
  // Also where the node is no longer applied.
  access::Membership m = w.of('c').anew();
  CHECK(m.members().size() == 1);
  const auto& me = w.people.at('c').me;
  for (const list::Node& node : w.all)
    if (node.list.writer == w.key('c')) w.take(m, node, me);
  m.evaluate();
  CHECK(shown(m) == shown(w.of('c')));
  access::Membership fresh(w.manifest);
  for (const list::Node& node : w.all)
    if (node.list.writer == w.key('c')) w.take(fresh, node, me);
  fresh.evaluate();
  CHECK_FALSE(fresh.epoch(epoch.cid));
  fresh.remember(epoch, *access::unframe_ops(epoch.body), me);
  fresh.evaluate();
  CHECK(shown(fresh) == shown(w.of('c')));
  // One that holds what is none gives nothing.
  access::Membership strict(w.manifest);
  auto ops = *access::unframe_ops(w.all[0].body);
  ops.push_back(Bytes("\xa0", 1));
  strict.remember(w.all[0], ops, me);
  strict.evaluate();
  CHECK(strict.epochs().empty());
}

TEST_CASE("admins who did not know of each other: keys are mended") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::admin);
  w.grant('c', 'r', Role::read);
  w.hear_all();
  SUBCASE("a new key for who is left after a revocation that the senior one did not know") {
    w.revoke('b', 'r');
    w.say('a', {*access::make_epoch(w.of('a'), w.chance)});
    w.hear_all();
    // Two epochs: the one that the revoked does not hold is used.
    CHECK_FALSE(w.of('c').wants_epoch());
    CHECK(w.of('r').current_epoch()->secret.empty());
    w.say('a', {*access::make_epoch(w.of('a'), w.chance)});
    w.hear_all();
    CHECK(w.of('b').open_heads().size() == 1);
  }
  SUBCASE("no epoch knows of both revocations") {
    w.grant('c', 'w', Role::write);
    w.hear_all();
    w.revoke('a', 'r');
    w.revoke('b', 'w');
    w.hear_all();
    CHECK(w.of('c').wants_epoch());
    w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
    w.hear_all();
    CHECK_FALSE(w.of('c').wants_epoch());
    for (const char who : {'r', 'w'}) CHECK_FALSE(w.of(who).readable());
    for (const char who : {'a', 'b', 'c'}) CHECK(w.of(who).readable());
  }
  SUBCASE("the key for a reader who was granted meanwhile") {
    w.grant('b', 'x', Role::read);
    w.say('a', {*access::make_epoch(w.of('a'), w.chance)});
    w.hear_all();
    CHECK_FALSE(w.of('x').readable());
    REQUIRE(w.of('c').lacking() == std::vector{w.key('x')});
    w.say('c', *access::make_shares(w.of('c'), w.of('c').lacking(), w.chance));
    w.hear_all();
    CHECK(w.of('x').readable());
    CHECK(w.of('c').lacking().empty());
  }
}

TEST_CASE("a key that was handed on by who had not heard of a revocation is followed by another") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::admin);
  w.grant('c', 'r', Role::read);
  w.hear_all();
  w.hear('c', w.revoke('a', 'r'));
  const list::Node renewed = w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  CHECK_FALSE(w.of('c').wants_epoch());
  w.hear('b', renewed);
  w.say('b', *access::make_shares(w.of('b'), {w.key('r')}, w.chance));
  w.hear_all();
  REQUIRE(w.of('c').current_epoch()->cid == renewed.cid);
  CHECK(w.of('c').role(w.key('r')) == Role::none);
  CHECK_FALSE(w.of('r').epoch(renewed.cid)->secret.empty());
  CHECK(w.of('c').wants_epoch());
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.hear_all();
  CHECK_FALSE(w.of('c').wants_epoch());
  CHECK_FALSE(w.of('r').readable());
}

TEST_CASE("who was taken for revoked when a key was handed on is given it later, once") {
  World w;
  w.grant('c', 'a', Role::admin);
  for (const char reader : {'r', 'w'}) w.grant('c', reader, Role::write);
  w.hear_all();
  w.revoke('a', 'r');
  w.hear_all();
  w.say('c', *access::make_shares(w.of('c'), {w.key('w')}, w.chance));
  // What that admin did counts no more, so nobody names it.
  w.revoke('c', 'a');
  w.hear_all();
  w.people.at('c').heard.erase(w.people.at('a').mine[0].id);
  REQUIRE(w.of('c').role(w.key('r')) == Role::write);
  CHECK(w.of('c').lacking() == std::vector{w.key('r')});
  for (int mended = 0; !w.of('c').lacking().empty() || w.of('c').wants_epoch(); ++mended) {
    REQUIRE(mended < 3);
    w.say('c', w.of('c').wants_epoch()
                   ? std::vector{*access::make_epoch(w.of('c'), w.chance)}
                   : *access::make_shares(w.of('c'), w.of('c').lacking(), w.chance));
  }
  w.hear_all();
  CHECK(w.of('r').readable());
}

// An admin's fork cuts off what others had heard, and that admin writes some of it again.
TEST_CASE("a branch with gaps does not hide what was heard before it") {
  World w;
  const auto seat = w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::read);
  w.hear_all();
  std::vector<list::Node> counts = w.all;
  counts.push_back(w.revoke('a', 'r'));
  const list::Node before = counts.back();
  w.grant('a', 'x', Role::write);
  const list::Node repeated = w.grant('a', 'b', Role::write);
  w.hear_all();
  counts.push_back(w.say('c', {*access::make_epoch(w.of('c'), w.chance)}));
  w.people.at('c').heard[before.id] = before.at();
  counts.push_back(w.say('c', {*access::make_epoch(w.of('c'), w.chance)}));
  w.renew('a');
  const auto outer = w.grant('a', 'w', Role::write);
  const auto& me = w.people.at('c').me;
  access::Membership m(w.manifest);
  for (const list::Node& node : counts) w.take(m, node, me);
  const auto ops = *access::unframe_ops(repeated.body);
  REQUIRE(m.apply_again(repeated, ops, outer.at(), seat.at(), me).ok());
  m.evaluate();
  CHECK_FALSE(m.wants_epoch());
}

// A fork of the creator's list cuts a grant off; an admin makes a key; the grant is written again.
TEST_CASE("who was cut off when a key was made is given it later") {
  World w;
  const auto seat = w.grant('c', 'a', Role::admin);
  w.hear_all();
  const access::Membership before = w.of('a');
  const auto granted = w.grant('c', 'w', Role::write);
  w.hear_all();
  w.say('a', {access::encode(access::GrantOp{w.key('x'), Role::send, {}})});
  w.of('a') = before;
  w.people.at('a').heard[seat.id] = seat.at();
  w.say('a', {*access::make_epoch(before, w.chance)});
  w.renew('c');
  const auto outer = w.grant('c', 'b', Role::send);
  const auto& me = w.people.at('c').me;
  access::Membership m(w.manifest);
  for (const list::Node& node : w.all)
    if (node.cid != granted.cid) w.take(m, node, me);
  const auto ops = *access::unframe_ops(granted.body);
  REQUIRE(m.apply_again(granted, ops, outer.at(), {}, me).ok());
  m.evaluate();
  CHECK(m.lacking() == std::vector{w.key('w')});
}

TEST_CASE("who names one branch of an admin's list had not heard of a revocation on the other") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::read);
  w.hear_all();
  const access::Membership knew = w.of('a');
  const list::Node cut_off = w.revoke('a', 'r');
  w.people.at('a').mine.clear();
  w.of('a') = knew;
  w.hear('c', w.grant('a', 'x', Role::write));
  w.of('c').remember(cut_off, *access::unframe_ops(cut_off.body), w.people.at('c').me);
  w.of('c').evaluate();
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  CHECK(w.of('c').lacking().empty());
  w.hear('c', w.say('a', {access::encode(access::GrantOp{w.key('b'), Role::read, {}})}));
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  CHECK(w.of('c').lacking().empty());
}

TEST_CASE("hostile control nodes") {
  World w(true);
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  w.say('a', {access::encode(access::GrantOp{w.key('w'), Role::write, {}}), Bytes("\xa0", 1)});
  w.hear_all();
  CHECK_FALSE(w.of('c').may_write(w.key('w')));  // one that is none makes the node void
  // Twice is once.
  const auto good = w.grant('a', 'w', Role::write);
  w.hear_all();
  w.hear_all();
  CHECK(w.of('c').history().size() == 3);
  // It says that it had seen what is nowhere.
  w.people.at('a').heard[{}] = {{}, {9, 9}};
  w.revoke('a', 'w');
  w.hear_all();
  CHECK_FALSE(w.of('c').may_write(w.key('w')));
  CHECK(w.limit('x', 'w', good).revoked);
}

TEST_CASE("nobody has seen what is later, whatever they say") {
  World w(true);
  const auto write = w.grant('c', 'w', Role::write);
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::admin);
  w.hear_all();
  const list::ListId list = w.data_id('w'), creators = w.all[0].id;
  const Bytes mild = access::encode(access::RevokeOp{w.key('w'), {{list, {99, 1}}}});
  SUBCASE("a revocation that replaces those to come") {
    w.say('a', {mild}, {{creators, {1'000'000, 1}}});
    SUBCASE("and is seen") { w.hear_all(); }
    SUBCASE("or is not") {}
    w.revoke('c', 'w', {{list, {5, 1}}});
    w.hear_all();
    CHECK(w.limit('x', 'w', write).number == 5);
  }
  SUBCASE("a grant that cannot be revoked") {
    const auto again = w.grant('a', 'w', Role::write);
    w.renew('a');
    const auto claimed =
        w.say('a', *access::make_grant(w.of('a'), w.key('w'), Role::write, w.chance),
              {{creators, {1'000'000, 1}}});
    w.revoke('c', 'w');
    w.hear_all();
    CHECK_FALSE(w.of('x').may_write(w.key('w')));
    CHECK(w.limit('x', 'w', again).number == 0);
    CHECK(w.limit('x', 'w', claimed).number == 0);
  }
  SUBCASE("two that say that they had seen each other") {
    // Lists that will be: of the next incarnations.
    const auto next = [&](char who) {
      w.renew(who);
      list::ListName name{w.key(who), {}, true};
      name.incarnation.raw[0] = w.people.at(who).incarnation;
      return list::list_id(w.manifest.cid, name);
    };
    const list::ListId of_a = next('a'), of_b = next('b');
    w.say('a', {mild}, {{of_b, {1, 1}}});
    w.say('b', {access::encode(access::RevokeOp{w.key('w'), {{list, {7, 1}}}})}, {{of_a, {1, 1}}});
    w.hear_all();
    // Neither of them is lost to the other: the later counts.
    CHECK(w.limit('x', 'w', write).number == 7);
    CHECK_FALSE(w.of('x').may_write(w.key('w')));
  }
}

TEST_CASE("an epoch that says it had seen all epochs to come does not stand in their way") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  w.say('a', {*access::make_epoch(w.of('a'), w.chance)}, {{w.all[0].id, {1'000'000, 1}}});
  CHECK(w.of('c').current_epoch()->rank == 0);
  const auto mine = w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.hear_all();
  for (const char who : {'c', 'a'}) CHECK(w.of(who).current_epoch()->cid == mine.cid);
}

TEST_CASE("a member of no use as a reader keeps nobody from the keys") {
  World w;
  w.grant('c', 'r', Role::read);
  const access::PublicKey none;  // of small order
  w.say('c', {access::encode(access::GrantOp{none, Role::write, {}})});
  CHECK(w.of('c').lacking() == std::vector{none});
  w.grant('c', 'x', Role::read);
  CHECK(w.of('c').lacking().empty());
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.hear_all();
  for (const char who : {'r', 'x'}) CHECK(w.of(who).readable());
}

TEST_CASE("operations of the largest size, and of many") {
  World w(true);
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  const auto list_of = [](size_t i) {
    list::ListId id;
    id.raw[0] = static_cast<uint8_t>(i);
    id.raw[1] = static_cast<uint8_t>(i >> 8);
    return id;
  };
  access::RevokeOp revoke{w.key('w'), {}};
  access::GrantOp grant{w.key('w'), Role::write, {}};
  for (size_t i = 0; i < 4096; ++i) {
    revoke.last[list_of(i)] = {i, i};
    grant.adopt.push_back(list_of(i));
  }
  w.say('c', std::vector(2'000, access::encode(access::GrantOp{w.key('w'), Role::write, {}})));
  w.say('c', std::vector(2'000, access::encode(access::RevokeOp{w.key('w'), {}})));
  w.say('a', std::vector(2'000, access::encode(access::RevokeOp{w.key('w'), {}})));
  w.hear_all();
  w.say('a', {access::encode(revoke), access::encode(grant)});
  w.say('a', {access::encode(revoke)});
  w.hear_all();
  const size_t events = w.of('x').history().size();
  CHECK(events == 1 + 1 + 6'000 + 3);
  const list::ListName name = w.data('w');
  for (const size_t i : {1, 255, 256, 4095})
    CHECK(w.of('x').limit(list_of(i), name, {}).number == i);
  // One more is none.
  revoke.last[list_of(4096)] = {1, 1};
  w.say('a', {access::encode(revoke)});
  w.hear_all();
  CHECK(w.of('x').history().size() == events);
}

TEST_CASE("a control node that is written again counts once, where it is written") {
  World w(true);
  const auto seat = w.grant('c', 'a', Role::admin);
  w.hear_all();
  const auto node = w.grant('a', 'w', Role::write);
  const auto ops = *access::unframe_ops(node.body);
  const auto& me = w.people.at('x').me;
  access::Membership m(w.manifest);
  w.take(m, seat, me);
  const auto outer = [&](uint8_t incarnation, uint64_t number) {
    list::ListName name = node.list;
    name.incarnation.raw[0] = incarnation;
    return list::At{list::list_id(w.manifest.cid, name), {number, 5}};
  };
  // In a list that is bound to nothing.
  REQUIRE(m.apply_again(node, ops, outer(1, 1), {}, me).ok());
  m.evaluate();
  CHECK_FALSE(m.may_write(w.key('w')));
  // In one that is, twice, and as it was.
  for (const uint64_t number : {3, 2}) {
    REQUIRE(m.apply_again(node, ops, outer(2, number), seat.at(), me).ok());
    m.evaluate();
    CHECK(m.write_grant(w.key('w'))->place.at == node.at());
    CHECK(m.history().size() == 3);
  }
  w.take(m, node, me);
  m.evaluate();
  CHECK(m.history().size() == 3);
  // A revocation that names the list in which it is written keeps it; the old one at 0.
  const auto revoked = [&](list::ClockMap last) {
    access::Membership then = m;
    list::Node revoke = seat;
    revoke.number = 2;
    revoke.time += 10 << 16;
    revoke.cid = ipld::Cid::of("revoke");
    REQUIRE(
        then.apply(revoke, {access::encode(access::RevokeOp{w.key('a'), std::move(last)})}, {}, me)
            .ok());
    then.evaluate();
    CHECK_FALSE(then.is_admin(w.key('a')));
    return !then.may_write(w.key('w'));
  };
  CHECK(revoked({}));
  CHECK(revoked({{outer(2, 1).list, {1, 1}}}));
  CHECK_FALSE(revoked({{outer(2, 1).list, {2, 1}}}));
  CHECK_FALSE(revoked({{node.id, node.position()}}));
}

TEST_CASE("who had seen a node where it is written again had seen it") {
  World w(true);
  const auto seat = w.grant('c', 'a', Role::admin);
  const auto write = w.grant('c', 'w', Role::write);
  w.hear_all();
  const auto cut_off = w.revoke('a', 'w', {{w.data_id('w'), {5, 1}}});
  const auto& me = w.people.at('x').me;
  w.renew('a');
  const auto outer = w.say('a', {access::encode(access::GrantOp{w.key('r'), Role::read, {}})});
  bool had = false;
  SUBCASE("it had") {
    w.hear('c', outer);
    had = true;
  }
  SUBCASE("it had not") {}
  const auto again = w.grant('c', 'w', Role::write);
  access::Membership m(w.manifest);
  for (const list::Node& node : {seat, write, again}) w.take(m, node, me);
  REQUIRE(
      m.apply_again(cut_off, *access::unframe_ops(cut_off.body), outer.at(), seat.at(), me).ok());
  m.evaluate();
  CHECK(m.limit(w.data_id('w'), w.data('w'), write.at()).number == 5);
  CHECK(m.may_write(w.key('w')) == had);
}

// An old copy of an admin's folder revokes while the folder itself has gone on.
TEST_CASE("of a forked control list one branch has not seen the other") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::read);
  const auto write = w.grant('c', 'w', Role::write);
  w.hear_all();
  const auto& me = w.people.at('a').me;
  const std::vector<list::Node> trunk = w.all;
  const auto knew = w.of('c');
  const auto had = w.people.at('c').mine;
  // One branch: three nodes, of which one renews the key.
  std::vector<list::Node> branch;
  branch.push_back(w.grant('c', 'x', Role::write));
  branch.push_back(w.revoke('c', 'w', {{w.data_id('w'), {7, 1}}}));
  branch.push_back(w.say('c', {*access::make_epoch(w.of('c'), w.chance)}));
  // The other: a reader is revoked, and a writer with less of what was written.
  w.people.at('c').mine = had;
  w.of('c') = knew;
  const auto revoked = w.revoke('c', 'r');
  const auto less = w.revoke('c', 'w', {{w.data_id('w'), {5, 1}}});
  branch.push_back(revoked);
  branch.push_back(less);
  access::Membership m(w.manifest);
  for (const list::Node& node : trunk) w.take(m, node, me);
  w.renew('c');
  const auto outer = w.say('c', {access::encode(access::GrantOp{w.key('x'), Role::write, {}})});
  for (const list::Node& node : branch)
    REQUIRE(m.apply_again(node, *access::unframe_ops(node.body), outer.at(), {}, me).ok());
  m.evaluate();
  // No key is one that both have lost who were revoked: whoever renewed it had seen one branch.
  CHECK(m.wants_epoch());
  // Neither revocation had seen the other.
  CHECK(m.limit(w.data_id('w'), w.data('w'), write.at()).number == 5);
}

// Else they are applied, end their own seat, are taken back, and count again, without end.
TEST_CASE("the nodes of a seat have no say in whether it counts") {
  World w(true);
  const auto senior = w.grant('c', 'a', Role::admin);
  w.hear_all();
  const auto admin = access::encode(access::GrantOp{w.key('a'), Role::admin, {}});
  const auto& me = w.people.at('x').me;
  access::Membership m(w.manifest);
  w.take(m, senior, me);
  const auto write_again = [&](const list::Node& node, const list::Node& outer) {
    REQUIRE(m.apply_again(node, *access::unframe_ops(node.body), outer.at(), outer.grant, me).ok());
  };
  list::Node seat, repeated;
  SUBCASE("by the end of a branch with a gap") {
    w.take(m, w.say('a', {access::encode(access::RevokeOp{w.key('a'), {}})}), me);
    w.grant('a', 'r', Role::write);
    repeated = w.grant('a', 'w', Role::write);
    w.renew('a');
    seat = w.say('a', {admin});
    w.take(m, seat, me);
  }
  SUBCASE("by a lower node in the place of its grant") {
    seat = w.say('a', {admin});
    for (uint8_t salt = 0; !repeated.cid || seat.cid < repeated.cid; ++salt) {
      w.people.at('a').mine.clear();
      --w.now;
      repeated = w.say('a', {access::encode(access::GrantOp{w.key('w'), Role::write, {{{salt}}}})});
    }
    REQUIRE(repeated.time == seat.time);
    w.renew('a');
    write_again(seat, w.grant('a', 'r', Role::write));
  }
  w.renew('a');
  const auto outer = w.say('a', {admin}, {}, seat.at());
  m.evaluate();
  REQUIRE(m.limit(outer.id, outer.list, outer.grant).number == kAll);
  write_again(repeated, outer);
  m.evaluate();
  CHECK(m.limit(outer.id, outer.list, outer.grant).number == kAll);
  CHECK(m.half_revoked().empty());
  CHECK(m.may_write(w.key('w')) == (repeated.time != seat.time));
}

TEST_CASE("of two control nodes at one place that which stands there counts, else the lower") {
  World w(true);
  const auto first = w.grant('c', 'a', Role::write);
  w.people.at('c').mine.clear();
  --w.now;
  const auto second = w.grant('c', 'b', Role::write);
  const auto& [lower, higher] =
      first.cid < second.cid ? std::tie(first, second) : std::tie(second, first);
  w.renew('c');
  const auto outer = w.grant('c', 'r', Role::write);
  const auto& me = w.people.at('x').me;
  access::Membership m(w.manifest);
  const auto counts = [&] {
    m.evaluate();
    REQUIRE(m.members().size() == 2);
    return m.write_grant(m.members()[1].id)->place.at;
  };
  for (const list::Node& node : {higher, lower})
    REQUIRE(m.apply_again(node, *access::unframe_ops(node.body), outer.at(), {}, me).ok());
  CHECK(counts() == lower.at());
  w.take(m, higher, me);
  CHECK(counts() == higher.at());
}

TEST_CASE("the creator's place goes over to another key of theirs") {
  World w;
  const auto seat = w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::read);
  w.say('c', {access::make_invite(w.of('c'), {w.key('x'), false, Role::read, 99}, w.chance)});
  w.hear_all();
  const list::ClockMap written{{w.data_id('c'), {5, 1}}};
  const auto handed =
      w.say('c', *access::make_succession(w.of('c'), w.key('b'), written, w.chance));
  w.hear_all();
  for (const char who : {'a', 'b', 'r'}) {
    const access::Membership& m = w.of(who);
    CHECK(m.is_creator(w.key('b')));
    CHECK(m.members()[0].id == w.key('b'));
    CHECK(m.members().size() == 3);
    CHECK(m.role(w.key('c')) == Role::none);
    CHECK_FALSE(m.may_write(w.key('c')));
    CHECK(m.readable());
    CHECK_FALSE(m.wants_epoch());
    CHECK(m.lacking().empty());
    CHECK(m.invite(w.key('x')));  // a ticket of theirs is one still
  }
  CHECK_FALSE(w.of('c').readable());
  CHECK(w.of('a').limit(w.data_id('c'), w.data('c'), {}).number == 5);
  CHECK(w.of('a').limit(w.data_id('c', 1), w.data('c', 1), {}).number == 0);
  CHECK(w.limit('a', 'b', handed).number == kAll);
  SUBCASE("who can do all that the creator could") {
    CHECK_FALSE(w.of('a').may_revoke(w.key('a'), w.key('b')));
    CHECK(w.of('b').may_revoke(w.key('b'), w.key('a')));
    w.revoke('a', 'b');
    w.revoke('b', 'a');
    w.hear_all();
    CHECK(w.of('r').is_admin(w.key('b')));
    CHECK_FALSE(w.of('r').is_admin(w.key('a')));
    CHECK(w.limit('r', 'a', seat).number == 0);
  }
  SUBCASE("and hand it on in turn") {
    w.say('b', *access::make_succession(w.of('b'), w.key('w'), {}, w.chance));
    w.hear_all();
    CHECK(w.of('r').is_creator(w.key('w')));
    CHECK(w.of('r').role(w.key('b')) == Role::none);
    CHECK(w.limit('r', 'b', handed).number == 0);
    w.grant('w', 'x', Role::write);
    w.hear_all();
    CHECK(w.of('r').may_write(w.key('x')));
  }
  SUBCASE("but nobody takes it, and no old key has it again") {
    w.say('a', *access::make_succession(w.of('a'), w.key('x'), {}, w.chance));
    w.say('c', *access::make_succession(w.of('c'), w.key('x'), {}, w.chance));
    w.say('b', *access::make_succession(w.of('b'), w.key('c'), {}, w.chance));
    w.grant('a', 'c', Role::write);
    w.hear_all();
    CHECK(w.of('r').is_creator(w.key('b')));
    CHECK(w.of('r').role(w.key('c')) == Role::none);
    CHECK(w.of('r').role(w.key('x')) == Role::none);
  }
}

TEST_CASE("the history names who did what, in the order of time") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  w.grant('a', 'w', Role::write);
  w.grant('a', 'r', Role::read);
  w.revoke('a', 'w');
  w.hear_all();
  const auto is = [&](const access::MemberEvent& e, char by, char id, Role role, uint64_t at) {
    CHECK(e.by == w.key(by));
    CHECK(e.id == w.key(id));
    CHECK(e.role == role);
    CHECK(e.time_ms == at);
  };
  const auto events = w.of('r').history();
  REQUIRE(events.size() == 5);
  is(events[0], 'c', 'c', Role::admin, 1'000);
  is(events[1], 'c', 'a', Role::admin, 1'002);
  is(events[2], 'a', 'w', Role::write, 1'003);
  is(events[3], 'a', 'r', Role::read, 1'004);
  is(events[4], 'a', 'w', Role::none, 1'005);
  CHECK(w.of('x').history().size() == 4);  // not who reads
  const auto members = w.of('r').members();
  REQUIRE(members.size() == 3);
  CHECK(members[0].id == w.key('c'));
  CHECK(members[1].id == w.key('a'));
  CHECK(members[1].since_ms == 1'002);
  CHECK(members[2].role == Role::read);
}

TEST_CASE("the latest name wins, only readers see it, and it changes no role") {
  World w;
  const auto name = [&](char by, char whom, const std::string& text) {
    return w.say(by, {*access::make_name(w.of(by), {w.key(whom), text}, w.chance)});
  };
  const auto seen_by = [&](char who, char whom) {
    return w.of(who).known_members().by_key[w.key(whom)].name;
  };
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'b', Role::relay);
  w.grant('c', 'w', Role::send);
  w.hear_all();

  SUBCASE("of two concurrent names") {
    const list::Node first = name('c', 'w', "roof"), second = name('a', 'w', "a much longer name");
    CHECK(first.body.size() == second.body.size());
    w.grant('c', 'r', Role::read);
    w.hear_all();
    for (const char reader : {'c', 'a', 'r'}) CHECK(seen_by(reader, 'w') == "a much longer name");
    for (const char other : {'b', 'w', 'x'}) CHECK(seen_by(other, 'w').empty());
    CHECK(w.of('c').role(w.key('w')) == Role::send);
    w.revoke('c', 'w');
    CHECK(seen_by('c', 'w') == "a much longer name");
    name('c', 'w', "");
    CHECK(seen_by('c', 'w').empty());
  }
  SUBCASE("a ticket's name goes to the identity that keeps its role") {
    name('c', 'x', "cellar");
    CHECK(w.of('c').name_of_ticket(w.key('x')) == "cellar");
    CHECK_FALSE(w.of('c').known_members().by_key.contains(w.key('x')));
    w.say('a', *access::make_grant(w.of('a'), w.key('w'), Role::write, w.chance, w.key('x')));
    w.say('c', *access::make_grant(w.of('c'), w.key('r'), Role::read, w.chance, w.key('x')));
    w.say('c', *access::make_grant(w.of('c'), w.key('b'), Role::read, w.chance, w.key('x')));
    CHECK(seen_by('c', 'r') == "cellar");
    CHECK(seen_by('c', 'b').empty());
    name('c', 'r', "attic");
    CHECK(seen_by('c', 'r') == "attic");
  }
  SUBCASE("a name in the clear has no effect, and none is made without the key") {
    w.say('c', {access::encode(access::NameOp{w.key('w'), "roof"})});
    CHECK(seen_by('c', 'w').empty());
    CHECK_FALSE(access::make_name(w.of('b'), {w.key('w'), "roof"}, w.chance).ok());
    CHECK_FALSE(access::make_name(World(true).of('c'), {w.key('w'), "roof"}, w.chance).ok());
  }
  SUBCASE("a revocation cuts off an admin's later names") {
    name('a', 'w', "stolen");
    w.revoke('c', 'a');
    w.hear_all("c");
    CHECK(seen_by('c', 'w').empty());
  }
  SUBCASE("the creator's name passes to its next key") {
    name('c', 'c', "office");
    w.say('c', *access::make_succession(w.of('c'), w.key('x'), {}, w.chance));
    w.hear_all();
    CHECK(seen_by('a', 'x') == "office");
  }
}

TEST_CASE("a name that is not plain text is no control operation") {
  for (const std::string name : {"\x1b[2J", "a\xc2\x9b", "\xff", "did:key:z6Mk", "/ptwop/b"})
    CHECK_FALSE(access::read_control(access::encode(access::NameOp{{}, name})).ok());
  CHECK_FALSE(
      access::read_control(access::encode(access::NameOp{{}, std::string("a\0b", 3)})).ok());
  CHECK(access::read_control(access::encode(access::NameOp{{}, std::string(64, 'n')})).ok());
}

TEST_CASE("for a ticket that is good once one grant counts, and the other's reader loses the key") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  const access::InviteOp invite{w.key('x'), true, Role::write, 99};
  w.say('c', {access::make_invite(w.of('c'), invite, w.chance)});
  w.hear_all();
  CHECK(w.of('a').invite(w.key('x')));
  CHECK_FALSE(w.of('w').invite(w.key('x')));  // it is in sight of readers
  // The junior first in time, the senior first in rank; neither knows of the other.
  const auto junior =
      w.say('a', *access::make_grant(w.of('a'), w.key('w'), Role::write, w.chance, invite.key));
  const auto senior =
      w.say('c', *access::make_grant(w.of('c'), w.key('b'), Role::write, w.chance, invite.key));
  CHECK(w.of('a').role(w.key('w')) == Role::write);
  w.hear_all();
  for (const char who : {'c', 'a', 'b'}) {
    const access::Membership& m = w.of(who);
    CHECK(m.role(w.key('b')) == Role::write);
    CHECK(m.role(w.key('w')) == Role::none);
    CHECK(m.used(invite.key));
    CHECK(m.wants_epoch());
  }
  CHECK(w.limit('c', 'w', junior).number == 0);
  CHECK(w.limit('c', 'b', senior).number == kAll);
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.hear_all();
  CHECK_FALSE(w.of('c').wants_epoch());
  CHECK(w.of('b').readable());
  CHECK_FALSE(w.of('w').readable());
  // The same one twice is no harm.
  w.say('a', *access::make_grant(w.of('a'), w.key('b'), Role::read, w.chance, invite.key));
  w.hear_all();
  CHECK(w.of('c').role(w.key('b')) == Role::write);
  // A ticket ends with its revocation, and with the role of who made it.
  w.say('a', {access::make_invite(w.of('a'), {w.key('r'), false, Role::read, 99}, w.chance)});
  w.hear_all();
  CHECK(w.of('c').invites().size() == 2);
  w.say('c', *access::make_revocation(w.of('c'), w.key('x'), {}, w.chance));
  CHECK(w.of('c').invites().size() == 1);
  w.say('c',
        *access::make_revocation(
            w.of('c'), w.key('a'),
            {{w.people.at('a').mine[0].id, w.people.at('a').mine.back().position()}}, w.chance));
  CHECK(w.of('c').invites().empty());
}

TEST_CASE("a public channel has no keys") {
  World w(true);
  const auto node = w.grant('c', 'r', Role::read);
  w.hear_all();
  CHECK(w.of('x').role(w.key('r')) == Role::read);
  w.revoke('c', 'r');
  w.hear_all();
  CHECK(w.of('x').role(w.key('r')) == Role::none);
  CHECK(w.of('x').readable());
  CHECK_FALSE(w.of('x').wants_epoch());
  // Whatever an admin says who means harm.
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.grant('c', 'w', Role::write);
  w.hear_all();
  w.revoke('c', 'w');
  w.hear_all();
  CHECK(w.of('c').current_epoch() == nullptr);
  CHECK_FALSE(w.of('c').wants_epoch());
  CHECK(w.of('c').lacking().empty());
  CHECK(w.of('c').generation() == 0);
}

TEST_CASE("what is shown is a function of the set of control nodes") {
  for (const bool hostile : {false, true})
    for (uint64_t seed = 1; seed <= test::seeds(110); ++seed) {
      CAPTURE(hostile);
      CAPTURE(seed);
      Story story(seed, hostile);
      World& w = story.world;
      const auto& me = w.people.at(Story::kNames[story.below(6)]).me;
      access::Membership straight(w.manifest);
      for (const list::Node& node : w.all) w.take(straight, node, me);
      straight.evaluate();
      const std::string expected = shown(straight);
      const auto expected_limits = limits_of(w, straight);
      // Who carries the channel without a key counts the same of each list.
      const auto carrier = std::move(*access::Identity::from_seed(Bytes(32, 'z')));
      access::Membership blind(w.manifest);
      for (const list::Node& node : w.all) w.take(blind, node, carrier);
      blind.evaluate();
      REQUIRE(limits_of(w, blind) == expected_limits);
      for (int order = 0; order < 3; ++order) {
        std::vector<list::Node> nodes = w.all;
        std::shuffle(nodes.begin(), nodes.end(), story.random);
        access::Membership membership(w.manifest);
        for (const list::Node& node : nodes) {
          w.take(membership, node, me);
          if (story.below(3) == 0) membership.evaluate();
          if (story.below(9) == 0) w.take(membership, node, me);
        }
        membership.evaluate();
        REQUIRE(shown(membership) == expected);
        REQUIRE(limits_of(w, membership) == expected_limits);
      }
      // And of those that count: whoever applies no others comes to the same.
      for (int order = 0; order < 3; ++order) {
        std::vector<list::Node> nodes = w.all;
        std::shuffle(nodes.begin(), nodes.end(), story.random);
        std::stable_sort(nodes.begin(), nodes.end(),
                         [](const auto& a, const auto& b) { return a.number < b.number; });
        if (order > 0)  // list by list
          std::stable_sort(nodes.begin(), nodes.end(), [&](const auto& a, const auto& b) {
            return order == 1 ? a.id < b.id : b.id < a.id;
          });
        Replica replica(w, me);
        for (const list::Node& node : nodes) {
          replica.hold(node);
          if (story.below(3) == 0) replica.settle();
        }
        const access::Membership& membership = replica.settle();
        REQUIRE(shown(membership) == expected);
        REQUIRE(limits_of(w, membership) == expected_limits);
      }
    }
}

TEST_CASE("also of those that are written again") {
  struct Taken {
    list::Node node;
    std::optional<list::At> outer;
  };
  for (uint64_t seed = 1; seed <= test::seeds(100); ++seed) {
    CAPTURE(seed);
    Story story(seed, seed % 2);
    World& w = story.world;
    const auto& me = w.people.at(Story::kNames[story.below(6)]).me;
    // Of some lists the later part stands in a later one of theirs, once or twice.
    std::vector<Taken> all;
    std::map<list::ListId, uint64_t> cuts;
    for (const list::Node& node : w.all) {
      std::vector<list::At> later;
      for (const list::Node& other : w.all)
        if (other.list.writer == node.list.writer &&
            other.list.incarnation.raw[0] > node.list.incarnation.raw[0])
          later.push_back(other.at());
      const uint64_t cut = cuts.try_emplace(node.id, 1 + story.below(4)).first->second;
      if (later.empty() || node.number < cut) all.push_back({node, {}});
      for (size_t i = 0; !later.empty() && node.number >= cut && i <= story.below(2); ++i)
        all.push_back({node, later[story.below(later.size())]});
    }
    std::string expected;
    for (int order = 0; order < 4; ++order) {
      access::Membership membership(w.manifest);
      for (const Taken& taken : all) {
        if (!taken.outer)
          w.take(membership, taken.node, me);
        else
          (void)membership.apply_again(taken.node, *access::unframe_ops(taken.node.body),
                                       *taken.outer, w.grants[taken.outer->list], me);
        if (story.below(5) == 0) membership.evaluate();
      }
      membership.evaluate();
      std::string now = shown(membership);
      for (const uint64_t limit : limits_of(w, membership)) now += " " + std::to_string(limit);
      if (order == 0) expected = now;
      REQUIRE(now == expected);
      std::shuffle(all.begin(), all.end(), story.random);
    }
  }
}

TEST_CASE("a thousand members: what a grant and a revocation take" * doctest::test_suite("slow")) {
  World w;
  std::vector<access::PublicKey> keys;
  for (int i = 0; i < 1'000; ++i) {
    Bytes seed(32, 'm');
    seed[0] = static_cast<char>(i);
    seed[1] = static_cast<char>(i >> 8);
    keys.push_back(access::Identity::from_seed(seed)->key());
  }
  Person& c = w.people.at('c');
  for (const access::PublicKey& key : keys) {
    c.knows.evaluate();
    const auto ops = *access::make_grant(c.knows, key, Role::write, w.chance);
    list::Node node = c.mine.back();
    node.prev = node.cid;
    ++node.number;
    node.time += 1 << 16;
    node.body = access::frame_ops(ops, false);
    node.signature = c.me.sign("node", list::encode_unsigned(node));
    node = *list::decode(list::encode(node));
    CHECK(list::encode(node).size() < 2 << 10);
    c.mine.push_back(node);
    REQUIRE(c.knows.apply(node, ops, {}, c.me).ok());
  }
  c.knows.evaluate();
  CHECK(c.knows.members().size() == 1'001);
  const auto out = *access::make_revocation(c.knows, keys[7], {}, w.chance);
  size_t bytes = 0;
  for (const Bytes& op : out) bytes += op.size();
  CHECK(bytes < 200 << 10);
}

TEST_CASE("purges add up, the last tombstone window wins, and both end with their admin") {
  constexpr uint64_t kYearMs = 365 * 86'400'000ull;
  using Purges = std::map<uint64_t, access::PublicKey>;
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'w', Role::write);
  CHECK(w.of('c').tombstone_ms() == kYearMs);
  w.say('c', {access::encode(access::TombstonesOp{5})});
  w.say('c', {access::encode(access::PurgeOp{10})});
  w.hear_all();
  w.say('a', {access::encode(access::TombstonesOp{7})});
  w.say('a', {access::encode(access::PurgeOp{20})});
  w.say('w', {access::encode(access::TombstonesOp{9})});  // It is no admin.
  w.say('w', {access::encode(access::PurgeOp{30})});
  w.hear_all("x");
  CHECK(w.of('x').tombstone_ms() == 7);
  CHECK(w.of('x').purges() == Purges{{10, w.key('c')}, {20, w.key('a')}});
  CHECK_FALSE(w.of('x').kept().forgets());
  w.revoke('c', 'a');
  w.hear_all("x");
  CHECK(w.of('x').tombstone_ms() == 5);
  CHECK(w.of('x').purges() == Purges{{10, w.key('c')}});
}

TEST_CASE("the last require_upgrade of an admin applies") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'w', Role::write);
  CHECK(w.of('c').requires_upgrade());
  w.say('c', {access::encode(access::UpgradeOp{false})});
  CHECK_FALSE(w.of('c').requires_upgrade());
  w.say('c', {access::encode(access::UpgradeOp{true})});
  w.hear_all();
  w.say('w', {access::encode(access::UpgradeOp{false})});  // It is no admin.
  w.hear_all();
  CHECK(w.of('x').requires_upgrade());
  w.say('a', {access::encode(access::UpgradeOp{false})});
  w.hear_all("x");
  CHECK_FALSE(w.of('x').requires_upgrade());
  w.revoke('c', 'a');
  w.hear_all("x");
  CHECK(w.of('x').requires_upgrade());
}

TEST_CASE("only the journal that the manifest commits to applies") {
  const access::JournalOp journal{Bytes(16, 'n'), "applied"}, other{journal.nonce, "item"};
  World w(false, journal.salt());
  w.say('c', {access::encode(other)});
  CHECK(w.of('c').journal().empty());
  w.say('c', {access::encode(journal)});
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  for (const char admin : {'a', 'c'}) w.say(admin, {access::encode(other)});
  w.say('c', *access::make_succession(w.of('c'), w.key('b'), {}, w.chance));
  w.hear_all();
  w.say('b', {access::encode(other)});
  w.hear_all("x");
  CHECK(w.of('x').journal() == "applied");

  World without;
  without.say('c', {access::encode(journal)});
  CHECK(without.of('c').journal().empty());
}

// From the seeds 9010304 and 9110330 of `sim`.
TEST_CASE("a key that a reader shared in a cut-off node is renewed") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.hear_all();
  w.grant('a', 'w', Role::write);
  w.revoke('c', 'a');
  w.grant('c', 'a', Role::read);
  w.hear_all();
  REQUIRE_FALSE(w.of('c').wants_epoch());
  SUBCASE("directly") { w.say('a', *access::make_shares(w.of('a'), {w.key('x')}, w.chance)); }
  SUBCASE("as a predecessor") { w.say('a', {*access::make_epoch(w.of('a'), w.chance)}); }
  w.hear_all();
  CHECK(w.of('c').wants_epoch());
}

// From the seed 9822146 of `sim`.
TEST_CASE("a key that an admin shared beyond a fork is renewed if a member is revoked") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::write);
  w.revoke('c', 'r');
  w.hear_all();
  REQUIRE_FALSE(w.of('c').wants_epoch());
  const auto shares = *access::make_shares(w.of('a'), {w.key('r')}, w.chance);
  w.of('c').remember(w.say('a', shares), shares, w.people.at('c').me);
  w.of('c').evaluate();
  CHECK(w.of('c').wants_epoch());
}

// From the seed 9114976 of `sim`.
TEST_CASE("a list of excerpts that a compaction names is admitted although its grant is missing") {
  World w;
  list::Node first;
  first.list = {w.key('w'), list::Incarnation::from("\xe7\xce\x52\x97" + Bytes(16, 'i')), false};
  first.id = list::list_id(w.manifest.cid, first.list);
  first.grant = list::At{list::ListId::from(Bytes(16, 'g')), {1, 1}};
  REQUIRE_FALSE(w.of('c').admits(first, {}).ok());
  access::CompactOp op{.list = w.data('w'), .number = 1, .head = w.manifest.cid, .time = 1};
  op.copy = {{first.id, {1, 1}}};
  w.say('c', {access::encode(op)});
  CHECK(w.of('c').admits(first, {}).ok());
}

// From the seed 9514006 of `sim`.
TEST_CASE("a key is renewed if a concurrent epoch passes it to a revoked member") {
  World w;
  w.grant('c', 'a', Role::admin);
  w.grant('c', 'r', Role::write);
  w.hear_all();
  const list::Node revoked = w.revoke('c', 'r');
  w.of('a').remember(revoked, *access::unframe_ops(revoked.body), w.people.at('a').me);
  w.of('a').evaluate();
  w.say('a', {*access::make_epoch(w.of('a'), w.chance)});
  w.hear_all();
  REQUIRE(w.of('r').readable());
  CHECK(w.of('c').wants_epoch());
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  w.hear_all();
  CHECK_FALSE(w.of('c').wants_epoch());
  CHECK_FALSE(w.of('r').readable());
}

// From the seed 120 of `sim`.
TEST_CASE("a key is renewed after any re-appended revocation that its author had not seen") {
  World w;
  const list::Node seat = w.grant('c', 'a', Role::admin);
  w.hear_all();
  const list::Node revoked = w.say('a', {access::encode(access::RevokeOp{w.key('x'), {}})});
  w.renew('a');
  const list::Node carrier = w.say('a', {access::encode(access::PurgeOp{1})});
  REQUIRE(w.of('c')
              .apply_again(revoked, *access::unframe_ops(revoked.body), carrier.at(), seat.at(),
                           w.people.at('c').me)
              .ok());
  w.hear('c', carrier);
  CHECK(w.of('c').wants_epoch());
  w.say('c', {*access::make_epoch(w.of('c'), w.chance)});
  CHECK_FALSE(w.of('c').wants_epoch());
}

TEST_CASE("a relay gets no key, and no list is valid under its grant") {
  World w;
  const list::Node sending = w.grant('c', 'x', Role::send);
  w.grant('c', 'x', Role::relay);
  CHECK(w.of('c').role(w.key('x')) == Role::send);  // Grants add up, so a move must revoke first.
  w.revoke('c', 'x');
  const access::GrantOp adopting{w.key('x'), Role::relay, {w.data_id('x')}};
  const list::Node relaying = w.say('c', {access::encode(adopting)});
  w.hear_all();
  CHECK(w.of('x').role(w.key('x')) == Role::relay);
  CHECK_FALSE(w.of('x').readable());
  CHECK_FALSE(w.of('x').may_write(w.key('x')));
  CHECK(w.of('c').lacking().empty());
  CHECK(w.limit('c', 'x', sending).number == 0);
  CHECK(w.limit('c', 'x', relaying).number == 0);
  list::Node first;
  first.list = w.data('x');
  first.id = w.data_id('x');
  first.grant = relaying.at();
  CHECK_FALSE(w.of('c').admits(first, relaying.position()).ok());
}
