// The part of Lists that drops nodes, or whole lists, after compaction (compaction/eraser.h).
#include "engine/lists/lists.h"

#include <algorithm>
#include <cassert>

#include "access/body.h"

namespace ptwop::engine {

void Lists::drop_first(ListState& state, const list::Node& node) {
  assert(&state == find(node.id));
  assert(node.number == state.record.compacted.number + 1 &&
         node.number <= state.record.held.number);
  world_.turn.txn.erase(Table::nodes, node_key(channel_, node.id, node.number));
  state.record.compacted = node.position();
  if (state.record.applied.number < node.number) state.record.applied = node.position();
  // Updates the advertised position if compaction has passed the limit set by a revocation. In that
  // case `tell` reads nothing, so it cannot fail.
  if (state.ceiling() == state.record.compacted.number) (void)tell(node.id, state);
  note_changed(node.id);
  to_pack_.try_emplace(node.id, UINT64_MAX);
}

void Lists::drop_from(ListState& state, const list::Node& node, uint64_t time) {
  ListRecord& record = state.record;
  assert(&state == find(node.id));
  assert(record.stores(node.number));
  for (uint64_t number = node.number; number <= record.held.number; ++number)
    world_.turn.txn.erase(Table::nodes, node_key(channel_, node.id, number));
  record.held = {node.number - 1, node.prev ? node.prev.tag() : 0};
  if (record.applied.number > record.held.number) record.applied = record.held;
  record.head = node.prev;
  record.time = time;
  state.frozen = true;
  // After a read error, the advertised position is corrected at the next start.
  (void)tell(node.id, state);
  note_changed(node.id);
  to_pack_.try_emplace(node.id, UINT64_MAX);
}

void Lists::take_compacted(const access::CompactOp& op, const access::Membership& membership,
                           bool counts) {
  const list::ListId id = list::list_id(cid_, op.list);
  ListState& state = find(id) ? lists_[id] : begin(id, op.list, op.grant, membership);
  ListRecord& record = state.record;
  const bool has_tail = record.held.number > op.number;
  assert(record.compacted.number <= op.number);
  state.frozen = false;
  record.compacted = op.last();
  if (counts && record.applied.number <= op.number) record.applied = op.last();
  if (record.cut && (record.cut <= op.number || !has_tail)) {
    record.cut = 0;
    world_.turn.txn.erase(Table::meta, meta_key(Meta::fork, channel_, id.view()));
    unapplied_.insert(id);
    events_.grown.insert(id);
  }
  if (!has_tail && record.held != op.last()) {
    // Peers will be told that this replica holds the position.
    world_.turn.sync_before_sending();
    record.held = op.last();
    record.head = op.head;
    record.time = op.time;
    events_.grown.insert(id);
  }
  // After a read error, the advertised position is corrected at the next start.
  (void)tell(id, state);
  if (waits(id)) drain(id, membership);
  world_.turn.txn.erase(Table::meta, scan_key(channel_, id));
  note_changed(id);
  to_pack_.try_emplace(id, UINT64_MAX);
}

void Lists::forget(const list::ListId& id, bool copied) {
  assert(lists_.contains(id));
  if (copied) {
    uint64_t& number = begun_anew_[id];
    number = std::max(number, lists_.at(id).record.compacted.number);
    world_.turn.txn.put(Table::meta, meta_key(Meta::restarted_list, channel_, id.view()),
                        be64(number));
  }
  world_.turn.txn.erase_prefix(Table::nodes, list_prefix(channel_, id));
  for (const Meta kind : {Meta::list, Meta::fork, Meta::scan})
    world_.turn.txn.erase(Table::meta, meta_key(kind, channel_, id.view()));
  if (const list::Position saved = lists_.at(id).saved; saved.number)
    moves_.push_back({id, saved, {}});
  lists_.erase(id);
  index_.erase(id);
  holdings_.erase(id);
  summary_.note_changed(id);
  unapplied_.erase(id);
  dirty_.erase(id);
  events_.cut.erase(id);
  events_.grown.erase(id);
  events_.extended.erase(id);
  to_pack_.try_emplace(id, UINT64_MAX);
}

void Lists::note_changed(const list::ListId& id) {
  dirty_.insert(id);
  index_.update(id, lists_.at(id).record);
}

size_t Lists::stored_bytes(const list::ListId& id) const {
  const Bytes nodes = list_prefix(channel_, id);
  return world_.ports.store.bytes_in(Table::nodes, nodes, after_prefix(nodes));
}

std::optional<access::CompactOp> Lists::compact_in(const list::ListId& id, uint64_t number) const {
  const auto control = node(id, number);  // The store reports its own read errors.
  const auto ops = access::unframe_ops(control ? BytesView(control->body) : BytesView());
  if (!ops || ops->empty()) return std::nullopt;
  const auto op = access::read_control(ops->front());
  const auto* compact = op ? std::get_if<access::CompactOp>(&*op) : nullptr;
  return compact ? std::optional(*compact) : std::nullopt;
}

bool Lists::went(const list::ListId& id, uint64_t number) const {
  const ListRecord& list = record_or_empty(id);
  if (number <= list.compacted.number) return true;
  const auto before = begun_anew_.find(id);
  return before != begun_anew_.end() && number <= before->second && number > list.held.number;
}

}  // namespace ptwop::engine
