// The part of RowRepair that completes a channel's lists from Kubo, and ends each at its first gap.
#include <cassert>

#include "engine/blocks/pins.h"
#include "engine/blocks/verify.h"
#include "engine/lists/again.h"
#include "engine/lists/lists.h"
#include "engine/repair/essential_rows.h"
#include "engine/repair/row_repair.h"
#include "list/pack.h"

namespace ptwop::engine {
namespace {

constexpr size_t kFetchBytes = 8 << 20;

/// Returns the runs of numbers from `first` to `last` under which the list has no node.
Result<std::vector<std::pair<uint64_t, uint64_t>>> find_gaps(const StoreReader& store,
                                                             const Bytes& list, uint64_t first,
                                                             uint64_t last) {
  std::vector<std::pair<uint64_t, uint64_t>> gaps;
  PTWOP_CHECK(scan_prefix(store, Table::nodes, list, [&](BytesView key, BytesView) {
    const uint64_t number = read_be64(key.substr(list.size()));
    if (number > last) return false;
    if (number > first) gaps.emplace_back(first, number - 1);
    first = std::max(first, number + 1);
    return true;
  }));
  if (first <= last) gaps.emplace_back(first, last);
  return gaps;
}

}  // namespace

Result<bool> RowRepair::repair_lists(RepairedChannel& channel, const types::Type* type) {
  const uint32_t number = channel.number;
  const Bytes prefix = channel_prefix(number);
  const bool is_crdt = !type || type->is_crdt();
  const bool exact = are_list_records_exact(number);
  const bool state_intact = exact && !(is_crdt && is_state_damaged(number));
  const bool lacks_nodes = damage_.commits_lost || damage_.touches(Table::nodes, prefix);
  const bool outbox_intact = !damage_.touches(Table::outbox, prefix);
  if (state_intact && outbox_intact && !lacks_nodes) return false;

  auto stored = read_lists(store_, number);
  if (!stored && exact) return stored.error();
  Lists old, now;
  if (stored) old = std::move(*stored);
  if (lacks_nodes || input_.suspects.contains(number))
    PTWOP_CHECK(fetch_nodes(channel, old, exact));
  PTWOP_CHECK(add_unrecorded_lists(channel, is_crdt, old));
  auto ends = known_ends(number);
  for (const auto& [id, end] : ends) old.try_emplace(id);
  bool whole = true, all_applied = true;
  for (const auto& [id, list] : old) {
    uint64_t last = std::max(list.held.number, ends[id]);
    PTWOP_TRY(now[id], keep_chain(channel, id, list, exact, last));
    if (now[id].held.number < last) channel.loss.missing.push_back({id, {last, 0}});
    whole &= now[id].held == list.held;
    all_applied &= list.applied.number == list.countable();
  }
  if (!exact || !whole || !outbox_intact) PTWOP_CHECK(rows_.erase_prefix(Table::outbox, prefix));
  if (state_intact && whole) return true;

  channel.loss.uncertain |= lacks_nodes && !exact && !input_.ends;
  channel.has_old_state = is_crdt && state_intact && all_applied;
  channel.may_lose_conflicts = type && type->lists_conflicts();
  assert(now.size() == old.size());  // Every erased list record is considered again below.
  PTWOP_CHECK(erase_derived(number, is_crdt));
  for (const auto& [id, list] : now) PTWOP_CHECK(store_unapplied(number, type, id, list));
  return true;
}

bool RowRepair::are_list_records_exact(uint32_t number) const {
  if (damage_.commits_lost || input_.suspects.contains(number)) return false;
  return !is_meta_damaged({Meta::channel}, number) &&
         !is_meta_damaged(meta_kinds(IfLost::relisted), number);
}

Result<void> RowRepair::add_unrecorded_lists(const RepairedChannel& channel, bool is_crdt,
                                             Lists& lists) const {
  PTWOP_TRY(const auto ids,
            parts_after(Table::nodes, channel_prefix(channel.number), list::ListId::kSize));
  for (const Bytes& bytes : ids) {
    const auto id = list::ListId::from(bytes);
    if (is_crdt || !holds_raft_rows(channel.record.cid, id)) lists.try_emplace(id);
  }
  return {};
}

Result<void> RowRepair::store_unapplied(uint32_t number, const types::Type* type,
                                        const list::ListId& id, ListRecord list) {
  // The sums that replace a compacted list are not applied yet either.
  list.applied = type && type->is_sum() ? list::Position{} : list.compacted;
  const Bytes fork = meta_key(Meta::fork, number, id.view());
  PTWOP_TRY(const auto proof, store_.get(Table::meta, fork));
  const auto other = list::decode(proof.value_or(Bytes()));
  const bool forked = other && list.stores(other->number);
  list.cut = forked ? other->number : 0;
  if (proof && !forked) PTWOP_CHECK(rows_.erase(Table::meta, fork));
  if (list.held.number == 0) return {};
  return rows_.put(Table::meta, meta_key(Meta::list, number, id.view()), encode(list));
}

std::map<list::ListId, uint64_t> RowRepair::known_ends(uint32_t number) const {
  std::map<list::ListId, uint64_t> ends;
  if (!input_.ends) return ends;
  const Bytes prefix = channel_prefix(number);
  for (auto end = input_.ends->lower_bound(prefix);
       end != input_.ends->end() && end->first.starts_with(prefix); ++end)
    ends[list::ListId::from(end->first.substr(kNumberBytes))] = end->second;
  return ends;
}

// A pin that the store has forgotten would keep erased data in Kubo.
Result<bool> RowRepair::repair_pins(const RepairedChannel& channel) {
  if (!input_.kubo || !is_meta_damaged({Meta::pins}, channel.number)) return true;
  const auto roots = roots_in_kubo(channel);
  if (!roots && roots.error().code != Code::kubo_offline) return roots.error();
  return roots.ok();
}

/// The store may have lost the newest roots, but this daemon's pin in Kubo links them.
Result<std::vector<ipld::Cid>> RowRepair::roots_in_kubo(const RepairedChannel& channel) {
  if (!pins_) {
    PTWOP_TRY(pins_, find_own_pins(*input_.kubo, world_.me));
  }
  std::vector<ipld::Cid> roots, pins;
  for (auto [pin, end] = pins_->equal_range(channel.record.cid); pin != end; ++pin) {
    PTWOP_TRY(const PinBlock links, read_pin_block(pin->second.bytes));
    roots.insert(roots.end(), links.roots.begin(), links.roots.end());
    pins.push_back(pin->second.cid);
  }
  if (!pins.empty())
    PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::pins, channel.number), encode_pins(pins)));
  PTWOP_TRY(const auto stored, stored_roots(store_, channel.number));
  for (const Rooted& rooted : stored)
    if (std::ranges::count(roots, rooted.root) == 0) roots.push_back(rooted.root);
  return roots;
}

Result<void> RowRepair::fetch_nodes(RepairedChannel& channel, const Lists& lists, bool exact) {
  if (!input_.kubo) return {};
  PTWOP_TRY(const auto roots, roots_in_kubo(channel));
  for (const ipld::Cid& cid : roots) {
    PTWOP_TRY(const auto blocks, input_.kubo->blocks({cid}, false));
    const auto root = list::decode_root(blocks[0] ? *blocks[0] : Bytes());
    if (!root) continue;
    const ListRecord list = lists.contains(root->list) ? lists.at(root->list) : ListRecord{};
    PTWOP_TRY(const auto gaps,
              find_gaps(store_, list_prefix(channel.number, root->list), list.compacted.number + 1,
                        std::min(root->position.number, exact ? list.held.number : UINT64_MAX)));
    for (auto [first, last] : gaps)
      while (last >= first) {
        PTWOP_CHECK(input_.progress("fetching batches from Kubo", channel.fetched_nodes, 0));
        PTWOP_TRY(const auto nodes,
                  nodes_below(*input_.kubo, cid, first, last, kFetchBytes, false));
        for (const auto& [number, block] : nodes)
          PTWOP_CHECK(rows_.put(Table::nodes, node_key(channel.number, root->list, number), block));
        channel.fetched_nodes += nodes.size();
        // The result can have small nodes from before a large one that no longer fitted.
        last = nodes.empty() ? 0 : nodes.rbegin()->first;
        while (nodes.contains(last)) --last;
      }
    PTWOP_CHECK(rows_.flush());
  }
  return {};
}

/// Returns the record of the list's nodes up to the first gap, and erases the others. This daemon's
/// own nodes are detached instead (recovery.h). Raises `last_seen` to the last node that was found.
Result<ListRecord> RowRepair::keep_chain(const RepairedChannel& channel, const list::ListId& id,
                                         const ListRecord& old, bool exact, uint64_t& last_seen) {
  ListRecord list = old;
  list.held = old.compacted;
  // Checksums cover the nodes, unless the channel is suspect in spite of them.
  const bool verifies = input_.suspects.contains(channel.number);
  const auto keep = [&](BytesView key, BytesView block) -> Result<void> {
    PTWOP_CHECK(input_.progress("checking batches", list.held.number, old.held.number));
    const auto node = list::decode(block);
    if (!node || key != node_key(channel.number, node->id, node->number) ||
        node->number <= old.compacted.number || (exact && node->number > old.held.number) ||
        (verifies && !signature_ok(*node)))
      return rows_.erase(Table::nodes, key);
    last_seen = std::max(last_seen, node->number);
    if (list.held != list::Position{node->number - 1, node->prev ? node->prev.tag() : 0}) {
      if (node->list.writer == world_.me.key() && node->number <= old.limit && signature_ok(*node))
        PTWOP_CHECK(rows_.put(Table::meta, meta_key(Meta::detached, key), block));
      return rows_.erase(Table::nodes, key);
    }
    if (node->number == 1) list.grant = node->grant;
    list.name = node->list;
    list.held = node->position();
    list.head = node->cid;
    list.time = node->time;
    return {};
  };
  PTWOP_CHECK(each_row(store_, Table::nodes, list_prefix(channel.number, id), keep));
  // The head of the remaining nodes is unknown. Compaction records the list again.
  if (list.held == old.compacted && list.held != old.held) return ListRecord{};
  return list;
}

/// Erases the lists' records, and all state that was derived from the lists.
Result<void> RowRepair::erase_derived(uint32_t number, bool with_state) {
  PTWOP_TRY(const auto orphans, Again::orphan_keys(store_, number));
  for (const Bytes& key : orphans) {
    PTWOP_TRY(const auto block, store_.get(Table::meta, key));
    PTWOP_CHECK(
        rows_.put(Table::meta, meta_key(Meta::detached, key.substr(1)), block.value_or(Bytes())));
  }
  for (const Meta kind : {Meta::copy, Meta::partly_erased, Meta::list, Meta::scan})
    PTWOP_CHECK(rows_.erase_prefix(Table::meta, meta_key(kind, number)));
  if (!with_state) return {};
  // A channel whose manifest is lost may turn out to have a Raft group, which then starts empty.
  for (const Meta kind : {Meta::group, Meta::kept_snapshot, Meta::partition})
    PTWOP_CHECK(rows_.erase_prefix(Table::meta, meta_key(kind, number)));
  PTWOP_TRY(const Changes settings, index_settings(store_, number));
  PTWOP_CHECK(erase_state(number));
  for (const Change& row : settings) PTWOP_CHECK(rows_.add(row));
  return {};
}

}  // namespace ptwop::engine
