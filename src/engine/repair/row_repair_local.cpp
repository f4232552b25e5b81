// The part of RowRepair for the rows that exist only on this device (common/row_kinds.h). It
// restores those that have a spare copy, and finds out which of the others may be lost.
#include "engine/repair/row_repair.h"

namespace ptwop::engine {

Result<void> RowRepair::restore_spare_rows() {
  for (const auto& [channel, copy] : input_.spare_copies)
    for (const Change& row : copy.rows) {
      // After lost commits, such a row could name a state that is lost with them, or still in use.
      const bool names_state = row.table == Table::meta && (is_meta(row.key, Meta::partition) ||
                                                            is_meta(row.key, Meta::kept_database));
      if (damage_.touches(row.table, row.key) || (damage_.commits_lost && !names_state))
        PTWOP_CHECK(rows_.add(row));
    }
  return rows_.flush();
}

Result<bool> RowRepair::find_lost_state(RepairedChannel& channel, const types::Type* type) {
  const uint32_t number = channel.number;
  const auto copy = input_.spare_copies.find(number);
  if (copy != input_.spare_copies.end() && copy->second.kinds_in_use) {
    for (const char byte : *copy->second.kinds_in_use) {
      const auto kind = row_kind(Meta{byte});
      if (kind && (damage_.commits_lost || is_meta_damaged({Meta{byte}}, number)))
        (kind->if_lost == IfLost::problem ? channel.lost_data : channel.lost_notes)
            .insert(Meta{byte});
    }
  } else {
    channel.lacks_spare_copy =
        is_meta_damaged(meta_kinds([](const RowKind& kind) {
                          return kind.exists_only_here() && kind.owner != RowOwner::daemon;
                        }),
                        number);
    if (type && type->has(types::Feature::own_schema) &&
        is_meta_damaged({Meta::own_schema}, number)) {
      PTWOP_TRY(const auto schema, store_.get(Table::meta, meta_key(Meta::own_schema, number)));
      if (!schema) channel.lost_data.insert(Meta::own_schema);
    }
  }
  PTWOP_TRY(const auto kept, kept_databases(store_, number));
  for (const auto& [state, partition] : kept)
    if (is_state_damaged(state)) channel.lost_data.insert(Meta::kept_database);
  return channel.lacks_spare_copy || !channel.lost_data.empty() || !channel.lost_notes.empty();
}

}  // namespace ptwop::engine
