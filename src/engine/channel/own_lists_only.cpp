#include "engine/channel/own_lists_only.h"

#include <algorithm>

namespace ptwop::engine {

Result<void> OwnListsOnly::load() {
  PTWOP_TRY(const auto marked, core_.load_row(Meta::own_lists_only));
  talk_.replicator().set_carries(!marked);
  return {};
}

void OwnListsOnly::begin() {
  turn_.txn.put(Table::meta, meta_key(Meta::own_lists_only, core_.number), {});
  talk_.replicator().set_carries(false);
}

void OwnListsOnly::advance(bool changed) {
  constexpr uint64_t kConfirmPauseMsMin = 10'000, kConfirmPauseMsMax = 3'600'000;
  if (core_.carries()) return;
  const uint64_t now = world_.now_ms();
  if (membership_->readable()) {
    turn_.txn.erase(Table::meta, meta_key(Meta::own_lists_only, core_.number));
    talk_.replicator().set_carries(true);
    ask_at_ms_ = UINT64_MAX;
    return talk_.replicator().ask(now);
  }
  // Nobody has the first node of a compacted list, which would tell that it is a data list.
  if (!std::exchange(knows_compactions_, true) || changed)
    for (const auto& [id, compaction] : membership_->compactions())
      if (!lists_.find(id)) talk_.replicator().ignore(id);
  if (drop_ended()) {
    ask_at_ms_ = UINT64_MAX;
    ask_pause_ms_ = 0;
  } else if (ask_at_ms_ == UINT64_MAX || now >= ask_at_ms_) {
    talk_.replicator().ask(now);
    ask_pause_ms_ = std::clamp(2 * ask_pause_ms_, kConfirmPauseMsMin, kConfirmPauseMsMax);
    ask_at_ms_ = now + ask_pause_ms_;
  }
}

bool OwnListsOnly::relies_on_streams() {
  constexpr uint64_t kStreamWaitMs = 10'000;
  const list::PublicKey& me = world_.me.key();
  if (!core_.is_member(me) || !core_.type() || !core_.type()->is_crdt()) return false;
  const auto is_carrier = [&](const auto& item) {
    const auto& [key, peer] = item;
    return key != me && peer.clock_boot && !peer.has_own_lists_only && core_.is_member(key) &&
           core_.reaches(key);
  };
  if (!world_.kubo.connected || std::ranges::any_of(talk_.replicator().peers(), is_carrier)) {
    served_ms_ = world_.now_ms();
    return true;
  }
  return core_.reach.lane.may_open_streams() && world_.now_ms() < served_ms_ + kStreamWaitMs;
}

// The current list stays even if it has ended, because the writer would continue it from node 1.
bool OwnListsOnly::drop_ended() {
  const list::ListId current = list::list_id(record_.cid, core_.own_list(false));
  sync::Replicator& replicator = talk_.replicator();
  bool dropped_all = true;
  for (const list::ListId& id : std::set(lists_.present())) {
    const ListRecord& list = lists_.find(id)->record;
    if (list.name.control || id == current || list.cut || list.limit != UINT64_MAX) continue;
    const auto holds_it = [&, end = list::At{id, list.held}](const auto& peer) {
      return peer.first != world_.me.key() && core_.is_member(peer.first) &&
             replicator.peer_has(peer.first, end);
    };
    if (std::ranges::none_of(replicator.peers(), holds_it)) {
      dropped_all = false;
      continue;
    }
    lists_.forget(id, false);
    replicator.ignore(id);
    replicator.ask(world_.now_ms());  // Its next clock makes the carriers stop counting this copy.
  }
  return dropped_all;
}

}  // namespace ptwop::engine
