#include "app/backup.h"

#include "base/log.h"
#include "engine/common/records.h"
#include "engine/consensus/verify_groups.h"
#include "store/backup.h"

namespace ptwop::app {

Result<rpc::BackupDone> back_up(const store::DataFolder& folder, store::RocksStore& store,
                                const rpc::Backend& backend, const rpc::BackupRequest& wanted) {
  store::BackupOptions options{
      .keep = wanted.keep, .check_source = backend.disk.check, .force = wanted.force};
  PTWOP_TRY(options.awaits_lost_writes, engine::has_loss_records(store));
  PTWOP_TRY(options.accepted_loss_ms, engine::last_accepted_loss_ms(store));
  const auto channels = backend.directory->all();
  for (const auto& [name, channel] : channels) {
    store::BackupChannel& its = options.channels[store::backup_channel_id(channel->address)];
    its.nodes = channel->nodes;
    if (!channel->has(types::Feature::consensus)) continue;
    PTWOP_TRY(its.sound, engine::are_groups_sound(store, *channel));
  }
  const auto progress = [&](uint64_t done, uint64_t all) {
    backend.progress->tell(done, all);
    return !backend.ending();
  };
  PTWOP_TRY(const auto done, store::back_up(folder, store, backend.identity, wanted.to,
                                            backend.clock->wall_ms(), progress, options));
  for (const auto& [name, channel] : channels)
    channel->saved_nodes = options.channels.at(store::backup_channel_id(channel->address)).nodes;
  log::info("app", "backed up",
            {{"to", wanted.to}, {"bytes", done.bytes}, {"copied_bytes", done.copied_bytes}});
  return rpc::BackupDone{done.files,    done.bytes,       done.copied_files, done.copied_bytes,
                         done.identity, done.keep,        done.older,        done.damaged,
                         done.aside,    done.previous_ms, done.warning};
}

}  // namespace ptwop::app
