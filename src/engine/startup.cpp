// Engine startup. All state is loaded from the local store.
#include "base/mutant.h"
#include "engine/common/records.h"
#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {

Changes boot_records(World& world) {
  return {
      {Change::Kind::put, Table::meta, meta_key(Meta::boot), be64(world.boot)},
      {Change::Kind::put, Table::meta, meta_key(Meta::trusted_clock), world.trusted_clock.save()}};
}

Result<bool> Engine::open(Origin origin) {
  World& world = impl_->world;
  PTWOP_TRY(const auto boot, world.ports.store.get(Table::meta, meta_key(Meta::boot)));
  // At least 2, so that a purge finds a free stamp below each deletion.
  world.stamp_tail = std::max<uint64_t>(2, 1 + (world.random() & 0x3fff));
  // Using the wall clock keeps the boot number increasing even if the data folder is an older copy.
  // If the clock is behind, the step is random: peers would take a repeated number for a replay.
  const uint64_t last_boot = boot && boot->size() == 8 ? read_be64(*boot) : 0;
  world.boot = world.wall_ms() > last_boot ? world.wall_ms() : last_boot + world.stamp_tail;
  // Formats 2 and 3 have no trusted clock, but their boot number is the time of the last start.
  PTWOP_TRY(const auto clock, world.ports.store.get(Table::meta, meta_key(Meta::trusted_clock)));
  world.trusted_clock.load(clock.value_or(Bytes()), last_boot ? last_boot : world.wall_ms());
  if (PTWOP_MUTANT(same_boot)) world.boot = 1;
  // On a full disk the daemon still serves reads. Until the number can be saved, only the clock
  // makes it increase.
  const auto kept = world.ports.store.commit(boot_records(world), true);
  if (!kept && kept.error().code != Code::disk_full) return kept.error();
  impl_->boot_due = !kept;
  impl_->origin = PTWOP_MUTANT(restored_goes_on) ? Origin::unchanged : origin;
  PTWOP_CHECK(impl_->talks.lane().open());
  PTWOP_CHECK(impl_->load());
  if (impl_->origin != Origin::unchanged && kept) {
    PTWOP_CHECK(impl_->commit());
    PTWOP_CHECK(impl_->load());
  }
  impl_->show_channels(false);
  for (const auto& [number, channel] : impl_->channels)
    if (const auto mark = world.ports.store.get(Table::meta, meta_key(Meta::first_sync, number));
        mark && *mark)
      impl_->begin_first_sync(*channel);
  return impl_->origin == Origin::unchanged;
}

// Loads all channels from the store. Runs at startup, and after a failed commit, when the in-memory
// state cannot be trusted.
Result<void> Engine::Impl::load() {
  channels.clear();
  PTWOP_TRY(const auto next, world.ports.store.get(Table::meta, meta_key(Meta::next_number)));
  world.next_number = next && next->size() == 4 ? read_be32(*next) : 1;
  PTWOP_TRY(const auto restored, world.ports.store.get(Table::meta, meta_key(Meta::restored)));
  world.restored_ms = restored && restored->size() == 8 ? read_be64(*restored) : 0;
  PTWOP_CHECK(in_kubo.open());
  std::map<uint32_t, ChannelRecord> records;
  const auto add = [&](BytesView key, BytesView value) -> Result<void> {
    auto record = decode_channel(value);
    if (key.size() != 5 || !record)
      return fail(Code::corrupt,
                  "a channel record is damaged: nothing was changed; restore the data folder "
                  "from a backup");
    records[read_be32(key.substr(1))] = std::move(*record);
    return {};
  };
  PTWOP_CHECK(try_scan(world.ports.store, Table::meta, meta_key(Meta::channel), add));
  for (auto& [number, record] : records) {
    auto made = make_channel(number, std::move(record));
    if (const auto known = shown.find(made->cid());
        known != shown.end() && known->second->number == number)
      made->adopt(known->second);
    if (const auto loaded = made->load(); !loaded) {
      if (loaded.error().code != Code::corrupt) return loaded.error();
      channels.quarantine(*made, loaded.error());
    }
    Channel& channel = channels.add(std::move(made));
    if (world.kubo.connected) channel.talk().on_connected();
    if (PTWOP_MUTANT(drop_outbox_at_start))
      channel.lists().take_packable([](const list::ListId&) { return false; });
    in_kubo.take(channel);
  }
  in_kubo.show();
  if (origin != Origin::unchanged) begin_anew();
  channels_changed = true;
  return {};
}

// Starts new lists in every channel after a restore. The old lists may have later nodes on other
// replicas, so continuing them would fork them.
void Engine::Impl::begin_anew() {
  for (const auto& [number, channel] : channels) channel->begin_anew(origin);
  in_kubo.start_over();
  world.restored_ms = world.wall_ms();
  world.turn.txn.put(Table::meta, meta_key(Meta::restored), be64(world.restored_ms));
  world.turn.sync_with_commit();
}

std::unique_ptr<Channel> Engine::Impl::make_channel(uint32_t number, ChannelRecord record) {
  const Shared shared{world, talks.reach(), in_kubo.outbox(), in_kubo.bulk(),
                      ephemeral_owners[number]};
  const auto manifest = access::read_manifest(record.manifest);
  const types::Type* type = manifest ? types::find_type(manifest->type) : nullptr;
  if (type && !type->is_crdt())
    return std::make_unique<RaftChannel>(shared, number, std::move(record));
  return std::make_unique<CrdtChannel>(shared, number, std::move(record));
}

void Engine::Impl::reload_as_raft(Channel& channel) {
  auto made = make_channel(channel.view()->number, channel.record());
  made->adopt(channel.view());
  if (const auto loaded = made->load(); !loaded)
    return channels.quarantine(channel, loaded.error());
  channels.remove(channel);
  Channel& now = channels.add(std::move(made));
  if (world.kubo.connected) now.talk().on_connected();
  touch(now);
  scheduler.release_lost();
}

// Updates the channel directory and the topic subscriptions to match the committed set of channels.
void Engine::Impl::show_channels(bool fresh) {
  if (std::exchange(channels_changed, false)) {
    auto gone = std::exchange(shown, {});
    for (const auto& [number, channel] : channels) {
      const ChannelRef& view = channel->view();
      shown[channel->cid()] = view;
      if (const auto it = gone.find(channel->cid()); it != gone.end()) {
        // The channel was left and joined again in the same turn.
        if (it->second != view) {
          directory.remove(it->second);
          directory.add(view);
        }
        gone.erase(it);
        continue;
      }
      directory.add(view);
      talks.add(*channel, fresh);
    }
    for (const auto& [cid, view] : gone) {
      directory.remove(view);
      talks.remove(cid);
    }
    talks.lane().refresh();
  }
  talks.update_topics();
}

}  // namespace ptwop::engine
