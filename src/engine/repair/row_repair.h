// Turns the rows that were salvaged from a damaged store into a state that the engine can open:
// that of a replica that is behind (README.md).
#pragma once
#include <map>

#include "engine/common/records.h"
#include "engine/consensus/group_record.h"
#include "engine/repair/damage.h"
#include "engine/repair/row_writer.h"
#include "engine/turn/world.h"
#include "types/type.h"

namespace ptwop::engine {

/// What was done to a channel that the damage has touched.
struct RepairedChannel {
  uint32_t number = 0;
  ChannelRecord record;
  uint64_t fetched_nodes = 0;  ///< From Kubo.
  LossRecord loss;
  /// The old state is intact, and still shows the values of the missing nodes.
  bool has_old_state = false;
  /// The state of a Raft group lacks rows.
  bool has_partial_state = false;
  /// The kinds of local state that may be lost: those that hold users' data, and the others.
  std::set<Meta> lost_data, lost_notes;
  /// No spare copy tells which kinds of local state the channel had.
  bool lacks_spare_copy = false;
  /// The state is derived again, but the writes behind some conflicts may be compacted.
  bool may_lose_conflicts = false;
  bool may_keep_old_pin = false;  ///< Kubo could not be asked for the pins that the store has lost.
};

class RowRepair {
 public:
  RowRepair(World& world, const Rebuild& input) : world_(world), input_(input) {}

  /// Errors: those of the store, of Kubo and of the progress callback.
  Result<std::vector<RepairedChannel>> run();

 private:
  using Lists = std::map<list::ListId, ListRecord>;

  // row_repair.cpp
  Result<void> recover_channel_records();
  Result<std::vector<RepairedChannel>> read_channels();
  Result<bool> repair_channel(RepairedChannel& channel);
  Result<void> erase_unowned();
  /// Returns the distinct strings of `size` bytes that follow `prefix` in the keys of a table.
  Result<std::vector<Bytes>> parts_after(Table table, const Bytes& prefix, size_t size) const;
  bool is_meta_damaged(const std::vector<Meta>& kinds, uint32_t number) const {
    return std::ranges::any_of(
        kinds, [&](Meta kind) { return damage_.touches(Table::meta, meta_key(kind, number)); });
  }
  bool is_state_damaged(uint32_t number) const {
    return damage_.touches(Table::state, channel_prefix(number)) ||
           damage_.touches(Table::index, channel_prefix(number));
  }
  Result<void> erase_state(uint32_t number) {
    PTWOP_CHECK(rows_.erase_prefix(Table::state, channel_prefix(number)));
    return rows_.erase_prefix(Table::index, channel_prefix(number));
  }

  // row_repair_local.cpp
  Result<void> restore_spare_rows();
  /// Notes the lost state that existed only here. Returns false if there is none.
  Result<bool> find_lost_state(RepairedChannel& channel, const types::Type* type);

  // row_repair_lists.cpp
  /// Returns false if the damage has not touched the lists or what is derived from them.
  Result<bool> repair_lists(RepairedChannel& channel, const types::Type* type);
  /// True if the list records say exactly which nodes there should be.
  bool are_list_records_exact(uint32_t number) const;
  /// Adds an empty record for each list that has nodes, but no record.
  Result<void> add_unrecorded_lists(const RepairedChannel& channel, bool is_crdt,
                                    Lists& lists) const;
  /// Stores a list's record so that the engine applies its nodes again.
  Result<void> store_unapplied(uint32_t number, const types::Type* type, const list::ListId& id,
                               ListRecord list);
  /// Returns how far the channel's lists reached before the damage, as far as that is known.
  std::map<list::ListId, uint64_t> known_ends(uint32_t number) const;
  Result<void> fetch_nodes(RepairedChannel& channel, const Lists& lists, bool exact);
  /// Returns false if Kubo is needed and cannot be asked.
  Result<bool> repair_pins(const RepairedChannel& channel);
  Result<std::vector<ipld::Cid>> roots_in_kubo(const RepairedChannel& channel);
  Result<ListRecord> keep_chain(const RepairedChannel& channel, const list::ListId& id,
                                const ListRecord& old, bool exact, uint64_t& last_seen);
  Result<void> erase_derived(uint32_t number, bool with_state);

  // row_repair_groups.cpp
  /// Returns false if the damage has touched none of the channel's Raft groups.
  Result<bool> repair_groups(RepairedChannel& channel);
  Result<bool> repair_group(RepairedChannel& channel, const GroupHome& home,
                            std::vector<list::PublicKey> voters);

  World& world_;
  StateStore& store_ = world_.ports.store;
  const Rebuild& input_;
  const Damage& damage_ = input_.damage;
  RowWriter rows_{store_};
  std::set<uint32_t> owned_;  ///< The storage numbers that belong to a channel.
  /// This daemon's pin blocks in Kubo, by channel. Read on first use.
  std::optional<std::multimap<ipld::Cid, Block>> pins_;
};

}  // namespace ptwop::engine
