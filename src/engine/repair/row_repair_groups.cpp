// The part of RowRepair that repairs Raft groups.
#include <cassert>

#include "engine/common/databases.h"
#include "engine/common/directory.h"
#include "engine/repair/row_repair.h"
#include "raft/message.h"
#include "types/placement.h"

namespace ptwop::engine {
namespace {

/// Returns the last entry of the unbroken log that follows the group's base. Entries that are not
/// known to be committed may stem from after lost commits. Only an unchanged term proves that such
/// an entry continues this log.
Result<raft::Point> find_log_end(const StoreReader& store, const GroupHome& home,
                                 const GroupRecord& group) {
  for (raft::Point last = group.base;;) {
    PTWOP_TRY(const auto row,
              store.get(Table::nodes, node_key(home.number, home.log, last.index + 1)));
    const auto entry = raft::entry_from(row.value_or(Bytes()), last.index + 1);
    if (!entry || (entry->at.index > group.committed && entry->at.term != last.term)) return last;
    last = entry->at;
  }
}

}  // namespace

Result<bool> RowRepair::repair_groups(RepairedChannel& channel) {
  PTWOP_TRY(const auto homes, read_group_homes(store_, channel.number, channel.record.cid));
  const StateView main(store_, homes.at("").state);
  PTWOP_TRY(const auto kept, kept_databases(store_, channel.number));
  for (const auto& [state, partition] : kept) owned_.insert(state);
  bool touched = false;
  for (const auto& [name, home] : homes) {
    owned_.insert({home.number, home.state});
    // A state that a snapshot has replaced may be left under the log's number.
    if (home.state != home.number && !kept.contains(home.number))
      PTWOP_CHECK(erase_state(home.number));
    const auto placement = types::placement(main, name);
    const auto voters =
        placement && *placement ? (*placement)->voters : std::vector{world_.me.key()};
    PTWOP_TRY(const bool repaired, repair_group(channel, home, voters));
    touched |= repaired;
  }
  return touched;
}

/// `voters` are assumed if the group's record is lost.
Result<bool> RowRepair::repair_group(RepairedChannel& channel, const GroupHome& home,
                                     std::vector<list::PublicKey> voters) {
  const bool suspect = input_.suspects.contains(channel.number);
  const bool state_damaged = suspect || is_state_damaged(home.state);
  const bool record_damaged =
      suspect || is_meta_damaged({Meta::group, Meta::forgotten_version}, home.number) ||
      is_meta_damaged({Meta::partition}, channel.number);
  const bool log_damaged = damage_.touches(Table::nodes, channel_prefix(home.number));
  const bool chunks_damaged = log_damaged || is_meta_damaged({Meta::kept_snapshot}, home.number);
  if (!damage_.commits_lost && !state_damaged && !record_damaged && !chunks_damaged) return false;

  PTWOP_TRY(const auto row, store_.get(Table::meta, meta_key(Meta::group, home.number)));
  const auto stored = decode_group(row.value_or(Bytes()));
  GroupRecord group = stored ? *stored : GroupRecord{.members = {std::move(voters), {}}};
  const auto key_of = [&](uint64_t index) { return node_key(home.number, home.log, index); };
  const auto is_damaged_from = [&](uint64_t index) {
    return damage_.touches({Table::nodes, key_of(index), key_of(UINT64_MAX)});
  };
  // Entries that are applied are no longer needed.
  if (const uint64_t applied = group.applied.number; is_damaged_from(group.base.index + 1) &&
                                                     applied > group.base.index &&
                                                     !is_damaged_from(applied)) {
    PTWOP_TRY(const auto bytes, store_.get(Table::nodes, key_of(applied)));
    if (const auto entry = raft::entry_from(bytes.value_or(Bytes()), applied))
      group.base = entry->at;
  }

  uint64_t last = UINT64_MAX;
  if (!stored || record_damaged || is_damaged_from(group.base.index + 1) ||
      (state_damaged && group.base.index > 0)) {
    group.base = kSalvagedBase;
    last = group.committed = kSalvagedBase.index;
    group.applied = {kSalvagedBase.index, 0};
    group.lost_log = true;
    channel.has_partial_state |= state_damaged;
  } else {
    if (state_damaged) {  // The log is complete, and is applied again.
      PTWOP_CHECK(erase_state(home.state));
      group.applied = {};
    }
    if (damage_.commits_lost) {
      PTWOP_TRY(const raft::Point end, find_log_end(store_, home, group));
      last = end.index;
      group.lost_log = true;
    }
  }
  channel.loss.uncertain |= damage_.commits_lost || channel.has_partial_state;

  // A replica that loses the end of its log must know that, or it could vote for a shorter one.
  assert(last == UINT64_MAX || group.lost_log);
  const Bytes base_key = key_of(group.base.index), last_key = key_of(last);
  PTWOP_CHECK(each_row(
      store_, Table::nodes, list_prefix(home.number, home.log), [&](BytesView key, BytesView) {
        return key > base_key && key <= last_key ? Result<void>() : rows_.erase(Table::nodes, key);
      }));
  if (chunks_damaged || group.lost_log) {
    PTWOP_CHECK(rows_.erase_prefix(Table::meta, meta_key(Meta::kept_snapshot, home.number)));
    PTWOP_CHECK(rows_.erase_prefix(Table::nodes, list_prefix(home.number, kept_chunks_id())));
  }
  PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::group, home.number), encode(group)));
  return true;
}

}  // namespace ptwop::engine
