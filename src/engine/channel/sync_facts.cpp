// Channel: how far this replica is behind, and which of its nodes no other replica has.
#include <algorithm>

#include "engine/channel/channel.h"
#include "engine/channel/relays.h"
#include "engine/common/derived.h"

namespace ptwop::engine {
namespace {

/// A replica without the read key never applies data nodes, so they are not counted.
uint64_t count_unapplied_nodes(const ChannelCore& core) {
  const bool readable = core.membership && core.membership->readable();
  uint64_t nodes = 0;
  for (const auto& [id, state] : core.lists.all())
    if (const ListRecord& list = state.record; readable || list.name.control)
      nodes += list.countable() - std::min(list.countable(), list.applied.number);
  return nodes;
}

/// True if the database of a `tables` channel lacks some merged rows.
Result<bool> is_database_behind(const ChannelCore& core) {
  const StateStore& store = core.world.ports.store;
  PTWOP_TRY(const auto head_row, store.get(Table::index, derived_head_key(core.number)));
  PTWOP_TRY(const DerivedHead head, decode_derived_head(head_row));
  PTWOP_TRY(const auto end_row, store.get(Table::index, journal_end_key(core.number)));
  PTWOP_TRY(const uint64_t end, decode_journal_end(end_row));
  // A channel that never had a row gets its pages only with the first query.
  return head.status.position != end ||
         (end > 0 && head.status.stage != DerivedStatus::Stage::complete);
}

/// True if a peer that would have any write that is missing here has reported what it holds.
bool has_peer_report(const ChannelCore& core) {
  if (!core.world.kubo.connected) return false;  // Newer writes could not be announced.
  const list::PublicKey& me = core.world.me.key();
  const sync::Replicator& replicator = core.talk.replicator();
  const bool is_mirrored = core.membership->manifest().is_public && replicator.wanted() == 0;
  // A member that carries only its own lists cannot speak for others. If all others are senders,
  // there may be no member that can.
  const bool has_only_senders =
      std::ranges::all_of(core.membership->members(), [&](const access::Member& member) {
        return member.id == me || member.role == access::Role::send;
      });
  return std::ranges::any_of(replicator.peers(), [&](const auto& item) {
    const auto& [key, peer] = item;
    if (peer.left_ms) return false;
    const bool is_member = key != me && peer.reported_as_member && core.is_member(key);
    if (peer.is_sensor) return is_member && has_only_senders;
    return (is_member || is_mirrored) &&
           (peer.has_reported() || core.world.now_ms() < peer.report_valid_until_ms);
  });
}

}  // namespace

list::ClockMap Channel::held_by_peers() const {
  list::ClockMap out;
  for (const auto& [key, peer] : core_.talk.replicator().peers()) {
    if (!core_.keeps_copy(key)) continue;
    for (const auto& [id, entry] : peer.clock) {
      const uint64_t there = entry.at.position.number;
      uint64_t& most = out[id].number;
      most = std::max(most, entry.cut ? std::min(entry.cut - 1, there) : there);
    }
  }
  return out;
}

uint64_t Channel::only_here_of(const list::ListId& id, const ListRecord& list,
                               const list::ClockMap& of_peers) const {
  if (list.name.control) return 0;
  uint64_t here = list.held.number;
  // No member reports what a revocation has cut off. Those nodes are listed as `cut_off` instead.
  if (here > list.limit && (list.name.writer != core_.world.me.key() || !has_undelivered_nodes(id)))
    here = list.limit;
  // Once a forked branch is re-appended, the nodes that carry it are counted instead.
  if (list.cut && here >= list.cut)
    if (const auto is_carried = core_.again.has({id, list.held}); is_carried && *is_carried)
      here = list.cut - 1;
  // Compacted nodes are represented by their copies, except in lists of sums.
  uint64_t there = core_.rules().keeps_copies ? list.compacted.number : 0;
  if (is_confirmed_earlier(id)) there = list.countable();
  if (const auto reported = of_peers.find(id); reported != of_peers.end())
    there = std::max(there, reported->second.number);
  return here - std::min(here, there);
}

uint64_t Channel::only_here() const {
  const list::ClockMap of_peers = held_by_peers();
  uint64_t nodes = 0;
  for (const auto& [id, state] : core_.lists.all())
    nodes += only_here_of(id, state.record, of_peers);
  return nodes;
}

bool Channel::is_deserted() const {
  if (!core_.membership) return false;
  auto others = core_.membership->members();
  std::erase_if(others, [this](const auto& member) { return member.id == core_.world.me.key(); });
  return !others.empty() &&
         std::ranges::all_of(others, [this](const auto& one) { return core_.has_left(one.id); });
}

void Channel::add_sync_facts(ChannelInfo& to) const {
  const sync::Replicator& replicator = core_.talk.replicator();
  const auto is_void = [this](const list::ListId& id) { return will_never_arrive(id); };
  to.missing = replicator.missing(is_void);
  to.missing_for_ms = replicator.stalled_ms(core_.world.now_ms(), is_void);
  to.only_here = only_here();
  if (!core_.membership || core_.quarantine) return;
  const access::Membership& membership = *core_.membership;
  const list::PublicKey& me = core_.world.me.key();
  to.is_deserted = is_deserted();
  to.unapplied = count_unapplied_nodes(core_);
  if (core_.is_derived() && membership.readable()) {
    const auto is_behind = is_database_behind(core_);
    to.deriving = !is_behind || *is_behind;
  }
  // Without a role or the key, the members' reports say nothing about what can be read here.
  if (!membership.readable() && !is_keyless(membership.role(me))) return;
  const bool is_only_member = membership.members().size() == 1 && core_.is_member(me);
  to.alone = is_only_member && (!membership.manifest().is_public || replicator.peers().empty());
  to.checked = is_only_member || has_peer_report(core_);
}

}  // namespace ptwop::engine
