// The part of Writer that shows other replicas that a write has seen the values that it replaces,
// where the newest lists in `seen` do not (types/README.md, "Writes in a channel with many lists").
#include "engine/channel/writer.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>

#include "types/lww.h"

namespace ptwop::engine {
namespace {

/// The first entries of `seen` always name the newest lists, so that nodes apply in causal order.
constexpr size_t kNewestSeen = limits::kSeenMax / 2;

/// How much a write gains from naming a list.
struct Need {
  size_t writes = 0;    ///< How many of the list's writes it replaces...
  uint64_t newest = 0;  ///< ...and the time of the last one.
  auto operator<=>(const Need&) const = default;
};

size_t keeping_bytes(const Bytes& op) { return op.size() + types::kStampBytesMax; }

}  // namespace

bool Writer::names_all_writes() const {
  const auto is_whole = [this](const list::ListId& id) {
    const ListRecord* list = lists_.record(id);
    return list && !list->cut && list->limit == UINT64_MAX;
  };
  return open_->node.seen.size() < limits::kSeenMax &&
         std::ranges::all_of(again_.lists(), is_whole);
}

Writer::SeenTest Writer::seen_test(const types::CrdtType& type) const {
  types::SourceNode node{world_.me.key(), {}};
  for (const list::At& at : open_->node.seen) node.seen[at.list] = at.position;
  // For siblings, neither the history window nor compaction implies that a write was seen.
  auto context = type.lists_conflicts() ? applier_.conflicts().context() : types::ConflictContext();
  return [this, node = std::move(node), context = std::move(context),
          rank = types::rank_of(next_id(), 0)](const types::OpId& other) {
    return types::had_seen(context, node, rank, other,
                           lists_.record_or_empty(other.list).name.writer);
  };
}

bool Writer::name_lists(const std::vector<types::OpId>& writes, const SeenTest& is_seen) {
  std::map<list::ListId, Need> needs;
  std::set<list::ListId> unnamed;
  for (const types::OpId& id : writes) {
    // No position names a copy beyond a fork or a revocation.
    if (lists_.record_or_empty(id.list).applied.number < id.number) continue;
    Need& need = needs[id.list];
    need = {need.writes + 1, std::max(need.newest, id.time)};
    if (!is_seen(id)) unnamed.insert(id.list);
  }
  const auto need_of = [&needs](const list::ListId& id) {
    return needs.contains(id) ? needs.at(id) : Need();
  };
  // A node that names a list twice is invalid.
  for (const list::At& at : open_->node.seen) unnamed.erase(at.list);
  std::vector<list::ListId> wanted(unnamed.begin(), unnamed.end());
  std::ranges::stable_sort(wanted, std::greater(), need_of);

  // Control lists stay, because they show which grants and compactions the writer knew.
  std::vector<list::At*> entries;
  for (list::At& at : open_->node.seen | std::views::drop(kNewestSeen) | std::views::reverse)
    if (!open_->needed_lists.contains(at.list) && !lists_.record_or_empty(at.list).name.control)
      entries.push_back(&at);
  std::ranges::stable_sort(entries, {}, [&](const list::At* at) { return need_of(at->list); });

  bool has_room = wanted.size() <= entries.size();
  for (size_t i = 0; i < std::min(wanted.size(), entries.size()); ++i) {
    has_room &= !needs.contains(entries[i]->list);
    if (need_of(entries[i]->list) < need_of(wanted[i]))
      *entries[i] = {wanted[i], lists_.record_or_empty(wanted[i]).applied};
  }
  for (const auto& [id, need] : needs) open_->needed_lists.insert(id);
  return has_room;
}

Result<types::KeepingOps> Writer::prepare_node(const types::CrdtType& type,
                                               const types::StateReader& state,
                                               const std::vector<Bytes>& ops, size_t& bytes) {
  const size_t plain_bytes = bytes;
  PTWOP_CHECK(open_node_for(type, state, ops, bytes));
  if (!type.is_lww() || !membership_->readable() || names_all_writes()) return types::KeepingOps();
  std::vector<types::OpId> replaced;
  std::set<std::string_view> keys;
  for (const Bytes& encoded : ops) {
    const types::Operation op = *type.read(encoded);
    // Only the operations on a document can each replace another part of it.
    if (type.lists_conflicts() || keys.insert(op.key).second)
      PTWOP_CHECK(type.add_replaced(state, op, replaced));
  }
  if (replaced.empty()) return types::KeepingOps();
  if (!name_lists(replaced, seen_test(type)) && !open_->ops.empty()) {
    close_node();
    PTWOP_CHECK(open_node_for(type, state, ops, bytes = plain_bytes));
    name_lists(replaced, seen_test(type));
  }
  const SeenTest is_seen = seen_test(type);
  if (!type.lists_conflicts() || std::ranges::all_of(replaced, is_seen)) return types::KeepingOps();
  return types::keep_replaced_values(state, *applier_.make_source(nullptr),
                                     applier_.conflicts().context(), ops, is_seen);
}

void Writer::add_keeping_ops(const types::CrdtType& type, types::State& state,
                             types::KeepingOps keeping, size_t write_bytes) {
  if (keeping.separable.empty() && keeping.inseparable.empty()) return;
  const auto make_room = [this](size_t bytes) {
    if (open_->ops.empty() || open_->bytes + bytes <= kOpsBytesTarget) return;
    // The next node takes over what `prepare_node` has decided, so it stays in the same list.
    auto decided = std::tuple(open_->node.seen, open_->needed_lists, open_->stamped);
    close_node();
    open_ = next_data_node(core_.own_list(false), own_[false].id);
    std::tie(open_->node.seen, open_->needed_lists, open_->stamped) = std::move(decided);
  };
  const auto add = [&](Bytes& op) {
    open_->bytes += keeping_bytes(op);
    add_op(type, state, std::move(op));
  };
  size_t last_bytes = write_bytes, separable_bytes = 0;
  for (const Bytes& op : keeping.inseparable) last_bytes += keeping_bytes(op);
  for (const Bytes& op : keeping.separable) separable_bytes += keeping_bytes(op);
  make_room(separable_bytes + last_bytes);
  for (Bytes& op : keeping.separable) {
    make_room(keeping_bytes(op));
    add(op);
  }
  make_room(last_bytes);
  for (Bytes& op : keeping.inseparable)
    if (open_->bytes + keeping_bytes(op) + write_bytes <= limits::kBatchBytesMax) add(op);
}

}  // namespace ptwop::engine
