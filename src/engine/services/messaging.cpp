#include "engine/services/messaging.h"

#include <algorithm>

namespace ptwop::engine {

void Messaging::add(const ipld::Cid& channel, bool fresh) {
  transports_.topics.add(channel, fresh, world_.now_ms());
}

void Messaging::remove(const ipld::Cid& channel) {
  asked_ms_.erase(channel);
  if (transports_.topics.remove(channel)) world_.ports.gossip.unsubscribe(channel);
  if (world_.ports.connections) world_.ports.connections->keep(channel, {}, false);
}

uint64_t Messaging::topics_due_ms() const {
  // Without pubsub there is no need to rotate subscriptions, but other changes must still take
  // effect.
  const bool pubsub = world_.kubo.connected && world_.kubo.pubsub;
  return pubsub || !transports_.topics.scarce() ? transports_.topics.due_ms() : UINT64_MAX;
}

void Messaging::update_topics() {
  const uint64_t now = world_.now_ms();
  if (now < topics_due_ms()) return;
  if (transports_.topics.scarce())
    for (const auto& [number, channel] : channels_)
      if (channel->view()->read.exchange(false)) use(*channel);
  const auto changes = transports_.topics.update(now, world_.wall_ms());
  transports_.lane.on_topics(changes);
  for (const auto& [cid, open, again] : changes) {
    if (open)
      world_.ports.gossip.subscribe(cid);
    else
      world_.ports.gossip.unsubscribe(cid);
    Channel* channel = channels_.find(cid);
    if (!channel) continue;
    if (again) channel->talk().on_opened();
    wake(*channel);  // This also reschedules its next tick.
  }
}

void Messaging::ask(Channel& channel) {
  channel.talk().replicator().ask(world_.now_ms());
  use(channel);
  channels_.schedule(channel);
}

std::optional<Silence> Messaging::ask_if_silent(Channel& channel) {
  constexpr uint64_t kSilenceMs = 540'000;
  const uint64_t now = world_.now_ms();
  sync::Replicator& replicator = channel.talk().replicator();
  uint64_t seen_ms = 0;
  for (const auto& [key, peer] : replicator.peers()) seen_ms = std::max(seen_ms, peer.last_seen_ms);
  if (replicator.peers().empty() || now < seen_ms + kSilenceMs) return std::nullopt;
  replicator.ask(now);
  channels_.schedule(channel);
  uint64_t& asked_ms = asked_ms_[channel.cid()];
  if (asked_ms <= seen_ms) asked_ms = now;
  return Silence{now - seen_ms, now - asked_ms};
}

void Messaging::on_kubo(const KuboState& last) {
  const KuboState& now = world_.kubo;
  if (!now.connected || now.pubsub == (last.connected && last.pubsub)) return;
  for (const auto& [number, channel] : channels_) {
    if (!channel->talk().online()) continue;
    channel->talk().on_connected();
    wake(*channel);  // This also reschedules its next tick.
  }
}

void Messaging::prepare(const std::map<ipld::Cid, ChannelRef>& shown) {
  transports_.channels = channels_.size();
  if (world_.now_ms() < transports_.lane.due_ms()) return;
  std::vector<ipld::Cid> all;
  all.reserve(shown.size());
  for (const auto& [cid, view] : shown) all.push_back(cid);
  transports_.lane.update(all);
}

void Messaging::publish(const std::set<uint32_t>& changed) {
  awake_.insert(changed.begin(), changed.end());
  for (const uint32_t number : std::exchange(awake_, {}))
    if (Channel* channel = channels_.at(number)) {
      channel->publish();
      channels_.schedule(*channel);
    }
}

}  // namespace ptwop::engine
