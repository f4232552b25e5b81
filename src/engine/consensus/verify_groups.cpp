#include "engine/consensus/verify_groups.h"

#include "engine/common/databases.h"
#include "engine/common/records.h"
#include "engine/consensus/group_record.h"

namespace ptwop::engine {
namespace {

Result<void> check_log(const StoreReader& store, const GroupHome& home) {
  PTWOP_TRY(const auto row, store.get(Table::meta, meta_key(Meta::group, home.number)));
  if (!row) return {};  // No leader has contacted this replica yet.
  PTWOP_TRY(const GroupRecord group, decode_group(*row));
  for (uint64_t index = group.base.index + 1; index <= group.committed; ++index) {
    PTWOP_TRY(const auto entry, store.get(Table::nodes, node_key(home.number, home.log, index)));
    if (!entry || !raft::entry_from(*entry, index))
      return fail(Code::corrupt, "Raft log entry {} is missing or malformed", index);
  }
  return {};
}

}  // namespace

Result<std::vector<Problem>> check_groups(const StateStore& store, const ChannelView& channel,
                                          const Looked& looked) {
  const auto now = store.as_now();
  uint64_t bytes = 0;
  const auto check = [&](const GroupHome& home) -> Result<void> {
    PTWOP_CHECK(check_log(*now, home));
    const StateView state(*now, home.state);
    return each_row(
        *now, Table::state, channel_prefix(home.state),
        [&](BytesView key, BytesView value) -> Result<void> {
          PTWOP_CHECK(channel.type.load()->show(state, key.substr(kNumberBytes), value, 0));
          return looked(bytes += value.size());
        });
  };
  PTWOP_TRY(const auto homes, read_group_homes(*now, channel.number, channel.cid));
  std::vector<Problem> problems;
  for (const auto& [name, home] : homes) {
    const auto checked = check(home);
    if (checked) continue;
    if (checked.error().code != Code::corrupt) return checked.error();
    problems.push_back({.kind = "damaged", .list = home.log, .why = checked.error().message});
  }
  return problems;
}

Result<bool> are_groups_sound(const StoreReader& store, const ChannelView& channel) {
  PTWOP_TRY(const auto homes, read_group_homes(store, channel.number, channel.cid));
  for (const auto& [name, home] : homes)
    if (const auto group = read_group(store, home.number); group && group->base == kSalvagedBase)
      return false;
  PTWOP_TRY(const auto corrupt, corrupt_databases(store, channel.number));
  return corrupt.empty();
}

}  // namespace ptwop::engine
