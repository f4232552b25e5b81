#include "engine/channel/arrivals.h"

#include <algorithm>

#include "base/limits.h"
#include "base/mutant.h"

namespace ptwop::engine {
namespace {

constexpr size_t kAnswerBytesMax = 2 << 20;
constexpr size_t kInKuboMax = 4096;
/// Maximum run of inline nodes verified with one signature.
constexpr size_t kRunMax = 512;
constexpr uint64_t kLargeAheadMax = 4096;

/// A clock that is not set follows the admins, or the writers and hubs until an admin is heard.
bool tells_time(const ChannelCore& core, const list::PublicKey& sender) {
  if (!core.membership || !core.is_member(core.world.me.key())) return false;
  const auto is_admin = [&](const auto& peer) { return core.membership->is_admin(peer.first); };
  const bool is_writer_or_hub = core.membership->may_write(sender) ||
                                core.membership->find_grant(sender, access::Role::relay);
  return core.membership->is_admin(sender) ||
         (is_writer_or_hub && std::ranges::none_of(core.talk.replicator().peers(), is_admin));
}

/// True if the two nodes that prove a fork have different predecessors, and the peer may hold the
/// other one. The fork then begins earlier, and both sides still apply nodes of their own branch.
bool may_fork_earlier(const Lists& lists, const sync::ClockEntry& theirs) {
  const auto found = theirs.cut ? lists.holdings().find(theirs.at.list) : lists.holdings().end();
  if (found == lists.holdings().end()) return false;
  const sync::Held& ours = found->second;
  if (ours.cut != theirs.cut || ours.position == theirs.at.position ||
      (ours.root_number + 1 == ours.cut && ours.root == theirs.root))
    return false;
  // After a read error, the peer's next clock repeats this check.
  const auto proof = lists.range({theirs.at.list, ours.cut, ours.cut}, kAnswerBytesMax);
  if (!proof || proof->size() != 2) return false;
  const auto one = list::decode(proof->front()), other = list::decode(proof->back());
  return one && other && one->prev != other->prev;
}

}  // namespace

void Arrivals::on_message(std::string_view from, const list::PublicKey* peer, BytesView bytes) {
  if (core_.quarantine) return;
  auto received =
      talk_.receive(from, peer, bytes, [this](const auto& key) { return core_.is_member(key); });
  if (!received) return;
  sync::Message& message = *received;
  const list::PublicKey& sender = message.sender;
  const bool by_stream = peer != nullptr;
  const auto* clock = std::get_if<sync::ClockMessage>(&message.body);
  if (clock) on_clock(message, by_stream);
  // On a stream, only a clock names the sender's Kubo.
  if (core_.is_member(sender) && (clock || !by_stream))
    contacts_.on_heard(sender, by_stream ? clock->peer : from);
  if (auto* nodes = std::get_if<sync::Nodes>(&message.body)) return on_nodes(*nodes, sender, from);
  if (const auto* want = std::get_if<sync::Want>(&message.body))
    return on_want(*want, sender, by_stream);
  if (const auto* redeem = std::get_if<sync::Redeem>(&message.body))
    return invitations_.take(*redeem, sender);
  if (const auto* direct = std::get_if<sync::Direct>(&message.body)) on_direct(*direct, sender);
}

void Arrivals::on_nodes(sync::Nodes& nodes, const list::PublicKey& sender, std::string_view from) {
  const uint64_t now = world_.now_ms();
  if (!nodes.manifest.empty()) roles_.take_manifest(nodes.manifest);
  const bool from_member = core_.is_member(sender);
  for (const sync::LargeNode& large : nodes.large) {
    if (!is_useful(large, from_member)) continue;
    if (talk_.fetch(large.cid, from_member)) core_.get_block(large.cid, sender);
    talk_.replicator().on_named(sender, large.list, large.number);
  }
  const uint64_t refusals_before = world_.turn.refusals;
  // The sender evidently holds the nodes that it sends.
  std::map<list::ListId, list::At> there;
  if (membership_) there = take_nodes(std::move(nodes.nodes));
  const Bytes account = from_member ? Talk::account_of(sender) : Bytes(from);
  talk_.charge(account, world_.turn.refusals - refusals_before);
  talk_.replicator().on_nodes(sender, there, nodes.last, now);
}

bool Arrivals::is_useful(const sync::LargeNode& large, bool from_member) const {
  const ListState* state = lists_.find(large.list);
  const bool is_on_other_branch =
      fork_recovery_.follows(large.list) && large.number >= state->record.cut;
  if (is_on_other_branch || lists_.would_fork(large.list, large.number, large.cid)) return true;
  if (state) {
    const uint64_t held = state->record.held.number;
    return large.number > held && large.number - held <= kLargeAheadMax;
  }
  if (large.number == 1) return from_member || talk_.replicator().is_fetching(large.list);
  return from_member && core_.carries() && large.number > 1 && large.number <= kLargeAheadMax;
}

void Arrivals::on_clock(sync::Message& message, bool by_stream) {
  auto& clock = std::get<sync::ClockMessage>(message.body);
  const list::PublicKey& sender = message.sender;
  const uint64_t now = world_.now_ms();
  const bool from_member = core_.is_member(sender);
  if (from_member) writer_.note_own(clock);
  note_time(clock, sender);
  const bool from_admin = membership_ && membership_->is_admin(sender);
  const bool from_listener = core_.reach.lane.is_listener(sender, record_.cid);
  sync::Replicator& replicator = talk_.replicator();
  replicator.on_clock(message, from_member, now, world_.wall_ms(),
                      {by_stream, from_admin, from_listener});
  note_address(clock, sender, by_stream);
  clock_(sender);
  if (!from_member) return;
  for (const sync::ClockEntry& entry : clock.entries)
    if (may_fork_earlier(lists_, entry))
      replicator.on_branch({entry.at.list, {entry.cut - 1, 0}}, now);
  head_queries_.on_member_clock();
  if (from_admin) invitations_.on_admin_heard();
  if (replicator.wanted() == 0) return;
  core_.reach.topics.use(record_.cid, now);
  core_.bulk.offer(std::move(clock.roots));
}

void Arrivals::note_time(const sync::ClockMessage& clock, const list::PublicKey& sender) {
  const bool is_trusted = core_.is_member(sender) || invitations_.is_new_key_of_member(sender);
  const bool is_own_clock_set = world_.ports.clock.estimated_lead_ms() == 0;
  if (is_trusted && is_own_clock_set && sender != world_.me.key())
    world_.trusted_clock.on_member_clock(clock.wall_ms);
  if (tells_time(core_, sender)) world_.ports.clock.note_heard(clock.wall_ms);
}

void Arrivals::note_address(const sync::ClockMessage& clock, const list::PublicKey& sender,
                            bool by_stream) {
  const bool from_sensor = core_.is_sensor(sender);
  if (from_sensor && !core_.carries()) return;  // Two sensors have nothing for each other.
  // Non-members of a private channel use aliases on the topic, and an alias cannot be dialled.
  const bool from_member = core_.is_member(sender);
  const bool is_private = membership_ && !membership_->manifest().is_public;
  if (is_private && !from_member && !by_stream) return;
  core_.reach.lane.learn(sender, record_.cid, clock.peer, from_member, !from_sensor);
}

void Arrivals::on_want(const sync::Want& want, const list::PublicKey& sender, bool by_stream) {
  const bool from_member = core_.is_member(sender);
  const bool is_for_this_run = want.to_boot == 0 || want.to_boot == world_.boot;
  if (want.to == world_.me.key() && is_for_this_run) {
    if (from_member) core_.reach.topics.use(record_.cid, world_.now_ms());
    return serve(want, sender);
  }
  if (from_member && !by_stream) talk_.replicator().on_overheard(want, world_.now_ms());
}

void Arrivals::on_direct(const sync::Direct& direct, const list::PublicKey& sender) {
  if (direct.to != world_.me.key()) return;
  if (Contacts::is_for(direct.bytes)) return contacts_.on_message(sender, direct.bytes);
  if (HeadQueries::is_for(direct.bytes)) return head_queries_.on_message(sender, direct.bytes);
  direct_(sender, direct.bytes);
}

// Offers received nodes to their lists. Returns the highest position received for each list.
std::map<list::ListId, list::At> Arrivals::take_nodes(std::vector<Bytes> blocks) {
  std::map<list::ListId, list::At> there;
  // Held back until we know whether the next node continues its run.
  std::optional<Arrived> last;
  size_t run = 0;
  const auto take_last = [&](bool more) {
    if (writer_.is_writing(last->node))
      world_.refuse("own_list");
    else
      lists_.offer(std::move(last->node), std::move(last->block), *membership_, more);
  };
  for (Bytes& block : blocks) {
    if (!core_.ok_or_break(world_.budget.step())) break;
    auto node = list::decode(block);
    if (!node) {
      world_.refuse(node.error().code == Code::too_large ? "oversized" : "not_canonical");
      break;  // Ignore the rest of a message that contains a malformed node.
    }
    if (!core_.carries() && !node->list.control && !lists_.find(node->id)) {
      // A list's ID is the hash of its name, so nobody can pass a control list off as data.
      talk_.replicator().ignore(node->id);
      continue;
    }
    const list::At at = node->at();
    list::At& known = there[at.list];
    if (known.position.number <= at.position.number) known = at;
    const bool follows = last && last->node.id == at.list &&
                         last->node.number + 1 == at.position.number && run + 1 < kRunMax;
    run = follows ? run + 1 : 0;
    if (last) take_last(follows);
    last = Arrived{std::move(*node), std::move(block)};
  }
  if (last) take_last(false);
  return there;
}

void Arrivals::on_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  const bool expected = talk_.fetched(cid);
  core_.bulk.on_block(cid, block);
  if (core_.quarantine || !block) return;
  if (cid == record_.cid)
    roles_.take_manifest(*block);
  else if (membership_ && expected)
    take_nodes({*block});
}

void Arrivals::serve(const sync::Want& want, const list::PublicKey& requester) {
  if (PTWOP_MUTANT(never_serve)) return;
  std::vector<Bytes> blocks;
  std::vector<Block> large;
  std::vector<sync::LargeNode> names, ready;
  size_t bytes = 0;
  // Send control lists first: the receiver must know the writers' roles before it accepts their
  // data.
  std::vector<sync::Range> ranges = want.ranges;
  std::ranges::stable_partition(ranges, [this](const sync::Range& range) {
    const ListState* state = lists_.find(range.list);
    return state && state->record.name.control;
  });
  for (const sync::Range& range : ranges) {
    auto part = lists_.range(range, kAnswerBytesMax - bytes);
    if (!part) return core_.break_turn(part.error());
    for (Bytes& block : *part) {
      bytes += block.size();
      if (block.size() <= limits::kInlineNodeBytesMax) {
        blocks.push_back(std::move(block));
        continue;
      }
      const auto node = list::decode(block);
      if (!node) continue;
      const sync::LargeNode name{node->id, node->number, node->cid};
      if (in_kubo_.contains(node->cid)) {
        ready.push_back(name);
      } else {
        names.push_back(name);
        large.push_back({node->cid, std::move(block)});
      }
    }
    if (bytes >= kAnswerBytesMax) break;
  }
  const bool all = large.empty();
  if (!all) core_.put_large(std::move(large), std::move(names));
  talk_.answer(requester, std::move(blocks), std::move(ready), all,
               want.manifest && membership_ ? record_.manifest : Bytes{});
}

void Arrivals::on_stored(const std::vector<sync::LargeNode>& large) {
  for (const sync::LargeNode& node : large) {
    if (in_kubo_.size() >= kInKuboMax) in_kubo_.clear();
    in_kubo_.insert(node.cid);
    talk_.announce(node);
  }
}

// Control nodes come first in the file and are applied before the data nodes. Otherwise the data
// would have to wait for its grants, and the pending buffer is small.
Imported Arrivals::import_blocks(std::vector<Bytes> blocks, const std::function<void()>& apply,
                                 const std::function<void(list::Node)>& on_revoked) {
  Imported out;
  if (core_.quarantine || !membership_) return out;
  writer_.close_node();
  bool control = false;
  for (Bytes& block : blocks) {
    world_.budget.spend_bytes(block.size());
    if (!core_.ok_or_break(world_.budget.step())) break;
    auto node = list::decode(block);
    if (node && !node->list.control && std::exchange(control, false)) apply();
    const uint64_t refused = world_.turn.refusals;
    bool here = false;
    if (!node) {
      world_.refuse("not_canonical");
    } else {
      control |= node->list.control;
      const list::At at = node->at();
      const bool own = node->list.writer == world_.me.key();
      const ListState* state = lists_.find(at.list);
      here = state && (at.position.number <= state->record.held.number || state->record.cut);
      std::optional<list::Node> doubtful;
      if (!node->list.control && membership_->was_revoked(node->list.writer)) doubtful = *node;
      lists_.offer(std::move(*node), std::move(block), *membership_);
      if (doubtful) on_revoked(std::move(*doubtful));
      // A node beyond a fork in another writer's list is lost: only that writer can re-append it.
      state = lists_.find(at.list);
      if (!own && state && state->record.cut && at.position.number >= state->record.cut &&
          !keeps(at)) {
        ++out.cut_off;
        continue;
      }
    }
    if (world_.turn.refusals > refused)
      ++out.refused;
    else if (here)
      ++out.here;
  }
  out.held = lists_.index().totals().held;
  return out;
}

// True if exactly this node is stored, either in its list or as a re-appended copy.
bool Arrivals::keeps(const list::At& at) const {
  const auto node = lists_.node(at.list, at.position.number);
  const auto again = again_.has(at);
  return (node && node->cid.tag() == at.position.tag) || (again && *again);
}

}  // namespace ptwop::engine
