// The engine's handlers for events from Kubo, from peers and from the timer.
#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {

void Engine::on_message(const ipld::Cid& cid, std::string_view from, BytesView message) {
  if (Channel* channel = impl_->channels.find(cid))
    impl_->touch(*channel).on_message(from, nullptr, message);
}

void Engine::on_streams(bool on, const std::string& peer_id) {
  impl_->talks.lane().on_streams(on, peer_id);
}

void Engine::on_peer(const list::PublicKey& peer, bool up, BytesView binding,
                     uint64_t round_trip_ms) {
  impl_->talks.lane().on_peer(peer, up, binding, round_trip_ms);
  impl_->talks.blocks().on_peer(peer);
  if (up) return;
  for (const auto& [number, channel] : impl_->channels)
    if (RaftChannel* raft = as_raft(channel.get())) {
      raft->group().on_disconnected(peer);
      raft->partitions().each_awake([&](Group& its) { its.on_disconnected(peer); });
      raft->forwarder().on_disconnected(peer);
      impl_->channels.schedule(*channel);
    }
}

void Engine::on_peer_address(const list::PublicKey& peer, const std::string& id,
                             const std::string& address) {
  impl_->talks.lane().on_address(peer, id, address);
}

void Engine::on_dialled(const ipld::Cid& cid, const std::string& address) {
  if (Channel* channel = impl_->channels.find(cid))
    impl_->touch(*channel).contacts().on_dialled(address);
}

void Engine::on_peer_message(const list::PublicKey& peer, BytesView message) {
  Impl& e = *impl_;
  const Lane::Heard heard = e.talks.lane().receive(peer, message);
  for (const Lane::Incoming& in : heard.messages) {
    Channel* channel = e.channels.find(in.channel);
    if (!channel) continue;
    if (!BlockExchange::is_for(in.message)) {
      e.touch(*channel).on_message("stream " + Bytes(peer.view()), &peer, in.message);
      continue;
    }
    const access::Membership* membership = channel->membership();
    // Without the key, a hub cannot tell a reader from a stranger.
    const bool is_hub = membership && !membership->readable() && channel->carries() &&
                        membership->role(e.world.me.key()) == access::Role::send;
    const bool may_fetch = is_hub || (membership && membership->role(peer) != access::Role::none);
    e.talks.blocks().on_message(peer, in.channel, in.message, may_fetch);
  }
  for (Block& block : e.talks.blocks().take_arrived()) on_block(block.cid, std::move(block.bytes));
  for (const ipld::Cid& cid : heard.met) {
    Channel* channel = e.channels.find(cid);
    if (!channel) continue;
    if (RaftChannel* raft = as_raft(channel)) {
      raft->group().on_connected(peer);
      raft->partitions().each_awake([&](Group& its) { its.on_connected(peer); });
    }
    if (!e.talks.lane().listeners(cid).empty())
      channel->talk().replicator().on_connected(e.world.now_ms());
    e.talks.wake(*channel);
  }
}

void Engine::on_sent(const list::PublicKey& peer, uint64_t ticket, bool) {
  for (const ipld::Cid& cid : impl_->talks.lane().on_sent(peer, ticket))
    if (const Channel* channel = impl_->channels.find(cid)) impl_->talks.wake(*channel);
}

void Engine::on_published(const ipld::Cid& cid, bool ok) {
  Channel* channel = impl_->channels.find(cid);
  if (!channel) return;
  channel->talk().on_published(ok);
  impl_->talks.wake(*channel);
}

void Engine::on_block(const ipld::Cid& cid, const Result<Bytes>& block) {
  impl_->manifests_asked.erase(cid);
  if (block) {
    ++impl_->world.stats.blocks_fetched;
    impl_->in_kubo.on_fetched(cid);
  }
  for (const auto& [number, channel] : impl_->channels)
    if (channel->cid() == cid || channel->talk().is_fetching(cid) || channel->bulk().wants(cid))
      impl_->touch(*channel).on_block(cid, block);
}

void Engine::on_local_block(const ipld::Cid& cid, const Result<Bytes>& local) {
  BlockExchange& exchange = impl_->talks.blocks();
  exchange.on_local_block(cid, local);
  for (Block& block : exchange.take_arrived()) on_block(block.cid, std::move(block.bytes));
}

void Engine::on_blocks_progress() { impl_->in_kubo.bulk().progress_ms = impl_->world.now_ms(); }

void Engine::on_peer_progress(const list::PublicKey& peer) {
  impl_->talks.blocks().on_progress(peer);
  for (const auto& [number, channel] : impl_->channels)
    channel->talk().replicator().on_progress(peer, impl_->world.now_ms());
}

void Engine::on_contact(Contact own) { impl_->world.own_contact = std::move(own); }

void Engine::on_stored(uint64_t ticket, bool ok) {
  impl_->touched.merge(impl_->in_kubo.on_stored(ticket, ok));
}

void Engine::on_pinned(const ipld::Cid& cid, bool ok) { impl_->in_kubo.on_pinned(cid, ok); }

void Engine::on_removed(const std::vector<ipld::Cid>& gone) { impl_->in_kubo.on_removed(gone); }

void Engine::on_kubo(KuboState state) {
  Impl& e = *impl_;
  const KuboState last = std::exchange(e.world.kubo, state);
  e.talks.lane().refresh();
  e.in_kubo.on_state(last.connected);
  if (state.connected && !last.connected) e.manifest_at_ms = 0;
  e.talks.on_kubo(last);
}

void Engine::tick() {
  Impl& e = *impl_;
  for (Channel* channel : e.channels.take_due()) e.touch(*channel).tick();
  for (Channel* channel : e.channels.try_damaged())
    e.in_kubo.on_loaded(e.touch(*channel).view()->number);
  e.fetch_manifests();
  e.talks.blocks().tick();
  e.upkeep.tick();
}

void Engine::Impl::fetch_manifests() {
  constexpr uint64_t kManifestRetryMs = 10'000;
  const uint64_t now = world.now_ms();
  if (!world.kubo.connected || now < manifest_at_ms) return;
  manifest_at_ms = now + kManifestRetryMs;
  for (const auto& [number, channel] : channels)
    if (!channel->membership()) fetch_manifest(*channel);
}

void Engine::Impl::fetch_manifest(Channel& channel) {
  if (world.kubo.connected && manifests_asked.insert(channel.cid()).second)
    world.ports.blocks.get(channel.cid());
}

}  // namespace ptwop::engine
