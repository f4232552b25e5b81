#include "engine/channel/core.h"

#include "access/admin_list.h"
#include "base/mutant.h"

namespace ptwop::engine {

ChannelCore::ChannelCore(const Shared& shared, uint32_t its_number, ChannelRecord its_record)
    : world(shared.world),
      reach(shared.reach),
      outbox(shared.outbox),
      number(its_number),
      record(std::move(its_record)),
      view(std::make_shared<ChannelView>()),
      lists(world, number, record.cid),
      again(world, number, membership),
      talk(world, reach, record.cid, lists.holdings(), membership,
           read_be64(world.ports.entropy.bytes(8))),
      bulk(world, shared.bulk, record.cid, lists) {
  talk.replicator().use_summary(lists.summary());
  view->state = view->number = number;
  view->name = record.name;
  view->address = "/ptwop/" + record.cid.text();
  view->cid = record.cid;
}

void ChannelCore::break_turn(const Error& error) const {
  if (world.turn.broken) return;
  world.turn.broken = error;
  if (error.code == Code::corrupt) world.turn.damaged = number;
}

void ChannelCore::put_large(std::vector<Block> blocks, std::vector<sync::LargeNode> names) const {
  world.turn.at_commit.emplace_back([&to = outbox, channel = number, blocks = std::move(blocks),
                                     names = std::move(names)]() mutable {
    to.put_large(channel, std::move(blocks), std::move(names));
  });
}

const types::CrdtType* ChannelCore::type() const {
  const types::Type* known = membership ? types::find_type(membership->manifest().type) : nullptr;
  return known ? &types::crdt_of(*known) : nullptr;
}

bool ChannelCore::may_reappend(const list::Node& node) const {
  return (node.list.writer == world.me.key() && !access::is_admin_list(node.list)) ||
         membership->is_admin(world.me.key());
}

bool ChannelCore::is_carrier(const list::PublicKey& key) const {
  const sync::Peer* peer = talk.replicator().find_peer(key);
  return peer && peer->is_carrier() && key != world.me.key() && is_member(key);
}

bool ChannelCore::is_sensor(const list::PublicKey& key) const {
  const sync::Peer* peer = talk.replicator().find_peer(key);
  return peer && peer->is_sensor;
}

bool ChannelCore::has_left(const list::PublicKey& key) const {
  const sync::Peer* peer = talk.replicator().find_peer(key);
  return peer ? peer->left_ms.has_value() : left_members.contains(key);
}

bool ChannelCore::keeps_copy(const list::PublicKey& key) const {
  if (!membership || key == world.me.key() || has_left(key)) return false;
  return is_member(key) || (membership->manifest().is_public && !membership->was_revoked(key));
}

bool ChannelCore::is_cut_off(const list::PublicKey& writer, const list::At& at) const {
  const ListState* list = lists.find(at.list);
  if (!list) return membership->is_cut_off(writer, at);
  return list->revoked && at.position.number > list->record.limit;
}

Result<std::optional<list::Node>> ChannelCore::counted(const Place& place,
                                                       const list::Node* known) const {
  if (PTWOP_MUTANT(again_before_accepted) && again.any(place.list))
    if (auto first = again.at(place); first && *first) return first;
  if (const ListRecord* list = lists.record(place.list); list && list->applies(place.number)) {
    PTWOP_TRY(list::Node node, lists.node(place.list, place.number));
    if (node.time == place.time) return std::optional(std::move(node));
  }
  if (!again.any(place.list)) return std::optional<list::Node>();
  return again.at(place, {}, known);
}

}  // namespace ptwop::engine
