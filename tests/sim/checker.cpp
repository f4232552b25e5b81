#include "checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/excerpt.h"
#include "access/quotes.h"
#include "base/limits.h"
#include "base/mutant.h"
#include "engine/blocks/outbox.h"
#include "engine/blocks/pins.h"
#include "engine/lists/lists.h"
#include "engine/lists/side_list.h"
#include "sync/message.h"
#include "types/ended_conflicts.h"

namespace ptwop::sim {
namespace {

constexpr uint64_t kSeenWaitMs = 10'000;
/// How the key of an orphan's row ends.
const Bytes kNoCarrier(list::ListId::kSize + 8, '\0');

/// A replica's state as it is on its disk: no fault comes between.
class RawState : public types::StateReader {
 public:
  RawState(const Disk& disk, uint32_t channel)
      : disk_(disk), prefix_(engine::channel_prefix(channel)) {}
  Result<std::optional<Bytes>> get(types::Space space, BytesView key) const override {
    const Bytes* value = disk_.find(table(space), prefix_ + Bytes(key));
    return value ? std::optional<Bytes>(*value) : std::optional<Bytes>();
  }
  Result<void> scan(types::Space space, BytesView from, BytesView until, bool reverse,
                    const types::Visit& visit) const override {
    const auto& map = disk_.table(table(space));
    auto first = map.lower_bound(prefix_ + Bytes(from));
    auto last =
        map.lower_bound(until.empty() ? engine::after_prefix(prefix_) : prefix_ + Bytes(until));
    if (!until.empty() && until <= from) return {};
    while (first != last) {
      const auto& [key, value] = reverse ? *--last : *first++;
      if (!visit(BytesView(key).substr(prefix_.size()), value)) break;
    }
    return {};
  }

 private:
  static engine::Table table(types::Space space) {
    return space == types::Space::state ? engine::Table::state : engine::Table::index;
  }
  const Disk& disk_;
  Bytes prefix_;
};

bool only_once(const Operation& op) {
  return op.kind == Operation::Kind::put || op.kind == Operation::Kind::inc ||
         op.kind == Operation::Kind::add || op.kind == Operation::Kind::file_part;
}

/// Who is in a channel is evaluated by the function that the engine uses, but without the
/// deliberate bugs.
class Sound {
 public:
#ifdef PTWOP_MUTANTS
  Sound() : mutant_(std::exchange(active_mutant, {})) {}
  ~Sound() { active_mutant = mutant_; }
  Sound(const Sound&) = delete;
  Sound& operator=(const Sound&) = delete;

 private:
  std::string_view mutant_;
#else
  Sound() {}  // NOLINT: used for its effects elsewhere
#endif
};

bool has_former_key(const engine::ChannelRecord& record) {
  return std::ranges::count(record.kept, access::Role::none, &engine::KeptKey::role) > 0;
}

std::string short_list(const list::ListId& id) { return hex(id.view()).substr(0, 8); }

}  // namespace

Checker::Checker(std::vector<Subject> subjects, const access::Identity& enemy)
    : subjects_(std::move(subjects)), enemy_(enemy), replicas_(subjects_.size()) {}

void Checker::fail(std::string kind, std::string text) {
  if (!failure_) failure_ = Failure{std::move(kind), std::move(text)};
}

std::string Checker::name(size_t replica) const { return fmt::format("replica {}", replica); }

std::string Checker::where(const Made& made) const {
  std::string writer = "an enemy";
  for (size_t i = 0; i < subjects_.size(); ++i)
    if (subjects_[i].key == made.node.list.writer) writer = name(i);
  return fmt::format("{} {} of list {} by {}", made.node.list.control ? "control node" : "node",
                     made.node.number, short_list(made.node.id), writer);
}

std::string Checker::shown(const ipld::Cid& cid) const {
  const Made* made = find(cid);
  return made ? where(*made) : "an unknown node";
}

// --- nodes ---------------------------------------------------------------------------------------

const Made* Checker::find(const ipld::Cid& cid) const {
  const auto it = made_.find(cid);
  return it == made_.end() ? nullptr : &it->second;
}

// The last one is the enemy's.
const access::Identity& Checker::identity(size_t who) const {
  return who < subjects_.size() ? *subjects_[who].identity : enemy_;
}

void Checker::learn_channel(size_t creator, const engine::ChannelRecord& record) {
  auto read = access::read_manifest(record.manifest);
  if (!read || read->cid != record.cid || read->creator != subjects_[creator].key)
    return fail("manifest", name(creator) + " has a channel with another's manifest");
  ChannelFacts facts;
  facts.type = read->type;
  facts.is_public = read->is_public;
  facts.creator = read->creator;
  facts.opened.assign(subjects_.size() + 1, access::Membership(*read));
  facts.given = facts.opened;
  facts.manifest = std::move(*read);
  channels_.emplace(record.cid, std::move(facts));
}

Made* Checker::learn(const list::Node& node, bool hostile) {
  const auto [it, fresh] = made_.try_emplace(node.cid);
  Made& made = it->second;
  if (!fresh) return &made;
  made.node = node;
  made.order = made_.size() - 1;
  made.hostile = hostile;
  made.is_unsigned = hostile && !access::verify(node.list.writer, "node",
                                                list::encode_unsigned(node), node.signature);
  if (node.excerpt) {  // it is no branch of its list
    ++excerpts_;
    open(made, channels_.at(node.channel));
    return &made;
  }
  auto& here = at_[{node.id, node.number}];
  here.push_back(node.cid);
  if (here.size() > 1) {
    const auto [fork, first] = forks_.try_emplace(node.id, node.number);
    if (!first) fork->second = std::min(fork->second, node.number);
  }
  const auto channel = channels_.find(node.channel);
  if (channel == channels_.end()) return &made;
  ChannelFacts& facts = channel->second;
  if (node.list.control) {
    learn_control(made, facts);
    made.readable = true;
    return &made;
  }
  if (!hostile) facts.last[node.id] = node.cid;
  open(made, facts);
  return &made;
}

// A key may come after what it opens.
void Checker::open(Made& made, ChannelFacts& facts) {
  if (made.readable || made.node.list.control) return;
  const list::Node& node = made.node;
  Result<Bytes> framed = node.body;
  if (node.epoch && !facts.is_public) {
    const access::Epoch* epoch = epoch_of(facts, node.epoch);
    if (!epoch) return;
    framed = access::open_body(node, epoch->key, epoch->secret);
  }
  made.readable = true;
  if (framed && static_cast<bool>(node.epoch) != facts.is_public)
    read_operations(made, facts, *framed);
  made.node.body.clear();
}

void Checker::read_operations(Made& made, const ChannelFacts& facts, BytesView framed) {
  const auto ops = access::unframe_ops(framed);
  if (!ops || read_again(made, *ops)) return;
  made.good = !ops->empty();
  for (const Bytes& op : *ops) {
    auto operation = made.node.excerpt && op == "\x81\x61?"
                         ? Operation{.kind = Operation::Kind::left_out}
                         : read_operation(facts.type, op);
    // Only lists that are named for it have stamps.
    if (!operation ||
        (operation->stamp && !made.node.list.incarnation.view().starts_with("\x57\x1a"))) {
      made.operations.clear();  // one that is none makes the whole node void
      made.good = false;
      break;
    }
    made.operations.push_back(std::move(*operation));
  }
}

// Whoever has it.
const access::Epoch* Checker::epoch_of(ChannelFacts& facts, const ipld::Cid& cid) const {
  evaluate(facts);
  for (const access::Membership& opened : facts.opened)
    if (const access::Epoch* epoch = opened.epoch(cid); epoch && !epoch->secret.empty())
      return epoch;
  return nullptr;
}

void Checker::evaluate(ChannelFacts& facts) {
  const Sound sound;
  if (!std::exchange(facts.opened_grew, false)) return;
  for (access::Membership& opened : facts.opened) opened.evaluate();
  for (access::Membership& given : facts.given) given.evaluate();
}

const access::Membership& Checker::enemys(const ipld::Cid& channel) const {
  ChannelFacts& facts = const_cast<ChannelFacts&>(channels_.at(channel));
  evaluate(facts);
  return facts.opened.back();
}

void Checker::learn_control(Made& made, ChannelFacts& facts) {
  const Sound sound;
  const list::Node& node = made.node;
  const auto ops = access::unframe_ops(node.body);
  facts.control_lists.insert(node.id);
  if (!ops || read_again(made, *ops)) return;
  made.good = true;
  const auto first = at_.find({node.id, 1});
  const auto grant = first == at_.end() ? std::nullopt : made_.at(first->second.front()).node.grant;
  for (size_t i = 0; i < facts.opened.size(); ++i) {
    if (i == subjects_.size())
      (void)facts.opened[i].apply(node, *ops, grant, enemy_);
    else
      facts.opened[i].remember(node, *ops, identity(i));
    if (!made.hostile) facts.given[i].remember(node, *ops, identity(i));
  }
  facts.opened_grew = true;
  if (made.hostile && !access::quotable_in(node).empty()) facts.naming_controls.insert(node.cid);
  for (const Bytes& bytes : *ops) {
    auto op = access::read_control(bytes);
    made.good &= op.ok();
    if (!op) continue;
    if (const auto* plain = std::get_if<access::GrantOp>(&*op); plain && made.hostile)
      facts.named_by_enemy.insert(plain->id);
    if (const auto* plain = std::get_if<access::RevokeOp>(&*op);
        plain && facts.named_by_enemy.contains(plain->id))
      facts.naming_controls.insert(node.cid);
    if (const auto* sealed = std::get_if<access::SealedOp>(&*op)) {
      facts.sealed_under.insert(sealed->key);
      evaluate(facts);
      for (const access::Membership& opened : facts.opened)
        for (const auto& [cid, epoch] : opened.epochs())
          if (epoch.key == sealed->key && !epoch.secret.empty())
            if (auto inner = access::open_control(*sealed, epoch.secret)) op = std::move(inner);
    }
    if (const auto* reading = std::get_if<access::GrantOp>(&*op);
        reading && access::reads(reading->role))
      facts.reading.emplace(reading->id, node.cid);
    if (const auto* made_grant = std::get_if<access::GrantOp>(&*op);
        made_grant && made_grant->role >= access::Role::send)
      facts.grants.emplace(node.at(), std::pair(made_grant->id, made_grant->role));
    if (const auto* next = std::get_if<access::SucceedOp>(&*op)) {
      facts.grants.emplace(node.at(), std::pair(next->id, access::Role::admin));
      facts.reading.emplace(next->id, node.cid);
      facts.revoked.insert(node.list.writer);
    }
    if (const auto* guest = std::get_if<access::GrantOp>(&*op); guest)
      facts.let_in[guest->id].insert(made.hostile ? std::nullopt : guest->ticket);
    if (const auto* adopting = std::get_if<access::GrantOp>(&*op))
      for (const list::ListId& list : adopting->adopt) facts.adopted.emplace(list, adopting->id);
    if (const auto* share = std::get_if<access::ShareOp>(&*op)) {
      facts.shares.emplace(share->key, node.at());
      if (made.hostile) facts.hostile_shares.insert(share->key);
    }
    if (const auto* epoch = std::get_if<access::EpochOp>(&*op))
      for (const auto& [prev, sealed] : epoch->prev) facts.shares.emplace(prev, node.at());
    if (const auto* compact = std::get_if<access::CompactOp>(&*op))
      learn_stand_in(node.channel, *compact);
    if (const auto* revoke = std::get_if<access::RevokeOp>(&*op)) {
      facts.revoked.insert(revoke->id);
      facts.revocations.emplace(revoke->id, node.cid);
    }
    keys_ += std::holds_alternative<access::EpochOp>(*op);
    if (std::holds_alternative<access::EpochOp>(*op))
      (made.hostile ? facts.hostile_epochs : new_epochs_).insert(node.cid);
  }
}

// Each block is read once, however many replicas hold it and however often they start.
const list::Node* Checker::read_node(const Bytes& block) {
  const auto known = read_.find(block);
  if (known != read_.end()) return &known->second;
  auto node = list::decode(block);
  return node ? &read_.emplace(block, std::move(*node)).first->second : nullptr;
}

void Checker::on_hostile_node(const Bytes& block) {
  const list::Node* node = read_node(block);
  if (!node) return;
  Made& made = *learn(*node, true);
  made.exposed = true;
  if (trace) trace(fmt::format("an enemy writes {}:{}", where(made), content(made)));
}

std::optional<list::At> Checker::grant_of(const ipld::Cid& channel, const list::PublicKey& key,
                                          access::Role role) const {
  for (const auto& [at, grant] : channels_.at(channel).grants)
    if (grant == std::pair(key, role)) return at;
  return std::nullopt;
}

std::vector<list::At> Checker::ends(const ipld::Cid& channel) const {
  std::vector<list::At> out;
  for (auto it = at_.begin(); it != at_.end();) {
    const list::ListId list = it->first.first;
    it = at_.upper_bound({list, UINT64_MAX});
    const list::Node& node = made_.at(std::prev(it)->second.back()).node;
    if (node.channel == channel) out.push_back(node.at());
  }
  return out;
}

std::vector<ipld::Cid> Checker::heads(const ipld::Cid& channel) const {
  std::vector<ipld::Cid> out;
  for (const auto& [list, cid] : channels_.at(channel).last) out.push_back(cid);
  return out;
}

// Made anew, from the first node on.
std::map<ipld::Cid, std::string> Checker::roots(size_t replica) const {
  std::map<ipld::Cid, std::string> out;
  const Disk& disk = *subjects_[replica].disk;
  std::map<std::pair<uint32_t, list::ListId>, uint64_t> rooted;
  if (const auto stored = engine::stored_roots(disk))
    for (const engine::Rooted& r : *stored) rooted[{r.channel, r.list}] = r.position.number;
  for (const auto& [number, mirror] : replicas_[replica].mirrors)
    for (const auto& [id, record] : mirror.lists) {
      if (record.compacted.number > 0) continue;  // packs begin with the first node
      const std::vector<ipld::Cid>& chain = mirror.chains.at(id);
      const auto item = [&](uint64_t n) {
        return list::item_of(disk.table(engine::Table::nodes).at(engine::node_key(number, id, n)));
      };
      list::Packer packer(
          {},
          [&](uint64_t first, uint64_t last) -> Result<std::vector<Bytes>> {
            std::vector<Bytes> items;
            for (uint64_t n = first; n <= last; ++n) items.push_back(item(n));
            return items;
          },
          [](const ipld::Cid&, const Bytes&, const std::vector<list::Run>&) {});
      // The root of a few new nodes may be put off.
      const uint64_t last = record.countable(), had = rooted[{number, id}];
      const uint64_t end = had && had < last && had + engine::kFewNodes > last ? had : last;
      for (uint64_t n = 1; n <= end; ++n) (void)packer.add(item(n), {n, chain[n - 1].tag()});
      if (end == 0) continue;
      out[ipld::Cid::of(list::encode(list::Root{mirror.channel, id, packer.position(),
                                                packer.packed().levels, packer.tail()}))] =
          fmt::format("number {} of list {}", end, short_list(id));
    }
  return out;
}

size_t Checker::known_lists(size_t replica) const {
  size_t count = 0;
  for (const auto& [number, mirror] : replicas_[replica].mirrors) count += mirror.lists.size();
  return count;
}

size_t Checker::unmet(size_t replica) const {
  size_t count = 0;
  for (const auto& [number, mirror] : replicas_[replica].mirrors) count += mirror.unmet.size();
  return count;
}

bool Checker::forked(const list::ListId& list, uint64_t number) const {
  const auto it = forks_.find(list);
  return it != forks_.end() && it->second <= number;
}

bool Checker::reads(size_t, const Mirror& mirror) const {
  const Sound sound;
  return mirror.members && mirror.members->readable();
}

// --- who is in a channel -------------------------------------------------------------------------

// From all control nodes that are here, whatever the engine remembered: anew when fewer count than
// did.
void Checker::refresh_members(size_t replica, Mirror& mirror) {
  const Sound sound;
  if (!mirror.has_manifest) return;
  if (mirror.members && !std::exchange(mirror.control_changed, false)) return limit_lists(mirror);
  ChannelFacts& facts = channels_.at(mirror.channel);
  std::set<Fed> feed;
  for (const auto& [id, chain] : mirror.chains) {
    if (chain.empty() || !made_.at(chain[0]).node.list.control) continue;
    const auto record = mirror.lists.find(id);
    const uint64_t applied = record == mirror.lists.end() ? 0 : record->second.applied.number;
    for (uint64_t n = 1; n <= chain.size(); ++n) {
      const Made& made = made_.at(chain[n - 1]);
      if (made.again.empty())
        feed.emplace(n <= applied ? Feed::counts : Feed::keys, made.node.cid, list::At{});
      else if (made.good)
        for (const ipld::Cid& cid : made.again) {
          feed.emplace(Feed::keys, cid, list::At{});
          if (n <= applied) feed.emplace(Feed::again, cid, list::At{id, {n, 0}});
        }
    }
  }
  if (!mirror.members || feed != mirror.fed) {
    mirror.members_before = mirror.members;
    mirror.fed_before = mirror.fed;
    const bool grown = mirror.members && std::includes(feed.begin(), feed.end(), mirror.fed.begin(),
                                                       mirror.fed.end());
    if (!grown) {
      mirror.members.emplace(facts.manifest);
      mirror.fed.clear();
    }
    for (const Fed& fed : feed) {
      if (mirror.fed.contains(fed)) continue;
      const auto& [how, cid, outer] = fed;
      const list::Node& node = made_.at(cid).node;
      const auto ops = access::unframe_ops(node.body);
      const auto grant_of = [&](const list::ListId& list) {
        return made_.at(mirror.chains.at(list)[0]).node.grant;
      };
      const access::Identity& me = identity(replica);
      if (!ops) continue;
      if (how == Feed::keys) mirror.members->remember(node, *ops, me);
      if (how == Feed::counts) (void)mirror.members->apply(node, *ops, grant_of(node.id), me);
      if (how == Feed::again)
        (void)mirror.members->apply_again(node, *ops, outer, grant_of(outer.list), me);
      if (mirror.has_former_key) mirror.read_by_former_key.insert(cid);
      if (const auto former = replicas_[replica].former;
          former && mirror.read_by_former_key.contains(cid))
        mirror.members->remember(node, *ops, identity(*former));
    }
    mirror.fed = std::move(feed);
    mirror.members->evaluate();
  }
  limit_lists(mirror);
  forget_ticket(replica, mirror);
}

// Who got in asks no more, also if that ends.
void Checker::forget_ticket(size_t replica, const Mirror& mirror) {
  auto& tickets = replicas_[replica].tickets;
  const auto ticket = tickets.find(mirror.channel);
  if (ticket == tickets.end() || !mirror.members) return;
  const access::Role now = mirror.members->role(subjects_[replica].key);
  if (access::both(now, ticket->second.role) == now) tickets.erase(ticket);
}

void Checker::limit_lists(Mirror& mirror) {
  const Sound sound;
  mirror.limits.clear();
  const auto grant_of = [&](const list::ListId& id) {
    const auto chain = mirror.chains.find(id);
    return made_.at(chain == mirror.chains.end() ? *at_.at({id, 1}).begin() : chain->second[0])
        .node.grant;
  };
  for (const auto& [id, record] : mirror.lists)
    mirror.limits[id] = mirror.members->limit(id, record.name, grant_of(id));
  for (const auto& [id, list] : mirror.forgotten)
    if (!mirror.lists.contains(id))
      mirror.limits[id] = mirror.members->limit(id, list, grant_of(id));
  // What is beyond the revocation of an admin revokes what that one had granted there.
  for (auto& [id, limit] : mirror.limits) {
    std::set<list::ListId> passed;  // After a fork at a first node, grants can form a cycle.
    for (auto grant = grant_of(id); grant && limit.number == 0 && !limit.revoked;) {
      const auto by = mirror.limits.find(grant->list);
      if (by == mirror.limits.end() || !passed.insert(by->first).second) break;
      limit.revoked = by->second.revoked && grant->position.number > by->second.number;
      if (by->second.number) break;
      grant = grant_of(by->first);
    }
  }
}

// Each list counts as far as the channel's members say, no further, and what is kept says so too.
void Checker::check_limits(size_t replica, const Mirror& mirror) {
  for (const auto& [id, record] : mirror.lists) {
    const auto limit = mirror.limits.find(id);
    const uint64_t expected = limit == mirror.limits.end() ? UINT64_MAX : limit->second.number;
    if (record.limit != expected)
      return fail("members", fmt::format("{}, list {}: it counts up to {}, it has to be {}",
                                         name(replica), short_list(id), record.limit, expected));
    if (record.applied.number > record.countable())
      return fail("authority",
                  fmt::format("{} applies list {} up to {}, and {} are the most", name(replica),
                              short_list(id), record.applied.number, record.countable()));
  }
}

// It was revoked, and nobody granted it anything since, also without this replica's knowledge.
bool Checker::lost_the_key(const ipld::Cid& channel, const access::Membership& members,
                           const std::set<Fed>& fed, size_t who) const {
  const list::PublicKey& key = identity(who).key();
  const auto history = members.history();
  const auto [from, to] = channels_.at(channel).reading.equal_range(key);
  return !access::reads(members.role(key)) &&
         std::ranges::any_of(history,
                             [&](const access::MemberEvent& event) {
                               return event.id == key && event.role == access::Role::none;
                             }) &&
         std::all_of(from, to, [&](const auto& grant) {
           const auto again = fed.lower_bound(Fed{Feed::again, grant.second, {}});
           return fed.contains({Feed::counts, grant.second, {}}) ||
                  (again != fed.end() && std::get<1>(*again) == grant.second &&
                   std::get<0>(*again) == Feed::again);
         });
}

// Has it heard of all who handed this key on?
bool Checker::knows_shares(const ChannelFacts& facts, const std::set<Fed>& fed,
                           const Bytes& key) const {
  const auto [from, to] = facts.shares.equal_range(key);
  return std::all_of(from, to, [&](const auto& share) {
    const ipld::Cid& cid = find(share.second)->node.cid;
    return fed.contains({Feed::counts, cid, {}}) || fed.contains({Feed::keys, cid, {}});
  });
}

// Whether honest admins gave `who` the key of this epoch, and `fed` has all nodes that share it.
bool Checker::was_given(const ChannelFacts& facts, const std::set<Fed>& fed, const ipld::Cid& epoch,
                        size_t who) const {
  const access::Epoch* known = facts.given[who].epoch(epoch);
  return !facts.hostile_epochs.contains(epoch) && known && !known->secret.empty() &&
         knows_shares(facts, fed, known->key);
}

// What is written is under the key of the moment, which nobody has who was revoked.
void Checker::check_key(size_t replica, const Mirror& mirror, const Made& made) {
  const Sound sound;
  ChannelFacts& facts = channels_.at(mirror.channel);
  if (facts.is_public) return;
  evaluate(facts);
  std::string wrong;
  // A replica that receives several keys in one turn may write between them.
  const auto& before = mirror.members_before;
  const bool is_new = before ? !before->current_epoch() || !before->epoch(made.node.epoch)
                             : mirror.fed_before.empty();
  for (const auto& [members, fed] : {std::pair(&mirror.members, &mirror.fed),
                                     std::pair(&mirror.members_before, &mirror.fed_before)}) {
    if (!*members) continue;
    wrong.clear();
    const access::Epoch* current = (*members)->current_epoch();
    // What is written again in a turn that finds forks comes between these.
    if ((!current || current->cid != made.node.epoch) && !new_epochs_.contains(made.node.epoch) &&
        made.again.empty() && !(is_new && (*members)->epoch(made.node.epoch)))
      wrong = "another key than the current one";
    // Who only sends does not see who was granted to read again.
    const auto is_missing = [&](const list::At& at) {
      const auto list = mirror.lists.find(at.list);
      return forked(at.list, at.position.number) && list != mirror.lists.end() &&
             !list->second.cut && !holds(mirror, at);
    };
    // Another admin may know of a fork that cuts the revocation off, and have passed the key on.
    const auto may_be_cut = [&](const auto& revocation) {
      const list::Node& node = made_.at(revocation.second).node;
      const auto list = mirror.lists.find(node.id);
      return current && facts.shares.contains(current->key) && forked(node.id, node.number) &&
             list != mirror.lists.end() && !list->second.cut;
    };
    const auto may_be_member = [&](size_t who) {
      const auto [from, to] = facts.revocations.equal_range(identity(who).key());
      return std::any_of(from, to, may_be_cut);
    };
    const bool knows = (*members)->readable() && !(*members)->wants_epoch() &&
                       std::ranges::none_of(made_.at(made.node.epoch).node.seen, is_missing);
    for (size_t i = 0; wrong.empty() && i < facts.opened.size() && knows; ++i)
      if (lost_the_key(mirror.channel, **members, *fed, i) && !may_be_member(i) &&
          was_given(facts, *fed, made.node.epoch, i))
        wrong = fmt::format("a key that {} has, who was revoked",
                            i < subjects_.size() ? name(i) : "the enemy");
    if (wrong.empty()) return;  // right as it was before this turn, or as it is after
  }
  fail("key", fmt::format("{} wrote {} under {}: {}", name(replica), where(made), wrong,
                          shown(made.node.epoch)));
}

// Up to where a list is held and told of.
uint64_t Checker::ceiling(const Mirror& mirror, const list::ListId& list) const {
  const auto limit = mirror.limits.find(list);
  if (limit == mirror.limits.end() || limit->second.number == UINT64_MAX) return UINT64_MAX;
  const engine::ListRecord& record = mirror.lists.at(list);
  const bool control = record.name.control;
  if ((!control && !limit->second.revoked) || record.cut == 1) return UINT64_MAX;
  return std::max(record.compacted.number,
                  limit->second.number + (control ? engine::ListState::kControlBeyondMax : 0));
}

bool Checker::beyond_revocation(const Mirror& mirror, const list::At& at) const {
  const auto limit = mirror.limits.find(at.list);
  return limit != mirror.limits.end() && limit->second.revoked &&
         at.position.number > limit->second.number;
}

// Has this replica got the keys of this node, and of those that it writes again?
bool Checker::opens(const Mirror& mirror, const Made& made) const {
  if (made.node.list.control || !made.node.epoch || !mirror.members ||
      channels_.at(mirror.channel).is_public)
    return true;
  const access::Epoch* epoch = mirror.members->epoch(made.node.epoch);
  return epoch && !epoch->secret.empty() &&
         std::ranges::all_of(made.again,
                             [&](const ipld::Cid& cid) { return opens(mirror, made_.at(cid)); });
}

// Is an admin there who has this key, and so gives it to all who read?
bool Checker::handed_on(const ipld::Cid& channel, const ipld::Cid& key,
                        const std::vector<size_t>& connected) const {
  return std::ranges::any_of(connected, [&](size_t r) {
    const Mirror* mirror = mirror_of(r, channel);
    const access::Epoch* epoch =
        mirror && mirror->members && mirror->members->is_admin(subjects_[r].key)
            ? mirror->members->epoch(key)
            : nullptr;
    return epoch && !epoch->secret.empty();
  });
}

// Does this stand on another branch of a forked list than the one that is held?
bool Checker::on_other_branch(const Mirror& mirror, const list::At& at) const {
  const auto held = mirror.chains.find(at.list);
  const Made* made = held == mirror.chains.end() ? nullptr : find(at);
  while (made && made->node.number > held->second.size()) made = find(made->node.prev);
  return made && held->second[made->node.number - 1] != made->node.cid;
}

// The grant of this list stands on another branch of an admin's list than is held here, and who
// could write it again was revoked, or died, or is an enemy.
bool Checker::never_opened(const Mirror& mirror, const list::ListId& list) const {
  const auto first = at_.find({list, 1});
  const auto grant = first == at_.end() ? std::nullopt : made_.at(first->second.front()).node.grant;
  return grant && !mirror.lists.contains(list) && on_other_branch(mirror, *grant) &&
         !has_again(mirror, *grant) &&
         !may_write_again(mirror.channel, find(*grant)->node.list.writer);
}

// It waits for a key that no admin here has, or that an enemy gave, or handed on, to whom it liked.
bool Checker::stuck(const Mirror& mirror, const Made& made,
                    const std::vector<size_t>& connected) const {
  const ChannelFacts& facts = channels_.at(mirror.channel);
  const auto lost = [&](const Made& node) {
    const access::Epoch* key = mirror.members ? mirror.members->epoch(node.node.epoch) : nullptr;
    return node.node.epoch && (facts.hostile_epochs.contains(node.node.epoch) ||
                               (key && facts.hostile_shares.contains(key->key)) ||
                               !handed_on(mirror.channel, node.node.epoch, connected));
  };
  return !opens(mirror, made) &&
         (lost(made) || std::ranges::any_of(
                            made.again, [&](const ipld::Cid& cid) { return lost(made_.at(cid)); }));
}

bool Checker::stuck(const Mirror& mirror, const list::ListId& list,
                    const std::vector<size_t>& connected) const {
  const engine::ListRecord& record = mirror.lists.at(list);
  return record.applied.number < record.countable() &&
         stuck(mirror, made_.at(mirror.chains.at(list)[record.applied.number]), connected);
}

bool Checker::lacks_key(size_t replica, const ipld::Cid& channel,
                        const std::optional<list::PublicKey>& writer,
                        const std::vector<size_t>& connected) const {
  const Mirror& mirror = *mirror_of(replica, channel);
  return std::ranges::any_of(mirror.lists, [&](const auto& list) {
    return (!writer || list.second.name.writer == *writer) && stuck(mirror, list.first, connected);
  });
}

// --- nodes that are written again ----------------------------------------------------------------

// A control node is here that writes it again, whether or not that counts.
bool Checker::has_again(const Mirror& mirror, const list::At& at) const {
  const Made* made = find(at);
  return made && std::any_of(mirror.chains.begin(), mirror.chains.end(), [&](const auto& chain) {
           return std::any_of(chain.second.begin(), chain.second.end(), [&](const ipld::Cid& cid) {
             const Made& outer = made_.at(cid);
             return outer.node.list.control && std::find(outer.again.begin(), outer.again.end(),
                                                         made->node.cid) != outer.again.end();
           });
         });
}

// An admin's list: its first node names a grant of that role.
bool Checker::may_settle(const list::Node& outer) const {
  const ChannelFacts& facts = channels_.at(outer.channel);
  if (outer.list.control || outer.list.writer == facts.creator) return !outer.list.control;
  const auto first = at_.find({outer.id, 1});
  const auto grant = first == at_.end() ? std::nullopt : made_.at(first->second.front()).node.grant;
  if (!grant) return false;
  const auto [from, to] = facts.grants.equal_range(*grant);
  return std::any_of(from, to, [&](const auto& item) {
    return item.second == std::pair(outer.list.writer, access::Role::admin);
  });
}

// True if these are operations that write nodes again, the writer's own or (`settle`) others';
// which ones, is noted. One that may not be there makes the node void.
bool Checker::read_again(Made& made, const std::vector<Bytes>& ops) {
  std::vector<list::Node> inner;
  bool good = !ops.empty();
  std::string_view word;
  for (const Bytes& op : ops) {
    ipld::CborReader in(op);
    const bool two = in.array() == 2;
    const std::string_view is = in.text();
    if (word.empty() && (!two || !in.ok() || (is != "again" && is != "settle" && is != "!excerpt")))
      return false;
    if (word.empty()) word = is;
    const auto node = list::decode_copy(in.bytes());
    const bool excerpts = word == "!excerpt";
    const bool own = node && node->list.writer == made.node.list.writer;
    good &= two && is == word && node.ok() && node->channel == made.node.channel &&
            (node->excerpt > 0) == excerpts &&
            (excerpts ? made.node.list.incarnation.view().starts_with("\xe7\xce\x52\x97")
                      : own == (word == "again")) &&
            (own || may_settle(made.node)) && node->list.control == made.node.list.control &&
            node->id != made.node.id && node->time < made.node.time;
    if (!node) break;
    inner.push_back(*node);
  }
  // A node's signature covers the one that it follows.
  for (size_t i = 0; i < inner.size() && good; ++i)
    good = (i + 1 < inner.size() && inner[i + 1].id == inner[i].id &&
            inner[i + 1].prev == inner[i].cid) ||
           access::verify(inner[i].list.writer, "node", list::encode_unsigned(inner[i]),
                          inner[i].signature);
  made.good = good;
  if (!good) return true;
  for (const list::Node& node : inner) {
    made.readable &= learn(node, made.hostile)->readable;
    if (std::find(made.again.begin(), made.again.end(), node.cid) == made.again.end())
      made.again.push_back(node.cid);
    else
      made.twice = true;
  }
  return true;
}

const Made* Checker::find(const list::At& at) const {
  const auto here = at_.find({at.list, at.position.number});
  if (here == at_.end()) return nullptr;
  const auto it = std::find_if(here->second.begin(), here->second.end(),
                               [&](const ipld::Cid& cid) { return cid.tag() == at.position.tag; });
  return it == here->second.end() ? nullptr : &made_.at(*it);
}

const std::set<ipld::Cid>* Checker::written_again(const Mirror& mirror, const list::At& at) {
  for (auto it = mirror.again.lower_bound({at.list, at.position.number, 0});
       it != mirror.again.end() && std::get<0>(it->first) == at.list &&
       std::get<1>(it->first) == at.position.number;
       ++it)
    for (const auto& [cid, by] : it->second)
      if (cid.tag() == at.position.tag) return &by;
  return nullptr;
}

bool Checker::counts(const Mirror& mirror, const list::At& at) const {
  const Made* made = find(at);
  if (made && made->node.list.control) return what_counts(mirror, spot_of(made->node)) == made;
  const auto it = made ? mirror.counted.find(spot_of(made->node)) : mirror.counted.end();
  return it != mirror.counted.end() && it->second == made->node.cid;
}

// Why what stands there need not count: a revocation says so, also one of whoever granted the role;
// or a fork cut the grant off. That is written again when it is time, if a clock that was ahead had
// stamped it; and never while whoever wrote it is no admin any more, or not in the channel (it
// left, or went back to a copy from before).
bool Checker::excused(size_t replica, const Mirror& mirror, const list::At& at) const {
  const auto limit = mirror.limits.find(at.list);
  if (limit == mirror.limits.end() || at.position.number <= limit->second.number) return false;
  if (limit->second.revoked) return true;
  const auto& grant = made_.at(at_.at({at.list, 1}).front()).node.grant;
  const Made* made = grant ? find(*grant) : nullptr;
  if (!made) return false;
  if (excused(replica, mirror, *grant)) return true;
  const auto record = mirror.lists.find(grant->list);
  if (record != mirror.lists.end() &&
      !(record->second.cut && record->second.cut <= grant->position.number) &&
      holds(mirror, *grant))
    return false;
  if (made->node.time_ms() > subjects_[replica].wall_ms() + limits::kOwnLeadMs) return true;
  return !may_write_again(mirror.channel, made->node.list.writer) ||
         channels_.at(mirror.channel).revoked.contains(made->node.list.writer);
}

// Is an admin there who could write again what a fork cut off its control list?
bool Checker::may_write_again(const ipld::Cid& channel, const list::PublicKey& writer) const {
  for (size_t r = 0; r < subjects_.size(); ++r)
    if (subjects_[r].key == writer && !subjects_[r].disk->dead()) {
      const Mirror* its = mirror_of(r, channel);
      return its && its->members && its->members->is_admin(writer);
    }
  return false;
}

// What an honest owner wrote beyond a fork and can still be had counts again, at the owner's own
// replica to begin with.
std::string Checker::not_again(const std::vector<size_t>& connected) const {
  for (const size_t r : connected)
    for (const Acknowledged& ack : replicas_[r].acknowledged) {
      const Mirror* mirror = mirror_of(r, ack.channel);
      if (!mirror || !forked(ack.at.list, ack.at.position.number) || counts(*mirror, ack.at))
        continue;
      // What an admin settled.
      if (const Made* made = find(ack.at);
          made && !made->again.empty() &&
          ((mirror->members && !mirror->members->is_admin(subjects_[r].key)) ||
           std::ranges::all_of(made->again, [&](const ipld::Cid& cid) {
             return what_counts(*mirror, spot_of(made_.at(cid).node)) != nullptr;
           })))
        continue;
      // Who may not write any more does not write again, and what was written again under a role
      // that ended since is not looked at once more.
      const auto record = mirror->lists.find(ack.at.list);
      const bool control = record != mirror->lists.end() && record->second.name.control;
      if (channels_.at(ack.channel).revoked.contains(subjects_[r].key) || !mirror->members ||
          (control ? !mirror->members->is_admin(subjects_[r].key)
                   : !mirror->members->may_write(subjects_[r].key) || !reads(r, *mirror)))
        continue;
      // What a clock that was ahead stamped waits until it is time, and what was written under a
      // key that was lost with the folder for ever.
      if (const Made* made = find(ack.at);
          made && (made->node.time_ms() > subjects_[r].wall_ms() + limits::kOwnLeadMs ||
                   stuck(*mirror, *made, connected)))
        continue;
      // check_survivors covers the nodes whose list or copy was compacted.
      if (const Made* made = find(ack.at); made && made->was_erased) continue;
      const bool there = std::any_of(connected.begin(), connected.end(), [&](size_t other) {
        const Mirror* its = mirror_of(other, ack.channel);
        // No fork can be proven in a list that is erased.
        const bool erased = record != mirror->lists.end() && record->second.compacted.number;
        return its && holds(*its, ack.at) &&
               its->lists.at(ack.at.list).compacted.number < ack.at.position.number &&
               (!erased || (can_offer(other, *mirror) &&
                            !lacks_key(other, ack.channel, subjects_[r].key, connected)));
      });
      if (there)
        return fmt::format("{} has not written number {} of list {} again", name(r),
                           ack.at.position.number, short_list(ack.at.list));
    }
  return {};
}

// --- commits -------------------------------------------------------------------------------------

void Checker::on_commit(size_t replica, const engine::Changes& changes) {
  using engine::Change;
  using engine::Table;
  ReplicaFacts& facts = replicas_[replica];
  applied_now_.clear();
  taken_now_.clear();
  grown_now_.clear();
  before_.clear();
  new_epochs_.clear();
  for (auto& [number, mirror] : facts.mirrors) mirror.members_before.reset();
  for (const Change& change : changes)
    if (change.table == Table::meta && change.kind == Change::Kind::put && change.key[0] == 'l')
      if (const auto record = engine::decode_list(change.value))
        applied_now_[list::ListId::from(BytesView(change.key).substr(5))] = record->applied.number;
  for (const Change& change : changes) {
    if (change.table != Table::meta || change.key.size() != 5 || change.key[0] != 'c') continue;
    const uint32_t number = read_be32(BytesView(change.key).substr(1));
    if (change.kind == Change::Kind::erase) {
      facts.mirrors.erase(number);
      continue;
    }
    const auto record = engine::decode_channel(change.value);
    if (record && !record->manifest.empty() && ipld::Cid::of(record->manifest) != record->cid)
      return fail("manifest", name(replica) + " has a channel with another's manifest");
    if (record && !record->manifest.empty() && !channels_.contains(record->cid))
      learn_channel(replica, *record);
    if (!record || !channels_.contains(record->cid))
      return fail("records", name(replica) + " wrote a channel record that is none");
    auto [it, fresh] =
        facts.mirrors.try_emplace(number, record->cid, channels_.at(record->cid).type);
    it->second.has_manifest = !record->manifest.empty();
    it->second.has_former_key = has_former_key(*record);
    refresh_members(replica, it->second);
  }
  std::map<uint32_t, std::vector<Step>> steps;
  std::map<uint32_t, std::vector<list::ListId>> shortened;
  for (const Change& change : changes)
    if (change.table == Table::meta && change.kind == Change::Kind::put && change.key[0] == 'l')
      if (const auto record = engine::decode_list(change.value))
        if (const auto mirror = facts.mirrors.find(read_be32(BytesView(change.key).substr(1)));
            mirror != facts.mirrors.end()) {
          const auto id = list::ListId::from(BytesView(change.key).substr(5));
          if (take_dropped_end(replica, mirror->second, id, *record, steps[mirror->first]))
            shortened[mirror->first].push_back(id);
          take_compacted(replica, mirror->second, id, *record, steps[mirror->first]);
        }
  std::map<uint32_t, std::vector<list::At>> forgotten;
  for (const Change& change : changes)
    if (change.table == Table::meta && change.kind == Change::Kind::erase && change.key[0] == 'l')
      if (const auto mirror = facts.mirrors.find(read_be32(BytesView(change.key).substr(1)));
          mirror != facts.mirrors.end())
        forgotten[mirror->first].push_back(take_forgotten(
            replica, mirror->second, list::ListId::from(BytesView(change.key).substr(5)),
            steps[mirror->first]));
  std::vector<std::pair<const Change*, const list::Node*>> nodes;
  for (const Change& change : changes) {
    if (change.table != Table::nodes || change.kind != Change::Kind::put) continue;
    const list::Node* node = read_node(change.value);
    if (!node) return fail("nodes", name(replica) + " holds something that is no node");
    nodes.emplace_back(&change, node);
  }
  // Control lists first: they say who was allowed to open the others.
  for (const bool control : {true, false})
    for (const auto& [change, node] : nodes)
      if (const auto mirror = facts.mirrors.find(read_be32(change->key));
          node->list.control == control && mirror != facts.mirrors.end()) {
        take_node(replica, mirror->second, change->key, *node, false);
        if (failure_) return;
      }
  for (const bool control : {true, false})
    for (const Change& change : changes) {
      if (change.table != Table::meta || change.kind != Change::Kind::put || change.key[0] != 'l')
        continue;
      const uint32_t number = read_be32(BytesView(change.key).substr(1));
      const auto mirror = facts.mirrors.find(number);
      if (mirror == facts.mirrors.end()) continue;
      const auto record = engine::decode_list(change.value);
      if (!record) return fail("records", name(replica) + " wrote a list record that is none");
      if (record->name.control != control) continue;
      take_record(replica, mirror->second, list::ListId::from(BytesView(change.key).substr(5)),
                  *record, steps[number]);
      if (failure_) return;
    }
  for (const Change& change : changes)  // orphans come and go without any change of a list
    if (change.table == Table::meta && change.key[0] == 'a' && change.key.ends_with(kNoCarrier) &&
        facts.mirrors.contains(read_be32(BytesView(change.key).substr(1))))
      steps.try_emplace(read_be32(BytesView(change.key).substr(1)));
  const auto mirror_of_node = [&](const Change& change) {
    return facts.mirrors.find(read_be32(change.key));
  };
  for (const auto& [number, taken] : steps) {
    Mirror& mirror = facts.mirrors.at(number);
    std::set<Spot> spots = note_again(mirror, taken);
    const auto arrived = find_orphans(replica, number, mirror, spots);
    refresh_members(replica, mirror);
    check_limits(replica, mirror);
    for (const list::ListId& id : shortened[number])
      if (!mirror.members->compactions().contains(id))
        return fail("clock", fmt::format("{} dropped the end of list {}, which nobody compacted",
                                         name(replica), short_list(id)));
    for (const list::At& at : forgotten[number])
      if (!at.position.number || mirror.members->compaction_reaches(at))
        return fail("forgotten", fmt::format("{} begins list {} anew, though nobody took back that "
                                             "it was compacted",
                                             name(replica), short_list(at.list)));
    check_steps(replica, number, mirror, taken, spots);
    check_erasures(replica, mirror, taken, arrived);
    // What waits may have to wait for what was taken back.
    if (!forgotten[number].empty() || std::ranges::any_of(taken, &Step::undone))
      note_unapplied(replica, mirror);
  }
  for (const auto& [change, node] : nodes) {
    const auto mirror = mirror_of_node(*change);
    if (failure_ || mirror == facts.mirrors.end()) continue;
    Made& made = made_.at(node->cid);
    const bool fresh = std::exchange(made.fresh, false);
    if (fresh && !node->list.control) check_key(replica, mirror->second, made);
    // A grant may have come, or been written again, in the same turn.
    if (node->number == 1 && !admitted(mirror->second, made, channels_.at(mirror->second.channel)))
      return fail("authority",
                  fmt::format("{} holds {}, which nobody allowed", name(replica), where(made)));
    // Of a list that is about to go what had been written again there is so once more.
    const auto& members = mirror->second.members;
    const bool moves = members && (members->kept().forgets() || !members->purges().empty());
    for (const ipld::Cid& cid : made.again)
      if (fresh && !moves && times_repeated(replica, mirror->second, cid) > 1)
        return fail("once", fmt::format("{} wrote {} again a second time: {}", name(replica),
                                        shown(cid), where(made)));
  }
}

// By how many nodes of the replica's own that count it wrote this one of its own again. (An admin
// may settle others' as often as asked.)
size_t Checker::times_repeated(size_t replica, const Mirror& mirror, const ipld::Cid& cid) const {
  const list::PublicKey& me = subjects_[replica].key;
  size_t times = 0;
  for (const auto& [id, record] : mirror.lists)
    for (size_t n = record.compacted.number; record.name.writer == me && n < record.applied.number;
         ++n) {
      const auto& again = made_.at(mirror.chains.at(id)[n]).again;
      times += std::find(again.begin(), again.end(), cid) != again.end();
    }
  return made_.at(cid).node.list.writer == me ? times : 0;
}

// A node came to be held.
void Checker::take_node(size_t replica, Mirror& mirror, BytesView key, const list::Node& came,
                        bool reopened) {
  const list::Node* node = &came;
  const list::ListId id = list::ListId::from(key.substr(4));
  const uint64_t number = read_be64(key.substr(20));
  if (node->id != id || node->number != number || node->channel != mirror.channel)
    return fail("nodes", name(replica) + " put a node into the wrong place");
  Made* made = nullptr;
  if (const auto it = made_.find(node->cid); it != made_.end()) made = &it->second;
  if (!made) {
    if (node->list.writer != subjects_[replica].key)
      return fail("forgery", fmt::format("{} holds a node that nobody made: number {} of list {}",
                                         name(replica), number, short_list(id)));
    if (!access::verify(node->list.writer, "node", list::encode_unsigned(*node), node->signature))
      return fail("forgery", name(replica) + " wrote a node without a good signature");
    for (const ipld::Cid& other : at_[{id, number}])
      if (made_.at(other).exposed && !replicas_[replica].copied)
        return fail("own fork", fmt::format("{} made a second node {} of its list {}",
                                            name(replica), number, short_list(id)));
    made = learn(*node, false);
    made->fresh = !reopened;
    if (trace) trace(fmt::format("{} writes {}:{}", replica, where(*made), content(*made)));
    if (!reopened) check_own(replica, mirror, *made);
    if (node->list.control) check_horizon(replica, *made);
    if (node->time_ms() == 0) check_log_tombstones(replica, *made);
    check_file_node(replica, *made);
    for (const Operation& op : made->operations)
      if (replicas_[replica].refused.contains(op.encoded))
        return fail("refused", fmt::format("{} answered a write with an error and then made it: {}",
                                           name(replica), where(*made)));
  }
  made->holders |= uint64_t{1} << replica;
  mirror.control_changed |= node->list.control;
  time_max_ms_ = std::max(time_max_ms_, made->node.time_ms());
  auto& chain = mirror.chains[id];
  if (number == 0 || number > chain.size() + 1)
    return fail("chain",
                fmt::format("{} holds {} and not the one before", name(replica), where(*made)));
  if (number <= chain.size()) {
    if (chain[number - 1] != made->node.cid)
      fail("chain",
           fmt::format("{} put another node in the place of {}", name(replica), where(*made)));
    return;
  }
  if (number > 1) {
    const Made& before = made_.at(chain.back());
    if (made->node.prev != chain.back())
      return fail("chain", fmt::format("{} holds {}, which follows another node", name(replica),
                                       where(*made)));
    if (made->node.time <= before.node.time)
      return fail("time", fmt::format("{} holds {}, which is not later than the one before",
                                      name(replica), where(*made)));
  }
  // Its own grants and keys have to be later than the revocations that they are about.
  const bool own_control = made->node.list.control && node->list.writer == subjects_[replica].key;
  if (!reopened && !own_control && made->node.time_ms() > subjects_[replica].wall_ms() + kFutureMs)
    return fail("time", fmt::format("{} holds {}, whose time is more than five minutes ahead",
                                    name(replica), where(*made)));
  chain.push_back(made->node.cid);
  grown_now_.insert(id);
  if (made->node.list.control) return;
  mirror.ever_stored.insert(made->node.cid);
  note_unmet(replica, mirror, *made);
}

// Nothing is left of that list, and the node before did not name it.
bool Checker::may_leave_out(const Mirror& mirror, const list::Node& node,
                            const list::ListId& id) const {
  const auto is_of_it = [&](const auto& spot) {
    return made_.at(spot.second.begin()->first).node.id == id;
  };
  if (!mirror.lists.at(id).is_gone() || std::ranges::any_of(mirror.again, is_of_it)) return false;
  // Siblings go by the last write of each list, and a side list has none.
  if (engine::is_side_list(node.list, node.time)) return true;
  return !node.prev || !std::ranges::count(made_.at(node.prev).node.seen, id, &list::At::list);
}

// What a replica writes has seen all that it shows, and is not where it has heard that its own past
// is.
void Checker::check_own(size_t replica, const Mirror& mirror, const Made& made) {
  if (const auto told = replicas_[replica].told.find(made.node.id);
      told != replicas_[replica].told.end() && told->second >= made.node.number)
    return fail("own fork", fmt::format("{} wrote {} although it had heard that there is one",
                                        name(replica), where(made)));
  if (made.readable && !made.good)
    return fail("void", fmt::format("{} wrote {}, which is void", name(replica), where(made)));
  if (made.twice)
    return fail("once", fmt::format("{} wrote a node again twice: {}", name(replica), where(made)));
  check_replaces(replica, mirror, made);
  // What is written again is written as soon as the cut is found, which takes things back.
  if (mirror.lists.size() > limits::kSeenMax || !made.again.empty()) return;
  for (const auto& [id, record] : mirror.lists) {
    // What is taken back in the same turn it may have seen no more.
    const auto now = applied_now_.find(id);
    const uint64_t shown = now == applied_now_.end() ? record.applied.number
                                                     : std::min(record.applied.number, now->second);
    if (id == made.node.id || shown == 0 || taken_now_.contains(id)) continue;
    if (made.node.list.control && !record.name.control) continue;  // only control nodes matter
    const auto& seen = made.node.seen;
    const auto at = std::ranges::find(seen, id, &list::At::list);
    if (at == seen.end() && may_leave_out(mirror, made.node, id)) continue;
    if (at == seen.end() || at->position.number < shown)
      return fail("seen", fmt::format("{} wrote {} as if it had not seen list {}", name(replica),
                                      where(made), short_list(id)));
  }
}

// What is written replaces what the replica shows.
void Checker::check_replaces(size_t replica, const Mirror& mirror, const Made& made) {
  for (const auto& [id, record] :
       mirror.lists)  // what is taken back in the same turn is shown no more
    if (const auto now = applied_now_.find(id);
        now != applied_now_.end() && now->second < record.applied.number)
      return;
  const list::Node& node = made.node;
  for (uint32_t i = 0; i < made.operations.size(); ++i)
    if (const std::string stays =
            mirror.model.not_replaced(made.operations[i], {node.time, node.id, node.number, i});
        !stays.empty())
      return fail("replaced",
                  fmt::format("{} wrote {}, which does not replace what it shows at "
                              "'{}', written at {}",
                              name(replica), where(made), made.operations[i].key, stays));
}

bool Checker::admitted(const Mirror& mirror, const Made& first, const ChannelFacts& facts) const {
  const list::Node& node = first.node;
  if (node.list.writer == facts.creator) return true;
  if (facts.adopted.contains({node.id, node.list.writer})) return true;
  if (!node.grant) return false;
  const auto relies_on_it = [&](const auto& one) {
    return std::ranges::count(one.second.op.copy, node.id, &list::At::list) > 0;
  };
  if (access::may_carry_excerpts(node.list) && mirror.members &&
      std::ranges::any_of(mirror.members->compactions(), relies_on_it))
    return true;
  const auto [from, to] = facts.grants.equal_range(*node.grant);
  const bool granted = std::any_of(from, to, [&](const auto& grant) {
    const auto& [id, role] = grant.second;
    return id == node.list.writer &&
           (node.list.control ? role == access::Role::admin : role >= access::Role::send);
  });
  if (!granted || holds(mirror, *node.grant) || has_again(mirror, *node.grant)) return granted;
  const auto quotes_grant = [&](const ipld::Cid& cid) {
    const list::Node& held = made_.at(cid).node;
    return held.list.control &&
           std::ranges::count(access::quotable_in(held), *node.grant, &list::Node::at) > 0;
  };
  return node.list.control && std::ranges::any_of(mirror.chains, [&](const auto& chain) {
           return std::ranges::any_of(chain.second, quotes_grant);
         });
}

void Checker::note_unmet(size_t replica, Mirror& mirror, const Made& made) {
  for (const list::At& at : made.node.seen) {
    const auto other = mirror.lists.find(at.list);
    if (other != mirror.lists.end() && other->second.applied.number >= at.position.number) continue;
    const auto [it, fresh] = mirror.unmet.try_emplace(
        at.list, Unmet{subjects_[replica].uncommitted_since_ms(), at.position.number});
    it->second.number = std::max(it->second.number, at.position.number);
  }
}

void Checker::note_unapplied(size_t replica, Mirror& mirror) {
  for (const auto& [id, chain] : mirror.chains)
    for (size_t n = mirror.lists.contains(id) ? mirror.lists.at(id).applied.number : 0;
         n < chain.size(); ++n) {
      const Made& made = made_.at(chain[n]);
      if (!made.node.list.control) note_unmet(replica, mirror, made);
    }
}

// Of these it is enough to know what lists come to.
bool Checker::sums(const Mirror& mirror) const {
  return types::find_type(channels_.at(mirror.channel).type)->is_sum();
}

// Removes the last nodes of a list that do not lead to its new end. Returns true if there were any.
bool Checker::take_dropped_end(size_t replica, Mirror& mirror, const list::ListId& id,
                               const engine::ListRecord& record, std::vector<Step>& steps) {
  before_.try_emplace(id, mirror.lists.contains(id) ? mirror.lists.at(id) : engine::ListRecord{});
  if (!mirror.lists.contains(id)) return false;
  engine::ListRecord& here = mirror.lists.at(id);
  auto& chain = mirror.chains[id];
  if (record.held.number >= chain.size() && record.compacted == here.compacted) return false;
  const list::At end{id, record.held};
  if (record.held.number && !find(end)) return false;
  bool went = false;
  for (; !chain.empty() && !leads_to(made_.at(chain.back()), end); chain.pop_back()) {
    const Made& last = made_.at(chain.back());
    const bool stored = last.node.number > here.compacted.number;
    here.held = {last.node.number - 1, last.node.prev ? last.node.prev.tag() : 0};
    if (!stored) here.compacted = here.held;
    if (stored && !record.ends_before(last.node.number)) mirror.erased.push_back({&last, true});
    if (here.applied.number > here.held.number) {
      if (stored || sums(mirror)) steps.push_back({&last, true, true});
      here.applied = here.held;
    }
    went = true;
  }
  if (went) replicas_[replica].promised.erase({mirror.channel, id});
  return went;
}

// The first nodes of a list went, or never came: what is needed of them was written again.
void Checker::take_compacted(size_t replica, Mirror& mirror, const list::ListId& id,
                             const engine::ListRecord& record, std::vector<Step>& steps) {
  const uint64_t last = record.compacted.number;
  if (last == 0) return;
  engine::ListRecord& here = mirror.lists[id];
  const bool adds = sums(mirror);
  if (here.compacted.number == last && (!adds || here.applied.number >= last)) return;
  compacted_ += last - here.compacted.number;
  // A fork may have been found in this commit, and is erased with its nodes.
  const bool may_hide_fork =
      !record.cut && (here.cut ? here.cut > last : record.applied.number < here.applied.number);
  for (uint64_t n = here.compacted.number + 1; n <= last && may_hide_fork; ++n)
    if (at_[{id, n}].size() > 1 && (!here.cut || here.cut > n)) here.cut = n;
  auto& chain = mirror.chains[id];
  for (uint64_t n = std::min<uint64_t>(chain.size(), last); n > here.compacted.number; --n) {
    const Made& erased = made_.at(chain[n - 1]);
    mirror.erased.push_back({&erased, true});
    if (n <= here.applied.number && !adds) steps.push_back({&erased, true, true});
  }
  if (here.applied.number < last) replicas_[replica].skipped.insert(mirror.channel);
  const size_t had = chain.size();
  chain.resize(std::max<size_t>(had, last));
  if (last > had) grown_now_.insert(id);
  const Made* made = find({id, record.compacted});
  for (uint64_t n = last; n > 0 && made; --n) {
    chain[n - 1] = made->node.cid;
    made_.at(made->node.cid).skipped_by |= uint64_t{1} << replica;
    // It may have arrived in this commit, and have waited for other nodes before it was erased.
    if (n > had) {
      mirror.unseen.push_back(made);
      for (const ipld::Cid& branch : at_[{id, n}]) note_unmet(replica, mirror, made_.at(branch));
    }
    made = n > 1 ? &made_.at(made->node.prev) : made;
  }
  if (!made) return fail("compacted", "a list ends with a node that nobody made");
  const uint64_t applied = std::min(record.applied.number, last);
  for (uint64_t n = here.applied.number + 1; n <= applied && adds; ++n)
    steps.push_back({&made_.at(chain[n - 1]), false, true});
  here.compacted = record.compacted;
  if (here.held.number < last) here.held = record.compacted;
  if (here.applied.number < applied) {
    here.applied = {applied, chain[applied - 1].tag()};
    taken_now_.insert(id);
  }
}

// A list that was compacted begins anew. Gives up to where it had been.
list::At Checker::take_forgotten(size_t replica, Mirror& mirror, const list::ListId& id,
                                 std::vector<Step>& steps) {
  const auto list = mirror.lists.find(id);
  if (list == mirror.lists.end()) return {id, {}};
  const engine::ListRecord record = list->second;
  mirror.forgotten[id] = record.name;
  before_.try_emplace(id, record);
  for (uint64_t n = record.applied.number; n > 0 && sums(mirror); --n)
    steps.push_back({&made_.at(mirror.chains.at(id)[n - 1]), true, true});
  // A tail that was still applied has gone in the same commit.
  for (uint64_t n = record.applied.number; n > record.compacted.number && !sums(mirror); --n) {
    const Made& erased = made_.at(mirror.chains.at(id)[n - 1]);
    mirror.erased.push_back({&erased, true});
    steps.push_back({&erased, true, true});
  }
  for (uint64_t n = record.held.number; n > record.applied.number; --n)
    made_.at(mirror.chains.at(id)[n - 1]).was_erased = true;
  mirror.lists.erase(list);
  mirror.chains.erase(id);
  replicas_[replica].promised.erase({mirror.channel, id});
  return {id, record.compacted};
}

// A list record changed: what was applied, or taken back?
void Checker::take_record(size_t replica, Mirror& mirror, const list::ListId& id,
                          const engine::ListRecord& record, std::vector<Step>& steps) {
  const engine::ListRecord before =
      mirror.lists.contains(id) ? mirror.lists.at(id) : engine::ListRecord{};
  const auto& chain = mirror.chains[id];
  const std::string what = fmt::format("{}, list {}", name(replica), short_list(id));
  if (record.held.number < before.held.number) return fail("clock", what + ": the clock went back");
  if (record.held.number != chain.size() ||
      (!chain.empty() && (record.head != chain.back() || record.held.tag != chain.back().tag())))
    return fail("records", what + ": the record names another node than the one that is held");
  // A fork ends when its nodes are erased.
  const bool fork_erased = record.compacted.number >= before.cut || record.is_gone();
  if (!fork_erased && (!record.cut || record.cut > before.cut))
    return fail("clock", what + ": a cut was forgotten");
  if (record.cut && record.cut != before.cut && at_[{id, record.cut}].size() < 2)
    return fail("fork", fmt::format("{}: cut at {} without a fork", what, record.cut));
  if (record.applied.number >
      std::max(record.compacted.number,
               record.cut ? std::min(record.held.number, record.cut - 1) : record.held.number))
    return fail("fork", what + ": applied beyond what counts");
  if (record.applied.number > 0 && record.applied.tag != chain[record.applied.number - 1].tag())
    return fail("records", what + ": the record names another node than the one that is applied");
  for (uint64_t n = before.applied.number; n > record.applied.number; --n)
    steps.push_back({&made_.at(chain[n - 1]), true});
  for (uint64_t n = before.applied.number + 1; n <= record.applied.number; ++n)
    steps.push_back({&made_.at(chain[n - 1]), false});
  const bool limited = std::any_of(steps.begin(), steps.end(),
                                   [](const Step& step) { return step.made->node.list.control; });
  if (record.applied.number < before.applied.number && record.cut == before.cut &&
      record.limit == before.limit && !limited)
    return fail("clock", what + ": what was applied went back without a fork or a revocation");
  mirror.lists[id] = record;
  mirror.control_changed |= record.name.control;
  if (const auto unmet = mirror.unmet.find(id);
      unmet != mirror.unmet.end() &&
      record.applied.number >=
          (record.cut ? std::min(unmet->second.number, record.cut - 1) : unmet->second.number))
    mirror.unmet.erase(unmet);
}

void Checker::check_steps(size_t replica, uint32_t number, Mirror& mirror,
                          const std::vector<Step>& steps, const std::set<Spot>& spots) {
  // Before this commit, or after it, or in between.
  const bool read =
      reads(replica, mirror) || (mirror.members_before && mirror.members_before->readable()) ||
      std::ranges::any_of(steps, [](const Step& step) { return step.made->node.list.control; });
  for (const Step& step : steps) {
    if (step.made->node.list.control) continue;
    if (step.compacted) continue;
    if (!step.undone && (!read || !opens(mirror, *step.made)))
      return fail("authority",
                  fmt::format("{} applied {} without a key", name(replica), where(*step.made)));
    if (!step.undone) check_seen(replica, mirror, *step.made);
  }
  std::set<const Made*> changed;
  if (failure_ || !count(replica, mirror, spots, changed)) return;
  const RawState state(*subjects_[replica].disk, number);
  for (const Step& step : steps) changed.insert(step.made);
  for (const Made* made : changed)
    for (uint32_t i = 0; i < made->operations.size(); ++i) {
      if (made->operations[i].kind == Operation::Kind::left_out) continue;
      const list::Node& node = made->node;
      const std::string wrong =
          mirror.model.compare(state, made->operations[i], {node.time, node.id, node.number, i});
      if (!wrong.empty())
        return fail("state", fmt::format("{} after applying or taking back {}: {}", name(replica),
                                         where(*made), wrong));
    }
}

void Checker::check_seen(size_t replica, const Mirror& mirror, const Made& made) {
  // What it had seen itself it had applied then, whatever was taken back in the same turn.
  if (made.node.list.writer == subjects_[replica].key) return;
  // A list that is fetched again may have waited before it was erased, within one commit.
  if (mirror.forgotten.contains(made.node.id)) return;
  for (const list::At& at : made.node.seen) {
    const auto other = mirror.lists.find(at.list);
    // It may have arrived later in the same turn.
    const bool lacks = other == mirror.lists.end() || grown_now_.contains(at.list) ||
                       other->second.held.number < at.position.number;
    if (lacks && mirror.members && mirror.members->is_compacted(at)) continue;
    // A control node of the same turn may have made the compaction invalid.
    if (lacks && mirror.members_before && find(at) && find(at)->skipped_by) continue;
    // A turn applies nodes first and erases afterwards. Its commit no longer shows the awaited
    // node, or the fork that had cut it off.
    if (const auto was = before_.find(at.list); was != before_.end()) {
      const uint64_t number = at.position.number;
      const bool gone = other == mirror.lists.end() || other->second.held.number < number;
      const bool compacted =
          other != mirror.lists.end() && other->second.compacted != was->second.compacted;
      // The node may also have arrived in this turn, and the erasure may go on in the next.
      const bool erasing =
          grown_now_.contains(at.list) && mirror.members->compactions().contains(at.list);
      if (gone && (was->second.held.number >= number || compacted || erasing)) continue;
      if (was->second.cut && number >= was->second.cut) continue;
      // A revocation may have cut the node off until a later step of the turn.
      if (other != mirror.lists.end() && other->second.limit != was->second.limit) continue;
    }
    if (other != mirror.lists.end() &&
        (other->second.applied.number >= at.position.number ||
         (other->second.cut && at.position.number >= other->second.cut) ||
         beyond_revocation(mirror, at)))
      continue;
    const auto unmet = mirror.unmet.find(at.list);
    const uint64_t waited =
        unmet == mirror.unmet.end() ? 0 : subjects_[replica].mono_ms() - unmet->second.since_ms;
    if (waited < kSeenWaitMs)
      return fail(
          "seen",
          fmt::format(
              "{} applied {} before number {} of list {}, which its writer had seen, after {} ms",
              name(replica), where(made), at.position.number, short_list(at.list), waited));
  }
}

// At each place one node counts: the one that is applied there, else of those written again the one
// with the smallest CID; an excerpt only where none is whole, and one with the most operations.
const Made* Checker::what_counts(const Mirror& mirror, const Spot& spot) const {
  const auto& [list, number, time] = spot;
  if (const auto record = mirror.lists.find(list);
      record != mirror.lists.end() && record->second.applied.number >= number &&
      (record->second.compacted.number < number || sums(mirror))) {
    const Made& accepted = made_.at(mirror.chains.at(list)[number - 1]);
    if (accepted.node.time == time) return &accepted;
  }
  const auto again = mirror.again.find(spot);
  if (again == mirror.again.end()) return nullptr;
  const auto size = [](const Made* made) {
    return made->node.excerpt ? made->node.excerpt : UINT64_MAX;
  };
  const Made* first = nullptr;
  for (const auto& [cid, by] : again->second)
    if (!first || size(&made_.at(cid)) > size(first)) first = &made_.at(cid);
  return first;
}

// What applied nodes write again; gives the places where something else may count now.
std::set<Checker::Spot> Checker::note_again(Mirror& mirror, const std::vector<Step>& steps) {
  std::set<Spot> spots;
  for (const Step& step : steps) {
    if (!step.made->node.list.control) spots.insert(spot_of(step.made->node));
    for (const ipld::Cid& cid : step.made->again) {
      const list::Node& inner = made_.at(cid).node;
      const auto list = mirror.lists.find(inner.id);
      auto& by = mirror.again[spot_of(inner)];
      if (step.undone)
        by[cid].erase(step.made->node.cid);
      else
        by[cid].insert(step.made->node.cid);
      // A copy that becomes invalid must leave an orphan, if the original is gone.
      if (step.undone && !step.compacted && list != mirror.lists.end() &&
          inner.number <= list->second.compacted.number)
        mirror.erased.push_back({&made_.at(cid), false});
      if (by[cid].empty()) by.erase(cid);
      if (by.empty()) mirror.again.erase(spot_of(inner));
      if (!inner.list.control) spots.insert(spot_of(inner));
    }
  }
  return spots;
}

// Reads the orphans from the disk. check_erasures tells whether they are the right ones.
std::set<const list::Node*> Checker::find_orphans(size_t replica, uint32_t number, Mirror& mirror,
                                                  std::set<Spot>& spots) {
  std::set<const list::Node*> arrived;
  const auto& meta = subjects_[replica].disk->table(engine::Table::meta);
  const Bytes prefix = engine::meta_key(engine::Meta::copy, number);
  std::set<ipld::Cid> gone = std::exchange(mirror.orphans, {});
  for (auto row = meta.lower_bound(prefix); row != meta.end() && row->first.starts_with(prefix);
       ++row) {
    if (!row->first.ends_with(kNoCarrier)) continue;
    const Made* made = find(ipld::Cid::of(row->second));
    if (!made) {
      fail("forgery", name(replica) + " keeps an orphan that nobody made");
      return {};
    }
    const ipld::Cid& cid = made->node.cid;
    mirror.orphans.insert(cid);
    if (gone.erase(cid)) continue;
    if (trace) trace(fmt::format("{} keeps {} as an orphan", replica, where(*made)));
    if (!mirror.counted.contains(spot_of(made->node))) arrived.insert(&made->node);
    mirror.ever_stored.insert(cid);
    mirror.again[spot_of(made->node)][cid].insert(ipld::Cid());
    spots.insert(spot_of(made->node));
  }
  for (const ipld::Cid& cid : gone) {
    const Spot spot = spot_of(made_.at(cid).node);
    auto& nodes = mirror.again.at(spot);
    nodes.at(cid).erase(ipld::Cid());
    if (nodes.at(cid).empty()) nodes.erase(cid);
    if (nodes.empty()) mirror.again.erase(spot);
    spots.insert(spot);
    mirror.erased.push_back({&made_.at(cid), false});
  }
  // Totals also replace the copies of the nodes in their range, until they are taken back.
  if (sums(mirror) && !mirror.forgotten.empty())
    for (const auto& [id, list] : mirror.lists)
      for (uint64_t n = list.compacted.number; !list.name.control && n < list.applied.number; ++n) {
        const ipld::Cid& carrier = mirror.chains.at(id)[n];
        for (const ipld::Cid& cid : made_.at(carrier).again) {
          const Spot spot = spot_of(made_.at(cid).node);
          if (mirror.again[spot][cid].insert(carrier).second) spots.insert(spot);
        }
      }
  std::erase_if(mirror.again, [&, adds = sums(mirror)](const auto& copies) {
    const auto& [id, at, time] = copies.first;
    const uint64_t end =
        adds && mirror.lists.contains(id) ? mirror.lists.at(id).compacted.number : 0;
    if (at > end || time > made_.at(mirror.chains.at(id)[end - 1]).node.time) return false;
    spots.insert(copies.first);
    return true;
  });
  return arrived;
}

bool Checker::count(size_t replica, Mirror& mirror, const std::set<Spot>& spots,
                    std::set<const Made*>& changed) {
  for (const Spot& spot : spots) {
    const Made* now = what_counts(mirror, spot);
    const auto before = mirror.counted.find(spot);
    const Made* last = before == mirror.counted.end() ? nullptr : &made_.at(before->second);
    if (now == last) continue;
    if (last && !replay(replica, mirror, *last, true)) return false;
    if (now && !replay(replica, mirror, *now, false)) return false;
    if (now)
      mirror.counted[spot] = now->node.cid;
    else
      mirror.counted.erase(spot);
    for (const Made* made : {last, now})
      if (made) changed.insert(made);
  }
  return true;
}

bool Checker::replay(size_t replica, Mirror& mirror, const Made& made, bool undo) {
  open(made_.at(made.node.cid), channels_.at(mirror.channel));
  const list::Node& node = made.node;
  if (!made.readable && !undo) {
    fail("state", fmt::format("{} applied {}, which nobody can read", name(replica), where(made)));
    return false;
  }
  for (uint32_t i = 0; i < made.operations.size(); ++i) {
    const Operation& op = made.operations[i];
    if (op.kind == Operation::Kind::left_out) continue;
    const Place place{node.time, node.id, node.number, i};
    if (undo ? !mirror.model.undo(place, op) : !mirror.model.apply(node, i, op)) {
      fail("once", fmt::format("{} {} {} twice", name(replica), undo ? "took back" : "applied",
                               where(made)));
      return false;
    }
    if (made.hostile || !only_once(op)) continue;
    if (undo) {
      if (const auto it = mirror.once.find(op.encoded);
          it != mirror.once.end() && it->second == place)
        mirror.once.erase(it);
      continue;
    }
    const auto [it, fresh] = mirror.once.try_emplace(op.encoded, place);
    bool restored =
        false;  // a client whose request was forgotten with the folder may have repeated it
    for (size_t r = 0; r < subjects_.size(); ++r)
      restored |= replicas_[r].restored && subjects_[r].key == node.list.writer;
    if (!fresh && !restored) {
      fail("once", fmt::format("{}: one request was carried out twice, the second time in {}",
                               name(replica), where(made)));
      return false;
    }
  }
  return true;
}

// --- what leaves a replica -----------------------------------------------------------------------

Checker::Mirror* Checker::mirror_of(size_t replica, const ipld::Cid& channel) {
  for (auto& [number, mirror] : replicas_[replica].mirrors)
    if (mirror.channel == channel) return &mirror;
  return nullptr;
}

const Checker::Mirror* Checker::mirror_of(size_t replica, const ipld::Cid& channel) const {
  return const_cast<Checker*>(this)->mirror_of(replica, channel);
}

uint32_t Checker::number_of(size_t replica, const ipld::Cid& channel) const {
  for (const auto& [number, mirror] : replicas_[replica].mirrors)
    if (mirror.channel == channel) return number;
  return 0;
}

void Checker::on_published(size_t replica, const ipld::Cid& channel, BytesView bytes) {
  Bytes covered;
  const auto message = sync::decode(bytes, covered);
  if (!message) return fail("messages", name(replica) + " sends what is no message");
  const Disk& disk = *subjects_[replica].disk;
  const Mirror* mirror = mirror_of(replica, channel);
  if (!mirror) return;  // it left, and something is still on its way out
  const uint32_t number = number_of(replica, channel);
  if (const auto* nodes = std::get_if<sync::Nodes>(&message->body)) {
    for (const Bytes& block : nodes->nodes) {
      const list::Node* read = read_node(block);
      const auto it = read ? made_.find(read->cid) : made_.end();
      if (it == made_.end())
        return fail("durable", name(replica) + " sends a node that it never stored");
      const list::Node& node = it->second.node;
      const Bytes key = engine::node_key(number, node.id, node.number);
      const Bytes proof = engine::meta_key(engine::Meta::fork, number, node.id.view());
      const Bytes* held = disk.find(engine::Table::nodes, key);
      const Bytes* other = disk.find(engine::Table::meta, proof);
      const Bytes* durable = disk.durable(engine::Table::nodes, key);
      // Another branch is kept as a proof, or was until a lower fork was found.
      const bool heard = !(held && *held == block) && it->second.exposed &&
                         (node.list.writer != subjects_[replica].key || replicas_[replica].copied);
      const bool kept = held && *held == block && durable && *durable == block;
      const auto list = mirror->lists.find(node.id);
      const bool gone = list == mirror->lists.end() ? mirror->forgotten.contains(node.id)
                                                    : node.number <= list->second.compacted.number;
      // The node may have been erased from the end of its list while the message was queued.
      const auto is_erased = [&](const auto& item) { return !held && item.second == &it->second; };
      if (!kept && !heard && !gone && !(other && *other == block) &&
          !written_again(*mirror, it->second.node.at()) &&
          std::ranges::none_of(mirror->erased_after, is_erased))
        return fail("durable", fmt::format("{} sends {}, which a crash could still take away",
                                           name(replica), where(it->second)));
      it->second.exposed = true;
    }
  } else if (const auto* direct = std::get_if<sync::Direct>(&message->body)) {
    on_direct(replica, *mirror, direct->bytes);
  } else if (const auto* clock = std::get_if<sync::ClockMessage>(&message->body)) {
    for (const sync::ClockEntry& entry : clock->entries) {
      const auto here = mirror->lists.find(entry.at.list);
      const Bytes key = engine::meta_key(engine::Meta::list, number, entry.at.list.view());
      const Bytes* durable = disk.durable(engine::Table::meta, key);
      const auto record = durable ? engine::decode_list(*durable)
                                  : Result<engine::ListRecord>(ptwop::fail(Code::not_found, ""));
      const uint64_t told = here == mirror->lists.end()
                                ? 0
                                : std::min(here->second.held.number, ceiling(*mirror, here->first));
      if (told == 0 || told != entry.at.position.number || !holds(*mirror, entry.at) ||
          here->second.cut != entry.cut)
        return fail("clock",
                    fmt::format("{} names number {} of list {}, and holds another", name(replica),
                                entry.at.position.number, short_list(entry.at.list)));
      if (!record || record->held.number < entry.at.position.number)
        return fail(
            "durable",
            fmt::format("{} promises number {} of list {}, which a crash could still take away",
                        name(replica), entry.at.position.number, short_list(entry.at.list)));
      uint64_t& promised = replicas_[replica].promised[{channel, entry.at.list}];
      promised = std::max(promised, entry.at.position.number);
    }
    for (const Bytes& root : clock->roots)
      if (std::ranges::none_of(clock->entries, [cid = ipld::Cid::of(root)](const auto& entry) {
            return entry.root == cid;
          }))
        return fail("clock", name(replica) + " gives a root that it does not name");
  }
}

// In a private channel only they are named who write there, or once were to.
void Checker::on_said(const ipld::Cid& channel, BytesView bytes) {
  Bytes covered;
  auto message = sync::decode(bytes, covered);
  const ChannelFacts& facts = channels_.at(channel);
  if (!message || facts.is_public) return;
  if (auto* nodes = std::get_if<sync::Nodes>(&message->body)) nodes->nodes.clear();
  if (auto* clock = std::get_if<sync::ClockMessage>(&message->body)) clock->roots.clear();
  Bytes said = sync::encode_signed(*message);
  // A malicious admin may name a reader. An offer then carries that node, or the revocation.
  for (const ipld::Cid& cid : facts.naming_controls) {
    const Bytes& body = made_.at(cid).node.body;
    if (const size_t at = said.find(body); at != Bytes::npos) said.erase(at, body.size());
  }
  for (size_t i = 0; i < subjects_.size(); ++i) {
    const list::PublicKey& key = subjects_[i].key;
    if (said.find(key.view()) == Bytes::npos || key == facts.creator ||
        std::ranges::any_of(facts.grants, [&](const auto& g) { return g.second.first == key; }))
      continue;
    return fail("names", name(i) + " only reads, and is named on the topic");
  }
}

void Checker::on_heard(size_t replica, const ipld::Cid& channel, BytesView bytes) {
  Bytes covered;
  const auto message = sync::decode(bytes, covered);
  const Mirror* mirror = mirror_of(replica, channel);
  if (!message || !mirror || !mirror->has_manifest ||
      !std::holds_alternative<sync::ClockMessage>(message->body))
    return;
  if (!mirror->aliases)
    mirror->aliases = std::make_unique<engine::Aliases>(*subjects_[replica].identity,
                                                        mirror->channel, mirror->members);
  mirror->aliases->on_members();
  const list::PublicKey sender = mirror->aliases->whose(message->sender);
  const auto honest = std::find_if(subjects_.begin(), subjects_.end(),
                                   [&](const Subject& s) { return s.key == sender; });
  const bool member = mirror->members && mirror->members->role(sender) != access::Role::none;
  if (honest == subjects_.end() || sender == subjects_[replica].key || !member) return;
  for (const sync::ClockEntry& entry : std::get<sync::ClockMessage>(message->body).entries)
    if (const auto own = mirror->lists.find(entry.at.list);
        own != mirror->lists.end() && own->second.name.writer == subjects_[replica].key)
      replicas_[replica].told_now.emplace_back(channel, sender, entry.at);
}

void Checker::on_turn_ended(size_t replica) {
  ReplicaFacts& facts = replicas_[replica];
  // The turn may have revoked the sender before it read the clock.
  for (const auto& [channel, sender, at] : facts.told_now)
    if (const Mirror* mirror = mirror_of(replica, channel);
        mirror && mirror->members && mirror->members->role(sender) != access::Role::none)
      facts.told[at.list] = std::max(facts.told[at.list], at.position.number);
  facts.told_now.clear();
}

void Checker::on_fault(size_t replica) {
  replicas_[replica].told.clear();
  replicas_[replica].told_now.clear();
}

void Checker::on_put(size_t replica, const engine::Block& block) {
  if (engine::read_pin_block(block.bytes).ok() &&
      block.bytes.find(subjects_[replica].key.view()) != Bytes::npos)
    fail("names", name(replica) + " is named by what it pins");
  if (const auto it = made_.find(block.cid); it != made_.end()) it->second.exposed = true;
}

bool Checker::holds(const Mirror& mirror, const list::At& at) {
  const auto chain = mirror.chains.find(at.list);
  return chain != mirror.chains.end() && chain->second.size() >= at.position.number &&
         at.position.number > 0 && chain->second[at.position.number - 1].tag() == at.position.tag;
}

void Checker::on_acknowledged(size_t replica, const ipld::Cid& channel, const std::string& token,
                              const std::vector<Bytes>& operations) {
  const auto at = list::At::from_token(token);
  const Mirror* mirror = mirror_of(replica, channel);
  if (!at || !mirror) return fail("acknowledged", name(replica) + " gives a token that is none");
  const uint32_t number = number_of(replica, channel);
  // The turn that wrote the node may also have found it on an erased branch, and copied it.
  const auto* carriers = holds(*mirror, *at) ? nullptr : written_again(*mirror, *at);
  const Made* carrier = carriers ? find(*carriers->begin()) : nullptr;
  const list::At stored = carrier ? carrier->node.at() : *at;
  if (!holds(*mirror, stored))
    return fail("acknowledged", name(replica) + " acknowledged a write that it does not hold");
  const auto list = mirror->lists.find(stored.list);  // the request may be an old one
  const bool gone =
      list != mirror->lists.end() && stored.position.number <= list->second.compacted.number;
  if (!gone &&
      !subjects_[replica].disk->durable(
          engine::Table::nodes, engine::node_key(number, stored.list, stored.position.number)))
    return fail("acknowledged",
                name(replica) + " acknowledged a write that a crash could still take away");
  const Made& made = *find(*at);
  auto from = made.operations.begin();
  for (const Bytes& op : operations) {
    if (!made.readable) break;  // a sender's, under a key that an enemy made for nobody
    from = std::find_if(from, made.operations.end(),
                        [&](const Operation& other) { return other.encoded == op; });
    if (from == made.operations.end())
      return fail("acknowledged", fmt::format("{}: {} does not hold what was acknowledged",
                                              name(replica), where(made)));
    ++from;
  }
  ++acknowledged_;
  replicas_[replica].acknowledged.push_back({channel, *at, false});
}

void Checker::on_governed(size_t replica, const ipld::Cid& channel, const std::string& token) {
  const auto at = list::At::from_token(token);
  const Mirror* mirror = mirror_of(replica, channel);
  const Made* made = at ? find(*at) : nullptr;
  if (!made || !mirror) return fail("acknowledged", name(replica) + " gives a token that is none");
  if (made->node.list.writer != subjects_[replica].key || written_again(*mirror, *at))
    return;  // somebody had granted the same before
  if (!holds(*mirror, *at) ||
      !subjects_[replica].disk->durable(
          engine::Table::nodes,
          engine::node_key(number_of(replica, channel), at->list, at->position.number)))
    return fail("acknowledged", name(replica) + " acknowledged a control node that is not durable");
  replicas_[replica].acknowledged.push_back({channel, *at, false});
}

void Checker::on_redeeming(size_t replica, const ipld::Cid& channel) {
  replicas_[replica].tickets.erase(channel);
}

void Checker::on_redeemed(size_t replica, const ipld::Cid& channel, const std::string& text) {
  const auto ticket = access::ticket_from(text);
  if (!ticket) return fail("ticket", name(replica) + " was given a ticket that is none");
  replicas_[replica].tickets[channel] = *ticket;
  if (const Mirror* mirror = mirror_of(replica, channel)) forget_ticket(replica, *mirror);
}

std::vector<std::string> Checker::forked(size_t replica, const ipld::Cid& channel) const {
  std::vector<std::string> out;
  if (const Mirror* mirror = mirror_of(replica, channel))
    for (const auto& [id, record] : mirror->lists)
      if (record.cut && !record.name.control && record.name.writer != subjects_[replica].key)
        out.push_back(hex(id.view()));
  return out;
}

void Checker::on_settled(size_t replica, const ipld::Cid& channel, const std::string& list,
                         const engine::Settled& settled) {
  on_governed(replica, channel, settled.at);
  const Mirror* mirror = mirror_of(replica, channel);
  const auto at = list::At::from_token(settled.at);
  if (failure_ || !mirror || excused(replica, *mirror, *at)) return;
  const auto& chain = mirror->chains.at(list::ListId::from(*from_hex(list)));
  for (uint64_t n = settled.from; n <= settled.upto; ++n) {
    const Made& made = made_.at(chain[n - 1]);
    std::vector<ipld::Cid> all = made.again;
    if (all.empty()) all.push_back(made.node.cid);
    for (const ipld::Cid& cid : all)
      if (const list::Node& node = made_.at(cid).node; node.list.writer != subjects_[replica].key &&
                                                       !what_counts(*mirror, spot_of(node)) &&
                                                       !made_.at(cid).is_unsigned)
        return fail("settle",
                    fmt::format("{} settled {}, and it does not count", name(replica), shown(cid)));
  }
}

void Checker::on_refused(size_t replica, const ipld::Cid& channel,
                         const std::vector<Bytes>& operations) {
  const auto facts = channels_.find(channel);
  if (facts == channels_.end()) return;
  for (const Bytes& op : operations)
    if (const auto read = read_operation(facts->second.type, op); read && only_once(*read))
      replicas_[replica].refused.insert(op);
}

void Checker::on_reached(size_t replica, const ipld::Cid& channel, const std::string& token,
                         std::optional<size_t> peer) {
  const auto at = list::At::from_token(token);
  const Mirror* mirror = mirror_of(replica, channel);
  const Bytes key = engine::node_key(number_of(replica, channel), at->list, at->position.number);
  if (mirror && written_again(*mirror, *at)) {
    const auto here = mirror->lists.find(at->list);
    const bool beyond =
        here != mirror->lists.end() && here->second.cut && here->second.cut <= at->position.number;
    if (peer && beyond && !may_hold_again(*peer, *at))
      fail("wait",
           fmt::format("{} says that {} reached a position that was written again, and it did not",
                       name(replica), name(*peer)));
    return;
  }
  // Of a list that went only the end is known: what was lost on another branch counts as met.
  if (mirror && !holds(*mirror, *at))
    if (const auto here = mirror->lists.find(at->list);
        here != mirror->lists.end() && at->position.number <= here->second.compacted.number)
      return;
  if (!mirror || !holds(*mirror, *at) ||
      (!subjects_[replica].disk->durable(engine::Table::nodes, key) &&
       mirror->lists.at(at->list).compacted.number < at->position.number) ||
      beyond_revocation(*mirror, *at) ||
      (reads(replica, *mirror) && mirror->lists.at(at->list).applied.number < at->position.number))
    return fail("wait", name(replica) + " says that it reached a position, and did not");
  // Of a fork that nobody told it of, it cannot know which branch the peer has.
  if (!peer || forked(at->list, at->position.number)) return;
  const Made& made = made_.at(mirror->chains.at(at->list)[at->position.number - 1]);
  if (!((made.holders | made.skipped_by) >> *peer & 1))
    fail("wait", fmt::format("{} says that {} reached a position, and it did not", name(replica),
                             name(*peer)));
}

// It held a node that writes this one again, or another of a list that is forked there.
bool Checker::may_hold_again(size_t replica, const list::At& at) const {
  const Made* made = find(at);
  return made && std::any_of(made_.begin(), made_.end(), [&](const auto& item) {
           const Made& outer = item.second;
           const auto& again = outer.again;
           return std::find(again.begin(), again.end(), made->node.cid) != again.end() &&
                  (outer.holders >> replica & 1 || forked(outer.node.id, outer.node.number));
         });
}

void Checker::on_left(size_t replica, const ipld::Cid& channel) {
  ReplicaFacts& facts = replicas_[replica];
  facts.left.insert(channel);
  facts.tickets.erase(channel);
  for (Acknowledged& ack : facts.acknowledged)
    if (ack.channel == channel) ack.may_be_lost = true;
  std::erase_if(facts.promised, [&](const auto& item) { return item.first.first == channel; });
}

// --- folders that are opened again ---------------------------------------------------------------

void Checker::on_rotated(size_t former, size_t successor) {
  ReplicaFacts &was = replicas_[former], &is = replicas_[successor];
  is.former = former;
  is.mirrors = std::exchange(was.mirrors, {});
  is.promised = was.promised;
  is.skipped = was.skipped;
  is.restored = was.restored;
}

void Checker::on_opened(size_t replica, Reopened how) {
  using engine::Table;
  ReplicaFacts& facts = replicas_[replica];
  const Disk& disk = *subjects_[replica].disk;
  std::map<uint32_t, Mirror> before = std::exchange(facts.mirrors, {});
  const std::set<ipld::Cid> skipped = facts.skipped;
  on_fault(replica);
  const bool older = how != Reopened::after_a_crash;
  facts.restored |= older;
  facts.copied |= how == Reopened::from_an_old_copy;
  const auto& meta = disk.table(Table::meta);
  for (auto it = meta.lower_bound(BytesView("c")); it != meta.end() && it->first[0] == 'c'; ++it) {
    const auto record = engine::decode_channel(it->second);
    if (!record || !channels_.contains(record->cid))
      return fail("records", name(replica) + " has a channel record that is none");
    const uint32_t number = read_be32(BytesView(it->first).substr(1));
    Mirror& mirror = facts.mirrors.try_emplace(number, record->cid, channels_.at(record->cid).type)
                         .first->second;
    mirror.has_manifest = !record->manifest.empty();
    mirror.has_former_key = has_former_key(*record);
    const auto previous = std::ranges::find(before, record->cid,
                                            [](const auto& item) { return item.second.channel; });
    if (previous != before.end()) mirror.forgotten = previous->second.forgotten;
    const Bytes prefix = engine::channel_prefix(number);
    const auto& nodes = disk.table(Table::nodes);
    std::vector<Step> steps;
    const Bytes lists = engine::meta_key(engine::Meta::list, number);
    for (auto at = meta.lower_bound(lists); at != meta.end() && at->first.starts_with(lists); ++at)
      if (const auto list = engine::decode_list(at->second))
        take_compacted(replica, mirror, list::ListId::from(BytesView(at->first).substr(5)), *list,
                       steps);
    // Control lists first: they say who was allowed to open the others.
    for (const bool control : {true, false})
      for (auto at = nodes.lower_bound(prefix); at != nodes.end() && at->first.starts_with(prefix);
           ++at) {
        const list::Node* node = read_node(at->second);
        if (!node || node->list.control != control) continue;
        take_node(replica, mirror, at->first, *node, true);
        if (failure_) return;
      }
    for (auto at = meta.lower_bound(lists); at != meta.end() && at->first.starts_with(lists);
         ++at) {
      const auto list = engine::decode_list(at->second);
      if (!list) return fail("records", name(replica) + " has a list record that is none");
      take_record(replica, mirror, list::ListId::from(BytesView(at->first).substr(5)), *list,
                  steps);
      if (failure_) return;
    }
    std::set<const Made*> changed;
    std::set<Spot> spots = note_again(mirror, steps);
    refresh_members(replica, mirror);
    find_orphans(replica, number, mirror, spots);
    if (previous != before.end() && !older)
      remember_erased(replica, previous->second, mirror, skipped.contains(mirror.channel));
    check_limits(replica, mirror);
    if (!count(replica, mirror, spots, changed)) return;
    mirror.unmet.clear();
    mirror.unseen.clear();
    note_unapplied(replica, mirror);
    if (std::string wrong =
            mirror.model.compare_all(RawState(disk, number), subjects_[replica].wall_ms());
        !wrong.empty())
      return fail("atomic", fmt::format("{} opened again: {}", name(replica), wrong));
  }
  for (Acknowledged& ack : facts.acknowledged) {
    const Mirror* mirror = mirror_of(replica, ack.channel);
    if (mirror && (holds(*mirror, ack.at) || mirror->forgotten.contains(ack.at.list))) continue;
    if (mirror && written_again(*mirror, ack.at)) continue;
    // check_erasures has judged a node that was erased with its branch.
    if (const Made* made = find(ack.at); made && made->was_erased && forks_.contains(ack.at.list))
      continue;
    if (const Made* made = find(ack.at); made && mirror && is_revoked(*mirror, made->node) &&
                                         mirror->members->compactions().contains(ack.at.list))
      continue;
    if (older) ack.may_be_lost = true;
    if (!ack.may_be_lost)
      return fail("lost",
                  fmt::format("{} lost the acknowledged write at number {} of list {} in a crash",
                              name(replica), ack.at.position.number, short_list(ack.at.list)));
  }
  if (older) facts.promised.clear();
  if (older) facts.tickets.clear();
  for (const auto& [where, number] : facts.promised) {
    const Mirror* mirror = mirror_of(replica, where.first);
    const auto chain =
        mirror ? mirror->chains.find(where.second) : decltype(mirror->chains.end()){};
    if (!mirror || chain == mirror->chains.end() || chain->second.size() < number)
      return fail("clock", fmt::format("{} lost number {} of list {}, which its clock had named",
                                       name(replica), number, short_list(where.second)));
  }
}

// --- what is shown -------------------------------------------------------------------------------

engine::Members Checker::members(size_t replica, const ipld::Cid& channel) const {
  const Sound sound;
  engine::Members out;
  const Mirror* mirror = mirror_of(replica, channel);
  if (!mirror || !mirror->members) return out;
  for (const access::Member& m : mirror->members->members())
    out.now.push_back({access::did_from(m.id), std::string(access::role_name(m.role)), m.since_ms});
  for (const access::MemberEvent& e : mirror->members->history())
    out.history.push_back(
        {e.time_ms, access::did_from(e.by), access::did_from(e.id),
         e.role == access::Role::none ? "" : std::string(access::role_name(e.role))});
  return out;
}

uint64_t Checker::generation(size_t replica, const ipld::Cid& channel) const {
  const Sound sound;
  const Mirror* mirror = mirror_of(replica, channel);
  return mirror && mirror->members ? mirror->members->generation() : 0;
}

std::map<std::string, std::tuple<uint64_t, std::string, bool>> Checker::lists(
    size_t replica, const ipld::Cid& channel) const {
  std::map<std::string, std::tuple<uint64_t, std::string, bool>> out;
  const Mirror* mirror = mirror_of(replica, channel);
  if (!mirror) return out;
  for (const auto& [id, record] : mirror->lists) {
    const uint64_t count =
        record.name.control || reads(replica, *mirror) ? record.applied.number : record.countable();
    const auto limit = mirror->limits.find(id);
    const bool revoked = limit != mirror->limits.end() && limit->second.revoked;
    const bool cut = record.cut > 0 || revoked;
    // The totals of a shorter range still apply, and no stored node names the end of that range.
    const bool awaits_totals = count < record.compacted.number;
    const ipld::Cid head = !count          ? channel
                           : awaits_totals ? record.head
                                           : mirror->chains.at(id)[count - 1];
    if (count > 0 || cut) out[hex(id.view())] = {count, head.text(), cut};
  }
  return out;
}

bool Checker::is_gone(size_t replica, const ipld::Cid& channel, const std::string& list) const {
  const Mirror* mirror = mirror_of(replica, channel);
  const auto known = mirror ? mirror->lists.find(list::ListId::from(*from_hex(list)))
                            : decltype(mirror->lists.end()){};
  return mirror && known != mirror->lists.end() && known->second.is_gone();
}

std::string Checker::look(size_t replica, const ipld::Cid& channel, const types::NodeSource& source,
                          Random* random) const {
  const Mirror* mirror = mirror_of(replica, channel);
  if (!mirror) return {};
  const RawState state(*subjects_[replica].disk, number_of(replica, channel));
  std::string wrong = mirror->model.compare_siblings(state, source, random);
  if (wrong.empty()) wrong = mirror->model.compare_files(state, source, random);
  if (wrong.empty() && random)
    wrong = mirror->model.compare_page(state, subjects_[replica].wall_ms(), *random);
  if (wrong.empty() && random) wrong = mirror->model.compare_past(state, source, *random);
  return wrong;
}

std::map<std::string, Bytes> Checker::files(size_t replica, const ipld::Cid& channel) const {
  const Mirror* mirror = mirror_of(replica, channel);
  return mirror ? mirror->model.files() : std::map<std::string, Bytes>();
}

std::string Checker::not_applied(size_t replica, const Mirror& mirror, const Made& made) const {
  return fmt::format(
      "{} has not applied number {} of list {}: {}, {}", name(replica), made.node.number,
      short_list(made.node.id), where(made),
      opens(mirror, made) ? "whose key it has" : "under the key of " + shown(made.node.epoch));
}

// --- the end -------------------------------------------------------------------------------------

uint64_t Checker::since_max_ms() const {
  // A `compact` from the future may be in no store: it waits in the memory of other replicas.
  uint64_t latest = since_written_ms_;
  for (const ReplicaFacts& replica : replicas_)
    for (const auto& [number, mirror] : replica.mirrors)
      if (mirror.members)
        for (const auto& [list, compacted] : mirror.members->compactions())
          latest = std::max(latest, compacted.op.since_ms);
  return latest;
}

bool Checker::has_orphans(size_t replica, const ipld::Cid& channel) const {
  return !mirror_of(replica, channel)->orphans.empty();
}

uint64_t Checker::orphan_max_ms() const {
  uint64_t latest = 0;
  for (const ReplicaFacts& replica : replicas_)
    for (const auto& [number, mirror] : replica.mirrors)
      for (const ipld::Cid& orphan : mirror.orphans)
        latest = std::max(latest, made_.at(orphan).node.time_ms());
  return latest;
}

std::string Checker::difference(const std::vector<size_t>& connected) const {
  for (const auto& [cid, facts] : channels_) {
    const Mirror *first = nullptr, *first_reader = nullptr;
    size_t one = 0, one_reader = 0;
    const bool known = std::any_of(connected.begin(), connected.end(), [&](size_t r) {
      const Mirror* mirror = mirror_of(r, cid);
      return mirror && mirror->has_manifest;
    });
    if (!known) continue;  // those who knew it are gone
    for (const size_t r : connected) {
      const Mirror* mirror = mirror_of(r, cid);
      if (!mirror) continue;
      if (!mirror->has_manifest) return fmt::format("{} has no manifest", name(r));
      // To whom an enemy gave a key, and who is no member, nobody hands older ones on.
      const bool reader =
          reads(r, *mirror) &&
          (facts.is_public || access::reads(mirror->members->role(subjects_[r].key)));
      if (const auto admin = admin_among(cid, connected);
          admin && !mirror->orphans.empty() && can_offer(r, *mirror_of(*admin, cid)))
        return fmt::format("{} still has the orphan {}", name(r), shown(*mirror->orphans.begin()));
      const auto is_stuck = [&](const Mirror& m, const list::ListId& id) {
        return stuck(m, id, connected);
      };
      for (const auto& [id, record] : mirror->lists)
        if ((reader || record.name.control) && record.applied.number < record.countable() &&
            !is_stuck(*mirror, id))
          return not_applied(r, *mirror, made_.at(mirror->chains.at(id)[record.applied.number]));
      for (const auto& [id, record] : mirror->lists)
        if (reader && !sums(*mirror) && record.compacted.number &&
            !mirror->members->compaction_reaches({id, record.compacted}) &&
            !(record.cut && record.name.writer == subjects_[r].key))
          return fmt::format("{} has not taken back the erasure of list {}", name(r),
                             short_list(id));
      const auto differs = [&](const Mirror& other, size_t o) -> std::string {
        for (const auto& [a, b] : {std::pair(mirror, &other), std::pair(&other, mirror)})
          for (const auto& [id, record] : a->lists) {
            const size_t ra = a == mirror ? r : o, rb = a == mirror ? o : r;
            const auto it = b->lists.find(id);
            // While its grant does not count there the list is refused, and where a revocation
            // leaves nothing of it nobody needs it.
            const bool hidden =
                facts.revoked.contains(record.name.writer) &&
                (reads(ra, *a) != reads(rb, *b) || unshared_keys(*a) != unshared_keys(*b));
            if (it == b->lists.end() && (record.limit == 0 || hidden)) continue;
            const auto goes = [&](const Mirror& m) {
              return m.members && m.members->compactions().contains(id);
            };
            // Who lacks a key for good does not get what took its place. And who counted some of it
            // and cannot read any more keeps it.
            const bool knows = it != b->lists.end();
            const bool behind = knows && record.compacted.number < it->second.compacted.number;
            const Mirror& late = behind ? *a : *b;
            const auto lacks_key = [&](const list::At& at) {
              return late.lists.contains(at.list) && is_stuck(late, at.list);
            };
            const auto cannot_drop = [&](const list::ListId& compacted) {
              const auto [from, to] = late.members->compactions().equal_range(compacted);
              return std::any_of(from, to, [&](const auto& said) {
                const Subject& its = subjects_[behind ? ra : rb];
                return (its.jump_ms() && said.second.op.since_ms + its.jump_ms() > its.wall_ms()) ||
                       std::ranges::any_of(said.second.op.copy, lacks_key) ||
                       std::ranges::any_of(said.second.op.after, lacks_key);
              });
            };
            // The tail of a compacted list arrives only after that compaction is carried out.
            if (!knows && record.compacted.number && late.members && cannot_drop(id)) continue;
            // A member that has lost its key does not take back a list whose `compact` has become
            // invalid, if it is revoked or shows a part of that list.
            const auto keeps_erased = [&, &id = id](size_t who, const Mirror& m) {
              const auto list = m.lists.find(id);
              return list != m.lists.end() && list->second.compacted.number && !reads(who, m) &&
                     (m.members->revoked(subjects_[who].key) ||
                      list->second.applied.number > list->second.compacted.number) &&
                     !m.members->compaction_reaches({id, list->second.compacted});
            };
            if (keeps_erased(ra, *a) || keeps_erased(rb, *b)) continue;
            // A writer keeps totals that are cut off, and only an admin can pass them on.
            const auto keeps_totals = [&, &id = id](size_t who, const Mirror& m) {
              const auto list = m.lists.find(id);
              return sums(m) && list != m.lists.end() && list->second.compacted.number &&
                     m.members->may_write(subjects_[who].key) &&
                     !m.members->compaction_reaches({id, list->second.compacted}) &&
                     !admin_among(m.channel, connected);
            };
            if (keeps_totals(ra, *a) || keeps_totals(rb, *b)) continue;
            if (!knows)
              return fmt::format("{} knows nothing of list {}, {} does", name(rb), short_list(id),
                                 name(ra));
            // What a counter's list came to stands where the list is gone, though who said that it
            // may go was revoked.
            const Mirror& early = behind ? *b : *a;
            const bool unsaid = sums(late) && early.members &&
                                !early.members->is_compacted({id, early.lists.at(id).compacted});
            const engine::ListRecord& own = behind ? record : it->second;
            const bool counted = own.applied.number > (sums(late) ? 0 : own.compacted.number);
            // Nobody can confirm an enemy's node that is under a key of its own. And a replica
            // without a
            // role may have no way to reach an admin.
            const bool is_outside =
                late.members->role(subjects_[behind ? ra : rb].key) == access::Role::none;
            const bool unconfirmed =
                !own.is_gone() && own.held.number > 0 && !reads(behind ? ra : rb, late) &&
                (is_outside ||
                 (made_.at(own.head).hostile && !is_proven(late, made_.at(own.head))));
            // Nobody hands older keys to a replica that has the current one only from an enemy.
            const bool lacks_totals =
                sums(late) && !late.members->sums({id, early.lists.at(id).compacted}) &&
                !access::reads(late.members->role(subjects_[behind ? ra : rb].key));
            const bool keeps = unconfirmed ||
                               (counted && (lacks_totals || !reads(behind ? ra : rb, late))) ||
                               (!sums(late) && late.members && cannot_drop(id));
            if (record.compacted != it->second.compacted && (keeps || unsaid)) continue;
            if (record.compacted != it->second.compacted && (goes(*a) || goes(*b)))
              return fmt::format("{} has dropped list {} up to {}, {} up to {}", name(ra),
                                 short_list(id), record.compacted.number, name(rb),
                                 it->second.compacted.number);
            const auto has_lost_key = [&](size_t who, const Mirror& m) {
              return goes(m) && m.members->was_revoked(subjects_[who].key) && !reads(who, m);
            };
            if (has_lost_key(ra, *a) && has_lost_key(rb, *b)) continue;
            // A revocation that only readers see may end it for these.
            if (record.limit != it->second.limit && hidden) continue;
            // Beyond a revocation nobody looks.
            const uint64_t end = ceiling(*a, id);
            const auto cut = [end](const engine::ListRecord& l) {
              return l.cut <= end ? l.cut : 0;
            };
            if (cut(record) != cut(it->second))
              return fmt::format("list {} is cut at {} by {}, at {} by {}", short_list(id),
                                 record.cut, name(ra), it->second.cut, name(rb));
            const uint64_t ha = std::min(record.held.number, end),
                           hb = std::min(it->second.held.number, ceiling(*b, id));
            if (!cut(record) &&
                (ha != hb || (ha && a->chains.at(id)[ha - 1] != b->chains.at(id)[hb - 1])))
              return fmt::format("{} holds list {} up to {}, {} up to {}", name(ra), short_list(id),
                                 ha, name(rb), hb);
          }
        return {};
      };
      if (first)
        if (std::string wrong = differs(*first, one); !wrong.empty()) return wrong;
      if (!first) first = mirror, one = r;
      if (!reader) continue;
      if (first_reader && unshared_keys(*first_reader) == unshared_keys(*mirror)) {
        if (std::string wrong = differs(*first_reader, one_reader); !wrong.empty()) return wrong;
        for (const auto& [id, record] : mirror->lists)
          if (first_reader->lists.contains(id) && !is_stuck(*mirror, id) &&
              !is_stuck(*first_reader, id) && record.cut == first_reader->lists.at(id).cut &&
              record.compacted == first_reader->lists.at(id).compacted &&
              record.applied != first_reader->lists.at(id).applied)
            return fmt::format("{} applied list {} up to {}, {} up to {}", name(r), short_list(id),
                               record.applied.number, name(one_reader),
                               first_reader->lists.at(id).applied.number);
      }
      if (!first_reader) first_reader = mirror, one_reader = r;
    }
  }
  if (std::string wrong = different_members(connected); !wrong.empty()) return wrong;
  return not_again(connected);
}

// Once an admin is there who knows of the invitation. Tickets that are good for a moment only may
// have expired by the clock of one of the two.
std::string Checker::not_let_in(const std::vector<size_t>& connected,
                                const std::function<bool(size_t, size_t)>& reaches) const {
  const Sound sound;
  for (const size_t r : connected)
    for (const auto& [cid, ticket] : replicas_[r].tickets) {
      const list::PublicKey& guest = subjects_[r].key;
      for (const size_t a : connected) {
        const Mirror* mirror = mirror_of(a, cid);
        if (!mirror || !mirror->members || !mirror->members->is_admin(subjects_[a].key) ||
            !mirror->members->readable() || !reaches(r, a))
          continue;
        const access::Membership& members = *mirror->members;
        const access::Role now = members.role(guest);
        const access::Invite* invite = members.invite(ticket.key());
        if (invite && !(ticket.once && members.used(ticket.key())) && !members.was_revoked(guest) &&
            access::both(now, ticket.role) != now &&
            ticket.expires_ms > subjects_[r].trusted_ever_ms() + kFutureMs)
          return fmt::format("{} has a good ticket, and {} has not let it in", name(r), name(a));
      }
    }
  // After a rotation, the old key is the ticket.
  for (const size_t r : connected)
    for (const auto& [number, own] : replicas_[r].mirrors)
      for (const size_t a : connected) {
        const Mirror* mirror = mirror_of(a, own.channel);
        if (!replicas_[r].former || !own.has_former_key || !mirror || !reads(a, *mirror) ||
            !reaches(r, a))
          continue;
        const access::Membership& members = *mirror->members;
        const list::PublicKey &old = subjects_[*replicas_[r].former].key, &now = subjects_[r].key;
        if (members.is_admin(subjects_[a].key) && members.may_revoke(subjects_[a].key, old) &&
            members.role(old) != access::Role::none && members.role(now) == access::Role::none &&
            !members.was_revoked(now))
          return fmt::format("{} has not moved a role to the new key of {}", name(a), name(r));
      }
  return {};
}

// By a ticket that is good once one came in, however many admins it was shown to.
void Checker::check_tickets(const std::vector<size_t>& connected) {
  const Sound sound;
  for (const auto& [cid, facts] : channels_)
    for (const size_t r : connected) {
      const Mirror* mirror = mirror_of(r, cid);
      if (!mirror || !mirror->members || !mirror->members->readable()) continue;
      std::set<list::PublicKey> used;
      for (const auto& [guest, ways] : facts.let_in)
        if (ways.size() == 1 && *ways.begin() &&
            mirror->members->role(guest) != access::Role::none &&
            !used.insert(**ways.begin()).second)
          fail("ticket", fmt::format("two are in the channel of {} by one ticket", name(r)));
    }
}

// All who read see the same of who is in it (others do not see who only reads, nor that it ended),
// and while an admin is there who has the key, all readers have it.
std::string Checker::different_members(const std::vector<size_t>& connected) const {
  const Sound sound;
  for (const auto& [cid, facts] : channels_) {
    std::vector<std::pair<size_t, const access::Membership*>> here;
    for (const size_t r : connected)
      if (const Mirror* mirror = mirror_of(r, cid); mirror && mirror->members)
        here.emplace_back(r, &*mirror->members);
    std::map<std::set<Bytes>, const access::Membership*> first;
    const Mirror* at_admin = nullptr;
    for (const auto& [r, members] : here) {
      if (!members->readable()) continue;
      if (members->is_admin(subjects_[r].key)) at_admin = mirror_of(r, cid);
      // Nor do those see what is sealed under a key who lack it, once no admin is left who has it.
      std::set<Bytes> keys = unshared_keys(*mirror_of(r, cid));
      for (const auto& [made, epoch] : members->epochs())
        if (!epoch.secret.empty() && facts.sealed_under.contains(epoch.key) &&
            !handed_on(cid, made, connected))
          keys.insert(epoch.key);
      const auto [it, fresh] = first.try_emplace(std::move(keys), members);
      if (fresh || same_members(*it->second, *members)) continue;
      return fmt::format("{} and others differ in who is in the channel", name(r));
    }
    // A node names 64 control lists: of more, nobody can say that they had seen all revocations.
    if (!at_admin || facts.control_lists.size() > limits::kSeenMax) continue;
    const access::Membership* admin = &*at_admin->members;
    if (admin->wants_epoch()) return "the current key is one that somebody has who was revoked";
    if (!admin->lacking().empty()) return "somebody was not given the current key";
    // An enemy who is an admin may make a key for whom it likes, or say that it handed one on.
    const access::Epoch* current = admin->current_epoch();
    if (!current || facts.hostile_epochs.contains(current->cid) ||
        facts.hostile_shares.contains(current->key))
      continue;
    evaluate(const_cast<ChannelFacts&>(facts));
    for (size_t i = 0; i < facts.given.size(); ++i)
      if (lost_the_key(cid, *admin, at_admin->fed, i) &&
          was_given(facts, at_admin->fed, current->cid, i))
        return "a revoked member has the current key, and no admin renews it";
    // The key's maker may have left a reader out because of a revocation that is lost.
    const auto is_lost = [&](const auto& revocation) {
      return made_.at(revocation.second).node.time < current->place.time &&
             std::ranges::none_of(at_admin->fed, [&](const Fed& fed) {
               return std::get<ipld::Cid>(fed) == revocation.second;
             });
    };
    for (const auto& [r, members] : here)
      if (const auto [from, to] = facts.revocations.equal_range(subjects_[r].key);
          !members->readable() && access::reads(admin->role(subjects_[r].key)) &&
          std::none_of(from, to, is_lost))
        return fmt::format("{} may read and has not got the key", name(r));
  }
  return {};
}

// An enemy who is an admin may give a key to some readers only, or say that it handed one on to
// all, so that nobody else does. What an honest admin sealed under it then, a grant or the
// revocation of a reader, the others do not see. (Under any other key they do.)
std::set<Bytes> Checker::unshared_keys(const Mirror& mirror) const {
  const ChannelFacts& facts = channels_.at(mirror.channel);
  std::set<Bytes> out;
  if (!mirror.members) return out;
  for (const auto& [cid, epoch] : mirror.members->epochs())
    if ((facts.hostile_epochs.contains(cid) || facts.hostile_shares.contains(epoch.key)) &&
        !epoch.secret.empty() && facts.sealed_under.contains(epoch.key))
      out.insert(epoch.key);
  // No admin passes on a key whose epoch is lost, or was withheld by an enemy.
  for (const Bytes& key : facts.sealed_under) {
    access::ControlOp probe = access::SealedOp{key, {}, {}};
    mirror.members->open(probe);  // With the key, it becomes an empty operation.
    const auto has_it = [&](const auto& item) { return item.second.key == key; };
    if (std::get<access::SealedOp>(probe).key.empty() &&
        std::ranges::none_of(mirror.members->epochs(), has_it))
      out.insert(key);
  }
  return out;
}

bool Checker::same_members(const access::Membership& a, const access::Membership& b) {
  const auto all_of = [](const access::Membership& m) {
    std::vector<std::tuple<list::PublicKey, list::PublicKey, access::Role, uint64_t>> out;
    for (const access::Member& member : m.members())
      out.emplace_back(member.id, member.id, member.role, member.since_ms);
    for (const access::MemberEvent& e : m.history())
      out.emplace_back(e.id, e.by, e.role, e.time_ms);
    return out;
  };
  const access::Epoch *one = a.current_epoch(), *other = b.current_epoch();
  return all_of(a) == all_of(b) && !one == !other && (!one || one->cid == other->cid);
}

size_t Checker::known_channels(size_t replica) const {
  const auto& mirrors = replicas_[replica].mirrors;
  return static_cast<size_t>(std::count_if(mirrors.begin(), mirrors.end(),
                                           [](const auto& m) { return m.second.has_manifest; }));
}

// No table has rows that nothing here explains.
std::string Checker::rows(size_t replica) const {
  using engine::Table;
  const ReplicaFacts& facts = replicas_[replica];
  const Disk& disk = *subjects_[replica].disk;
  std::map<char, size_t> expected, there;
  expected['c'] = expected['s'] = facts.mirrors.size();
  expected['p'] = known_channels(replica);
  for (const auto& [number, mirror] : facts.mirrors) {
    expected['l'] += mirror.lists.size();
    for (const auto& [id, record] : mirror.lists) expected['f'] += record.cut > 0;
    for (const auto& [spot, nodes] : mirror.again)
      for (const auto& [cid, by] : nodes) expected['a'] += by.size();
  }
  for (const auto& [key, value] : disk.table(Table::meta))
    if (key.size() > 1) ++there[key[0]];
  there.erase('r');  // requests are kept for a day
  there.erase('x');  // what is to go from Kubo an hour later
  if (there['w'] >= subjects_.size()) return "the meta table knows peers who are nobody";
  there.erase('w');  // where others were
  if (there['e'] > expected['c']) return "the meta table knows of channels that are none";
  there.erase('e');  // only where something went
  if (there['F'] > expected['c']) return "the meta table has a first sync of no channel";
  there.erase('F');
  if (there['W'] > expected['c']) return "the meta table has left members of no channel";
  there.erase('W');
  there.erase('m');  // only of lists that began anew
  if (there['q'] > expected['l'] || there['o'] > expected['c'])
    return "the meta table has compaction records of lists or channels that do not exist";
  there.erase('q');
  for (const char kind : {'A', 'C', 'H', 'K', 'V', 'X', 'Y'}) there.erase(kind);  // Of rescue.
  there.erase('o');
  std::erase_if(expected, [](const auto& item) { return item.second == 0; });
  if (there != expected) {
    std::string out = "the meta table has";
    for (const auto& [kind, count] : there) out += fmt::format(" {} of {},", count, kind);
    out += " and has to have";
    for (const auto& [kind, count] : expected) out += fmt::format(" {} of {},", count, kind);
    return out;
  }
  for (const Table table : {Table::nodes, Table::state, Table::index, Table::outbox})
    for (const auto& [key, value] : disk.table(table))
      if (!facts.mirrors.contains(read_be32(key)))
        return fmt::format("table {} has a row of a channel that was left",
                           static_cast<int>(table));
  return {};
}

// Who was revoked, and reads no more, cannot open the current key, whatever they have heard.
void Checker::check_secrets(const std::vector<size_t>& connected) {
  const Sound sound;
  for (auto& [cid, facts] : channels_) {
    if (facts.is_public) continue;
    evaluate(facts);
    for (const size_t r : connected) {
      const Mirror* mirror = mirror_of(r, cid);
      if (!mirror || !mirror->members || !mirror->members->readable()) continue;
      const access::Membership& members = *mirror->members;
      const access::Epoch& current = *members.current_epoch();
      if (facts.hostile_epochs.contains(current.cid) || members.wants_epoch() ||
          !knows_shares(facts, mirror->fed, current.key))
        continue;
      for (size_t i = 0; i < facts.opened.size(); ++i) {
        const access::Epoch* epoch = facts.given[i].epoch(current.cid);
        if (!epoch || epoch->secret.empty() || !lost_the_key(cid, members, mirror->fed, i))
          continue;
        fail("secret",
             fmt::format("{} has the current key, of {}, and may not",
                         i < subjects_.size() ? name(i) : "the enemy", shown(current.cid)));
      }
      break;  // all others see the same
    }
  }
}

void Checker::check_all(const std::vector<size_t>& connected) {
  check_secrets(connected);
  check_tickets(connected);
  std::map<std::pair<ipld::Cid, std::set<Bytes>>, std::pair<size_t, std::map<Bytes, Bytes>>> dumps;
  for (const size_t r : connected) {
    const Disk& disk = *subjects_[r].disk;
    size_t nodes = 0;
    for (const auto& [number, mirror] : replicas_[r].mirrors) {
      if (std::string wrong =
              mirror.model.compare_all(RawState(disk, number), subjects_[r].wall_ms());
          !wrong.empty())
        return fail("state", name(r) + ": " + wrong);
      for (const auto& [id, chain] : mirror.chains)
        nodes += chain.size() - mirror.lists.at(id).compacted.number;
      if (!reads(r, mirror) || std::ranges::any_of(mirror.lists, [&](const auto& item) {
            return stuck(mirror, item.first, connected);
          }))
        continue;
      check_survivors(r, mirror, connected);
      std::map<Bytes, Bytes> dump;
      const Bytes prefix = engine::channel_prefix(number);
      for (const engine::Table table : {engine::Table::state, engine::Table::index})
        for (auto it = disk.table(table).lower_bound(prefix);
             it != disk.table(table).end() && it->first.starts_with(prefix); ++it)
          dump[Bytes(1, static_cast<char>(table)) + it->first.substr(prefix.size())] = it->second;
      // Conflicts hold the time of their arrival. tables_sim compares them with its model.
      if (channels_.at(mirror.channel).type == "doc")
        std::erase_if(dump, [](const auto& row) {
          return row.first.starts_with(static_cast<char>(engine::Table::index)) &&
                 types::is_conflict_key(BytesView(row.first).substr(1));
        });
      std::set<Bytes> alike = unshared_keys(mirror);
      for (const auto& [id, record] : mirror.lists)  // what went from one of them is in no index
        if (record.compacted.number > 0) {
          Bytes gone(id.view());
          append_be64(gone, record.compacted.number);
          alike.insert(gone);
        }
      // `difference` rejects orphans wherever an admin can re-append them.
      for (const ipld::Cid& cid : mirror.orphans) alike.emplace(cid.bytes());
      const auto [it, fresh] = dumps.try_emplace({mirror.channel, alike}, r, dump);
      if (fresh || it->second.second == dump) continue;
      const auto differs = std::ranges::mismatch(dump, it->second.second);
      const auto& at = differs.in1 == dump.end() ? differs.in2 : differs.in1;
      return fail(
          "equal",
          fmt::format("{} and {} applied the same and show different states ({} "
                      "and {} rows, from {} of table {} on)",
                      name(r), name(it->second.first), dump.size(), it->second.second.size(),
                      hex(BytesView(at->first).substr(1)), static_cast<int>(at->first[0])));
    }
    if (disk.table(engine::Table::nodes).size() != nodes)
      return fail("growth", name(r) + " keeps nodes of channels that it has left");
    if (const std::string wrong = rows(r); !wrong.empty())
      return fail("growth", name(r) + ": " + wrong);
    for (const Acknowledged& ack : replicas_[r].acknowledged) {
      if (ack.may_be_lost || forked(ack.at.list, ack.at.position.number)) continue;
      const Mirror* mirror = mirror_of(r, ack.channel);
      const bool held = mirror && holds(*mirror, ack.at);
      if ((held || (mirror && mirror->forgotten.contains(ack.at.list))) &&
          excused(r, *mirror, ack.at))
        continue;
      // The list was taken back, and nobody had it any more. check_survivors covers its writes.
      if (mirror && mirror->forgotten.contains(ack.at.list) && find(ack.at)->was_erased) continue;
      // Who may not read any more need not show it.
      if (!held || (mirror->lists.at(ack.at.list).applied.number < ack.at.position.number &&
                    (reads(r, *mirror) || mirror->lists.at(ack.at.list).name.control) &&
                    !stuck(*mirror, ack.at.list, connected)))
        return fail("lost", fmt::format("{} lost the acknowledged write at number {} of list {}",
                                        name(r), ack.at.position.number, short_list(ack.at.list)));
    }
  }
}

}  // namespace ptwop::sim
