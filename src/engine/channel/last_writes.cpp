#include "engine/channel/last_writes.h"

#include <algorithm>

#include "engine/lists/side_list.h"
#include "types/tables.h"

namespace ptwop::engine {
namespace {

/// The most nodes that are read from the end of one list.
constexpr uint64_t kInspectedNodesMax = 64;

bool is_housekeeping(const types::CrdtType& type, BytesView bytes) {
  const auto op = type.read(bytes);
  if (!op) return false;
  if (type.is_derived()) return op->key.starts_with(types::kSchemaId);
  return type.ephemeral_rules() && types::doc_word(*op) == types::DocWord::free;
}

}  // namespace

// Other replicas hold back a node from the future. A stored one shows that a clock was set back.
uint64_t LastWrites::last_write_of(const list::PublicKey& writer) {
  const uint64_t latest_ms = world_.wall_ms() + limits::kFutureMs;
  std::vector<std::pair<uint64_t, list::ListId>> by_time;
  bool has_forked = false;
  for (const list::ListId& id : lists_.index().of_writer(writer)) {
    const ListRecord& list = *lists_.record(id);
    if (list.name.control || is_side_list(list) || list.time >> 16 > latest_ms) continue;
    by_time.emplace_back(list.time, id);
    has_forked |= list.cut > 0;
  }
  if (by_time.empty()) return 0;
  const types::CrdtType* type = core_.type();
  if (!type || !membership_->readable() ||
      !(has_forked || type->ephemeral_rules() || type->is_derived()))
    return std::ranges::max(by_time).first;

  std::ranges::sort(by_time, std::greater());
  uint64_t newest = 0;
  Inspected& known = inspected_[writer];
  for (const auto& [time, id] : by_time) {
    if (time <= newest) break;
    const ListRecord& list = *lists_.record(id);
    newest = std::max(newest, inspect(id, list, known));
    if (id == by_time.front().second) known = {id, list.held, newest};
  }
  return newest;
}

// A node that is erased, unreadable or too far back counts as data.
uint64_t LastWrites::inspect(const list::ListId& id, const ListRecord& list,
                             const Inspected& known) const {
  if (id == known.list && list.held == known.head) return known.data_time;
  uint64_t time = list.time;
  for (uint64_t number = list.held.number; number > 0; --number) {
    if (!list.stores(number) || list.held.number - number == kInspectedNodesMax) return time;
    const auto node = lists_.node(id, number);  // The store reports its own read errors.
    if (!node) return time;
    if (id == known.list && node->position() == known.head) return known.data_time;
    if (const uint64_t found = data_time(*node)) return found;
    time = node->time;
  }
  return 0;
}

uint64_t LastWrites::data_time(const list::Node& node) const {
  const auto ops = open_operations(node, membership_->epochs());
  if (!ops) return node.time;
  if (!access::is_again(*ops)) {
    const auto is_own_work = std::bind_front(is_housekeeping, std::cref(*core_.type()));
    return std::ranges::all_of(*ops, is_own_work) ? 0 : node.time;
  }
  uint64_t newest = 0;
  for (const Bytes& op : *ops)
    if (const auto copy = list::decode_copy(access::block_of(op));
        copy && copy->list.writer == node.list.writer && copy->time < node.time)
      newest = std::max(newest, copy->time);
  return newest;
}

}  // namespace ptwop::engine
