#include "engine/consensus/stored_position.h"

#include "engine/common/records.h"
#include "engine/consensus/group_record.h"

namespace ptwop::engine {

Result<std::optional<StoredPosition>> stored_position(const StoreReader& store,
                                                      const ChannelView& channel,
                                                      const std::string& partition,
                                                      const list::PublicKey& me) {
  constexpr std::optional<StoredPosition> kMissing;
  PartitionRecord home{.number = channel.number};
  if (!partition.empty()) {
    PTWOP_TRY(const auto row,
              store.get(Table::meta, meta_key(Meta::partition, channel.number, partition)));
    if (!row) return kMissing;
    PTWOP_TRY(home, decode_partition(*row));
  }
  PTWOP_TRY(const auto row, store.get(Table::meta, meta_key(Meta::group, home.number)));
  if (!row) return kMissing;
  PTWOP_TRY(const GroupRecord record, decode_group(*row));
  const list::ListId log = raft_log_id(channel.cid, partition, home.made);
  StoredPosition position{{log, record.applied}};
  if (record.lost_log || record.members.voters != std::vector{me} ||
      record.applied.number != record.committed)
    return std::optional(position);
  // A former leader may have committed entries after these, up to its own removal.
  PTWOP_TRY(const auto next,
            store.get(Table::nodes, node_key(home.number, log, record.committed + 1)));
  position.is_latest = !next;
  return std::optional(position);
}

}  // namespace ptwop::engine
