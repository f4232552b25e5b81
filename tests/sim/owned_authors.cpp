#include "owned_authors.h"

#include <algorithm>

#include "access/admin_list.h"
#include "access/again.h"

namespace ptwop::sim {
namespace {

access::Identity identity_of(char name) {
  return std::move(*access::Identity::from_seed(Bytes(32, name)));
}

}  // namespace

Authors::Authors(uint64_t seed, const ipld::Cid& channel, OwnedModel& model,
                 std::vector<list::PublicKey> daemons)
    : random_(seed),
      channel_(channel),
      address_("/ptwop/" + channel.text()),
      model_(model),
      everybody_(std::move(daemons)) {
  for (const char name : {'a', 'b', 'c'}) authors_.push_back(identity_of(name));
  hostile.push_back({identity_of('g'), false, {}});
  hostile.push_back({identity_of('h'), true, {}});
  for (const access::Identity& author : authors_)  // They write most, so they are chosen most.
    everybody_.insert(everybody_.end(), 3, author.key());
  for (const HostileMember& member : hostile) everybody_.push_back(member.identity.key());
  for (const list::PublicKey& key : everybody_) model.add_author(key);
}

std::string Authors::key_of(const list::PublicKey& author) {
  return prefix_of(author) + random_.pick<std::string>({"", "a", "a/b", "c"});
}

std::string Authors::admins_key() { return random_.pick<std::string>({"title", "a~"}); }

// The padding does not compress, so that compaction saves space.
Bytes Authors::value() {
  std::string text = "v" + std::to_string(++values_) + "        ";
  for (uint64_t words = random_.below(40); words > 0; --words)
    text += std::to_string(random_.next());
  return ipld::CborWriter().text(text).take();
}

uint64_t Authors::time_for(const std::string& key, uint64_t now_ms) {
  const uint64_t seen_ms = model_.time_ms(key), dice = random_.below(100);
  if (dice < 30 && seen_ms > 1) return seen_ms - 1 + random_.below(3);
  if (dice < 38) return random_.between(1, now_ms);
  if (dice < 46) return now_ms + kSignedLeadMsMax - 1 + random_.below(3);
  if (dice < 48) return now_ms + random_.below(1'000 * kSignedLeadMsMax);
  return std::max(now_ms, seen_ms + 1);
}

OwnedOp Authors::sign(const access::Identity& signer, std::string key, uint64_t now_ms,
                      std::string_view address) {
  OwnedOp op;
  op.word = random_.percent(80) ? "put" : "del";
  op.time_ms = time_for(key, now_ms);
  op.key = std::move(key);
  if (op.word == "put") op.value = value();
  if (op.word == "put" && random_.percent(15)) op.expires_ms = now_ms + random_.below(100'000);
  op.last = signer.sign("record", op.signed_part(address)).view();
  return op;
}

OwnedOp Authors::record(uint64_t now_ms) {
  if (!records_.empty() && random_.percent(30)) return random_.pick(records_);
  const access::Identity& author = random_.pick(authors_);
  return records_.emplace_back(sign(author, key_of(author.key()), now_ms, address_));
}

OwnedOp Authors::hostile_op(const access::Identity& member, uint64_t now_ms) {
  const access::Identity& victim = random_.pick(authors_);
  const std::string key = key_of(victim.key());
  OwnedOp op;
  switch (random_.below(18)) {
    case 0:
      op = record(now_ms);
      op.last[random_.below(op.last.size())] ^= 1;
      return op;
    case 1:  // The signature is kept, and one of the signed fields is altered.
      op = record(now_ms);
      if (random_.percent(30)) return op.key += 'x', op;
      if (random_.percent(30) || op.value.empty()) return ++op.time_ms, op;
      if (random_.percent(50)) return op.value = value(), op;
      return op.expires_ms = op.expires_ms ? 0 : now_ms, op;
    case 2:
      return sign(victim, key, now_ms, "/ptwop/" + ipld::Cid::of("another channel").text());
    case 3:
      return sign(member, key, now_ms, address_);
    case 4:
    case 5: {
      const std::string reserved = admins_key();
      return sign(random_.percent(75) ? member : victim, reserved, now_ms, address_);
    }
    case 6:
      return sign(member, random_.pick<std::string>({"~", "~x/", '~' + member.did()}), now_ms,
                  address_);
    case 7:
      return {"hide", key, time_for(key, now_ms), {}, 0, {}};
    case 8:
      op.word = random_.percent(40) ? "block" : "unblock";
      op.key = victim.key().view();
      op.time_ms = time_for(op.key, now_ms);
      return op;
    case 9:
      op = record(now_ms);
      return {"erased", op.key, op.time_ms, {}, 0, ipld::sha256(op.encode())};
    case 10:
      return sign(member, key_of(member.key()), now_ms, address_);
    default:
      return record(now_ms);
  }
}

list::Node Authors::node(const HostileMember& member, const list::Node* prev, uint64_t time,
                         const std::vector<Bytes>& ops) {
  list::Node out;
  out.channel = channel_;
  out.time = time;
  out.number = prev ? prev->number + 1 : 1;
  if (prev) {
    out.list = prev->list;
    out.prev = prev->cid;
  } else {
    out.list.writer = member.identity.key();
    out.grant = member.grant;
    auto& name = out.list.incarnation.raw;
    random_.fill(name.data(), name.size());
    if (random_.percent(member.is_admin ? 70 : 30))
      std::ranges::copy(access::kAdminList, name.begin());
  }
  out.body = access::frame_ops(ops, false);
  out.signature = member.identity.sign("node", list::encode_unsigned(out));
  return *list::decode(list::encode(out));
}

std::vector<list::Node> Authors::attack(const HostileMember& member, uint64_t now_ms) {
  std::vector<list::Node> list;
  for (uint64_t left = random_.between(1, 4); left > 0; --left) {
    const uint64_t time = (now_ms << 16) + 1 + list.size();
    std::vector<Bytes> ops;
    for (uint64_t count = random_.percent(70) ? 1 : 2; count > 0; --count)
      ops.push_back(hostile_op(member.identity, now_ms).encode());
    if (random_.percent(25))  // A carrier, whose node is the first of a list that is never sent.
      ops = {access::again_op(list::encode(node(member, nullptr, now_ms << 16, ops)))};
    list.push_back(node(member, list.empty() ? nullptr : &list.back(), time, ops));
  }
  return list;
}

}  // namespace ptwop::sim
