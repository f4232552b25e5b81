// Queries about a channel: what this replica holds, and what its peers hold.
#include "engine/channel/channel.h"

#include <algorithm>
#include <set>

#include "access/excerpt.h"
#include "base/limits.h"
#include "base/mutant.h"
#include "engine/channel/member_activity.h"
#include "engine/lists/side_list.h"

namespace ptwop::engine {
namespace {

/// Returns "" if the list is not cut off.
const char* why_cut_off(const ListState& list) {
  if (list.record.cut) return "fork";
  return list.revoked ? "revoked" : "";
}

/// The CID of a list's node, or of the manifest for number 0.
ipld::Cid cid_at(const ChannelCore& core, const list::ListId& id, const ListRecord& list,
                 uint64_t number) {
  if (number == 0) return core.record.cid;
  if (number == list.held.number) return list.head;
  // The node itself may have been erased.
  const auto next = core.lists.node(id, number + 1);
  return next ? next->prev : list.head;
}

/// Returns "" if the list has no root.
std::string root_text(const Lists& lists, const list::ListId& id) {
  const auto held = lists.holdings().find(id);
  if (held == lists.holdings().end() || !held->second.root) return "";
  return held->second.root.text();
}

}  // namespace

Result<bool> Channel::reached(const list::At& at) const {
  const ListState* list = core_.lists.find(at.list);
  if (!list) return false;
  const ListRecord& record = list->record;
  const auto never =
      fail(Code::unreachable,
           "the position will never be reached: it is on a discarded branch of a forked list");
  if (record.cut && at.position.number >= record.cut) {
    PTWOP_TRY(const bool counts, core_.again.has(at));
    if (counts || PTWOP_MUTANT(cut_is_reached)) return true;
    return never;
  }
  if (list->revoked && at.position.number > record.limit)
    return fail(Code::unreachable,
                "the position will never be reached: the writer's role was revoked before it");
  const bool readable = core_.membership && core_.membership->readable();
  const uint64_t here =
      readable || record.name.control ? record.applied.number : record.held.number;
  // If the list was compacted, the position may be on another branch, so look for a re-appended
  // copy.
  if (here < at.position.number) return record.is_gone() && readable ? core_.again.has(at) : false;
  if (at.position.number <= record.compacted.number) return true;
  PTWOP_TRY(const list::Node node, core_.lists.node(at.list, at.position.number));
  if (node.cid.tag() != at.position.tag) return never;
  // The channel is not readable yet, but the grant that makes it readable may still be in transit.
  // So also wait for the control nodes that this node depends on.
  return readable || record.name.control ||
         std::ranges::all_of(node.seen, [this](const list::At& seen) {
           const ListRecord* there = core_.lists.record(seen.list);
           return there && (!there->name.control || core_.lists.is_reached(seen) ||
                            (there->cut && seen.position.number >= there->cut));
         });
}

bool Channel::peer_has(std::string_view peer, const list::At& at) const {
  std::vector<list::At> places{at};
  // After a fork, the same number may refer to another branch. A peer has the node only if it has a
  // node that re-appends it.
  if (const ListRecord* list = core_.lists.record(at.list);
      list && list->cut && at.position.number >= list->cut) {
    auto writers = core_.again.writers(at);
    places = writers ? std::move(*writers) : std::vector<list::At>{};
  }
  return std::ranges::any_of(core_.talk.replicator().peers(), [&](const auto& item) {
    const bool counts =
        peer == "any" ? core_.keeps_copy(item.first) : access::did_from(item.first) == peer;
    return counts && std::ranges::any_of(places, [&](const list::At& place) {
             return core_.talk.replicator().peer_has(item.first, place);
           });
  });
}

std::vector<list::At> Channel::clock() const {
  std::vector<list::At> out;
  for (const auto& [id, state] : core_.lists.all())
    if (state.record.applied.number > 0 && !core_.feed.dropped()->contains(id))
      out.push_back({id, state.record.applied});
  return out;
}

bool Channel::differs(const list::ClockMap& since) const {
  return std::ranges::any_of(core_.lists.all(), [&](const auto& item) {
    const auto then = since.find(item.first);
    const uint64_t before = then == since.end() ? 0 : then->second.number;
    const ListRecord& record = item.second.record;
    if (core_.feed.dropped()->contains(item.first) || is_side_list(record)) return false;
    // A position in `since` that has not arrived here yet is not a change.
    return before != record.applied.number &&
           before <= std::max(record.held.number, record.applied.number);
  });
}

WatchView Channel::follow() const {
  core_.feed.note_read(core_.world.wall_ms());
  WatchView out{{}, core_.feed.dropped(), make_history(), core_.feed.generation()};
  constexpr size_t kViewListsMax = 2'048;  // No cursor has room for all positions of more.
  out.is_partial = out.generation && core_.lists.present().size() > kViewListsMax;
  if (out.is_partial) return out;
  for (const list::At& at : clock())
    if (const ListRecord* list = core_.lists.record(at.list); !list || !is_side_list(*list))
      out.clock[at.list] = at.position;
  return out;
}

std::optional<uint64_t> Channel::retention_ms() const {
  if (!core_.membership || !core_.membership->kept().forgets()) return std::nullopt;
  return std::max(core_.membership->kept().window_ms(), limits::kSeenWaitMs);
}

void Channel::add_space(ChannelInfo& to) const {
  const StateStore& store = core_.world.ports.store;
  const auto all = channel_prefix(core_.number);
  const auto in = [&](Table table, const Bytes& prefix) {
    return store.bytes_in(table, prefix, after_prefix(prefix));
  };
  const types::Type* type = core_.view->type;
  const auto past = type ? types::crdt_of(*type).past_prefix() : std::nullopt;
  const uint64_t index = in(Table::index, all);
  const uint64_t overwritten = past ? std::min(index, in(Table::index, all + Bytes(*past))) : 0;
  to.state_bytes = in(Table::state, all) + index - overwritten;
  to.nodes_bytes = in(Table::nodes, all) + overwritten + in(Table::meta, core_.again.prefix());
  for (const auto& [id, held] : core_.lists.holdings())
    if (held.root) {
      ++to.lists_in_kubo;
      to.kubo_bytes += store.bytes_in(Table::nodes, node_key(core_.number, id, 1),
                                      node_key(core_.number, id, held.root_number + 1));
    }
  to.staying = staying();
}

std::vector<Member> Channel::members() const {
  std::vector<Member> out;
  if (!core_.membership) return out;
  const auto activity = member_activity(core_);
  const auto behind = core_.view->members_behind();
  for (const access::Member& member : core_.membership->members()) {
    const MemberActivity& its = activity.at(member.id);
    out.push_back({access::did_from(member.id), std::string(access::role_name(member.role)),
                   member.since_ms, "", its.active_ms, its.is_silent, behind.contains(member.id)});
    if (member.id == core_.world.me.key())
      out.back().version = sync::kThisRelease.text();
    else if (const auto release = core_.reach.releases.of(member.id))
      out.back().version = release->text();
  }
  return out;
}

// A sensor stores only its own lists.
std::optional<uint64_t> Channel::last_write_ms(const list::PublicKey& member) {
  if (!core_.carries() && member != core_.world.me.key()) return std::nullopt;
  return last_writes_.time_ms(member);
}

UnreadyMembers Channel::unready() const {
  UnreadyMembers out;
  for (const access::Member& member : core_.membership->members()) {
    if (core_.reach.releases.is_refused(member.id))
      out.older.push_back(access::did_from(member.id));
    else if (member.id != core_.world.me.key() &&
             !core_.talk.replicator().peers().contains(member.id))
      out.unheard.push_back(access::did_from(member.id));
  }
  return out;
}

void Channel::add_lists(ChannelInfo& out, ShownLists shown) const {
  const bool readable = core_.membership && core_.membership->readable();
  const list::ClockMap of_peers = held_by_peers();
  for (const bool control : {false, true})
    for (const auto& [id, state] : core_.lists.all()) {
      const ListRecord& list = state.record;
      if (list.name.control != control || core_.feed.dropped()->contains(id)) continue;
      // Without the key, data nodes are held but not applied.
      const uint64_t count = readable || control ? list.applied.number : list.countable();
      out.nodes += count;
      const char* const cut = why_cut_off(state);
      const bool is_shown = *cut || (count > 0 && shown != ShownLists::cut_off);
      if (!is_shown) continue;
      out.lists.push_back({hex(id.view()), access::did_from(list.name.writer), control, count,
                           cid_at(core_, id, list, count).text(), cut, root_text(core_.lists, id),
                           only_here_of(id, list, of_peers)});
    }
}

void Channel::add_peers(ChannelInfo& out) const {
  const auto& peers = core_.talk.replicator().peers();
  std::set<uint64_t> members;  // Boot IDs of the peers that are members.
  for (const auto& [key, peer] : peers)
    if (peer.member) members.insert(peer.boot);
  for (const auto& [key, peer] : peers)
    // Skip a member's stale entry from before it was granted a role.
    if (peer.member || !members.contains(peer.boot))
      out.peers.push_back({access::did_from(key), peer.last_seen_wall_ms, peer.wall_lead_ms,
                           core_.reach.lane.reaches(key, core_.record.cid)});
}

void Channel::add_settings(ChannelInfo& out) const {
  const access::Membership& membership = *core_.membership;
  out.epoch = membership.generation();
  out.silent = silent_members(core_);
  const access::KeepOp kept = membership.kept();
  out.kept.history_ms = kept.history_ms;
  if (kept.keep_ms) out.kept.keep_ms = kept.keep_ms;
  if (kept.forgets() && core_.rules().drops_tombstones)
    out.kept.tombstone_ms = membership.tombstone_ms();
  if (core_.view->has(types::Feature::own_schema))
    out.upgrades = {membership.requires_upgrade(), membership.journal()};
  const auto all = membership.members();
  for (const access::Member& member : all) {
    if (!core_.reach.releases.is_refused(member.id)) continue;
    out.older.push_back(access::did_from(member.id));
    out.has_old_creator |= membership.is_creator(member.id);
  }
  if (const auto release = core_.talk.refused_newcomer()) out.old_newcomer = release->text();
  const auto admins = std::ranges::count(all, access::Role::admin, &access::Member::role);
  out.only_admin = all.size() > 1 && admins == 1 && membership.is_admin(core_.world.me.key());
}

ChannelInfo Channel::info(ShownLists shown) const {
  ChannelInfo out;
  out.channel = core_.view;
  if (const access::Ticket* ticket = unredeemed_ticket()) {
    out.ticket_expires_ms = ticket->expires_ms;
    out.ticket_role = access::role_name(ticket->role);
  }
  add_lists(out, shown);
  add_space(out);
  add_peers(out);
  if (core_.membership) {
    add_settings(out);
    add_losses(out);
  }
  out.late = {core_.marks.late_nodes, core_.marks.late_writer, core_.marks.late_seen_ms};
  out.carries = core_.carries();
  add_sync_facts(out);
  out.listening = core_.reach.topics.listens(core_.record.cid);
  out.root = root_text(core_.lists, list::list_id(core_.record.cid, core_.own_list(false)));
  if (core_.quarantine) out.damaged = core_.quarantine->message;
  out.outdated = core_.outdated || (core_.membership && !core_.type());
  return out;
}

void Channel::add_to(EngineStats& stats) const {
  const sync::Replicator& replicator = core_.talk.replicator();
  stats.waiting_nodes += core_.lists.waiting();
  stats.waiting_lists += core_.lists.waiting_lists();
  stats.outgoing += core_.talk.queued();
  stats.answers += core_.talk.answers();
  stats.fetching += core_.talk.fetching();
  stats.bulk_jobs += core_.bulk.jobs();
  stats.accounts += core_.talk.accounts();
  stats.wanted += replicator.wanted();
  stats.peers += replicator.peers().size();
  for (const auto& [key, peer] : replicator.peers())
    stats.told = std::max<uint64_t>(stats.told, peer.clock.size());
}

}  // namespace ptwop::engine
