#include "engine/services/block_manager.h"

#include "base/log.h"
#include "base/mutant.h"

namespace ptwop::engine {

Result<void> BlockManager::open() {
  PTWOP_CHECK(garbage_.open());
  PTWOP_CHECK(outbox_.open());
  return pins_.open();
}

void BlockManager::show() {
  for (const auto& [number, channel] : channels_) on_loaded(number);
  pins_.release_others(channels_);
}

// The store does not say whether Kubo has completed a pin that was requested before the load.
void BlockManager::on_loaded(uint32_t channel) {
  name_roots(outbox_.roots(channel));
  pins_.wish(channel);
}

// Records roots that Kubo has stored, so that version vectors advertise them and they get pinned.
void BlockManager::name_roots(const std::vector<Rooted>& roots) {
  for (const Rooted& rooted : roots)
    if (Channel* channel = channels_.at(rooted.channel)) {
      channel->lists().set_root(rooted.list, rooted.position.number, rooted.root);
      pins_.wish(rooted.channel);
    }
}

void BlockManager::take(Channel& channel) {
  const uint32_t number = channel.view()->number;
  if (channel.membership() && !pins_.knows(number)) pins_.wish(number);
  const auto later = [&](const list::ListId& list) { return channel.bulk().fetches(list); };
  for (const auto& [list, upto] : channel.lists().take_packable(later)) {
    // The list's old root is obsolete. Update the pin now, or dropped nodes would stay pinned until
    // the next write.
    if (outbox_.held(number, channel.cid(), list, upto)) pins_.wish(number);
  }
}

void BlockManager::prepare() {
  outbox_.prepare();
  outbox_.save();
  pins_.release_left();
  for (const uint32_t number : pins_.due()) {
    Channel* channel = channels_.at(number);
    if (channel && channel->has_open_job()) continue;
    if (!channel || !channel->membership() || channel->quarantine())
      // Requested again when the manifest arrives or the next root is stored.
      pins_.drop_wish(number);
    else
      pins_.prepare(number, channel->cid(), channel->record().manifest, channel->lists().roots());
  }
}

void BlockManager::send() {
  outbox_.send();
  pins_.send();
  garbage_.send();
}

void BlockManager::put_again(uint32_t channel, const std::set<list::ListId>& lists) {
  outbox_.start_over(channel, &lists);
  pins_.again(channel, lists.empty());
}

void BlockManager::start_over() {
  for (const auto& [number, channel] : channels_) outbox_.start_over(number);
  outbox_.save();
}

void BlockManager::on_state(bool was_connected) {
  if (!world_.kubo.connected) return outbox_.on_offline();
  if (!was_connected) {
    outbox_.on_online();
    pins_.on_online();
  }
  for (const auto& [number, channel] : channels_) pins_.wish(number);
}

std::set<uint32_t> BlockManager::on_stored(uint64_t ticket, bool ok) {
  pins_.on_stored(ticket, ok);
  const Outbox::Stored stored = outbox_.on_stored(ticket, ok);
  std::set<uint32_t> out;
  for (const auto& [number, large] : stored.large) {
    if (Channel* channel = channels_.at(number)) channel->on_stored(large);
    out.insert(number);
  }
  name_roots(stored.roots);
  return out;
}

void BlockManager::on_pinned(const ipld::Cid& cid, bool ok) {
  const auto lacking = pins_.on_pinned(cid, ok);
  if (!lacking) return;
  log::warn("engine", "Kubo could not pin a channel; storing its blocks again",
            {{"channel", *lacking}});
  if (!PTWOP_MUTANT(lost_blocks_stay_lost)) outbox_.start_over(*lacking);
}

void BlockManager::add_to(EngineStats& stats) const {
  stats.outbox = outbox_.count();
  stats.outbox_stalled_ms = outbox_.stalled_ms();
  stats.pins = pins_.count();
  stats.bulk_blocks = bulk_.blocks;
}

}  // namespace ptwop::engine
