// Writer, its lists: when one goes on and when another begins, and where operations that carry
// stamps stand (stamps.h). Daemons that do not know the form take a node with such an operation for
// void, so no other writes are in it.
#include "engine/channel/writer.h"

#include <algorithm>
#include <map>

#include "base/mutant.h"
#include "types/latest.h"

namespace ptwop::engine {

namespace {

/// Where a channel forgets, a list ends at one of these…
constexpr uint64_t kFullBytes = 16 << 20, kFullNodes = 32'768;
/// …once so many of its length would hold all that its writer has in the history.
constexpr uint64_t kListsInHistory = 8;
constexpr size_t kIdsTried = 64;

}  // namespace

// Never continue a list that was cut, whose tail is elsewhere (this folder is an older copy), or
// whose stamps lie so far ahead (the clock was wrong once) that others would let every new node
// wait.
void Writer::check_own(bool control) {
  const Own& own = own_[control];
  const ListState* state = lists_.find(own.id);
  if (lists_.waits(own.id) || again_.any(own.id)) return renew_own(control);
  // Who cannot read could not write again what a fork cut off: no start goes on where another was.
  if (!control && !own.begun && !membership_->readable()) return renew_own(control);
  // A list that was compacted is a sum: an older copy of this folder may not have added to it
  // since.
  const types::Type* type = types::find_type(membership_->manifest().type);
  if (!control && !own.begun && membership_->kept().forgets() && type && type->is_sum())
    return renew_own(control);
  if (!state || PTWOP_MUTANT(continue_cut_list)) return;
  const ListRecord& record = state->record;
  // Only a list that has ended can be compacted.
  if (record.compacted.number > 0 || (!control && is_full(record))) return renew_own(control);
  const bool behind = membership_->readable() && record.applied.number < record.held.number;
  if (record.cut || record.limit != UINT64_MAX || behind ||
      (record.time >> 16) > world_.wall_ms() + limits::kFutureMs)
    renew_own(control);
}

// Every node names the other lists, so a long history must not be made of many.
bool Writer::is_full(const ListRecord& list) const {
  if (own_[false].bytes < kFullBytes && list.held.number < kFullNodes) return false;
  const access::KeepOp kept = membership_->kept();
  if (!kept.forgets() || PTWOP_MUTANT(list_never_full)) return false;
  const uint64_t wall = world_.wall_ms();
  const uint64_t since_ms = wall - std::min(wall, kept.window_ms());
  uint64_t nodes = 0;
  for (const auto& [id, state] : lists_.all()) {
    const ListRecord& other = state.record;
    if (other.name.writer == list.name.writer && !other.name.control && other.time >> 16 > since_ms)
      nodes += other.held.number - other.compacted.number;
  }
  return list.held.number >= nodes / kListsInHistory;
}

// What a list has named it names to its end: who still has the other one goes by the last write of
// each list, and would show what that replaced as a sibling.
Result<void> Writer::find_gone_before() {
  Own& own = own_[false];
  if (own.gone_before) {
    std::erase_if(*own.gone_before, [this](const list::ListId& id) {
      const ListState* state = lists_.find(id);
      return !state || !state->record.is_gone() || again_.any(id);
    });
    return {};
  }
  std::set<list::ListId> gone;
  for (const auto& [id, state] : lists_.all()) {
    if (!state.record.is_gone()) continue;
    PTWOP_CHECK(again_.refresh(id));
    if (!again_.any(id)) gone.insert(id);
  }
  if (const ListState* state = lists_.find(own.id); state && !gone.empty()) {
    PTWOP_TRY(const list::Node last, lists_.node(own.id, state->record.held.number));
    for (const list::At& at : last.seen) gone.erase(at.list);
  }
  own.gone_before = std::move(gone);
  return {};
}

// A new list: the old one ends where it is. `stamped`: for operations that carry stamps, too. Of
// some IDs it has the next one after the old list's: rows that come in order RocksDB writes to its
// files once, others again and again.
void Writer::renew_own(bool control, bool stamped) {
  const uint64_t last = read_be64(own_[control].id.view());
  std::map<uint64_t, list::ListName> found;  // by how far they are from that
  for (size_t tried = 0; tried < kIdsTried || found.empty(); ++tried) {
    list::ListName name = core_.own_list(control);
    world_.ports.entropy.fill(name.incarnation.raw.data(), list::Incarnation::kSize);
    if (stamped) std::ranges::copy(kStampedList, name.incarnation.raw.begin());
    if (!stamped && may_carry_stamps(name.incarnation)) continue;
    found.emplace(read_be64(list::list_id(record_.cid, name).view()) - last, name);
  }
  const list::ListName& next = found.begin()->second;
  (control ? record_.control : record_.data) = next.incarnation;
  own_[control] = {list::list_id(record_.cid, next), true};
  core_.save_record();
}

void Writer::begin_anew() {
  for (const bool control : {false, true}) renew_own(control);
}

void Writer::note_own(const sync::ClockMessage& clock) {
  for (const bool control : {false, true}) {
    if (own_[control].begun || PTWOP_MUTANT(ignore_own_past)) continue;
    const ListState* state = lists_.find(own_[control].id);
    const uint64_t here = (state ? state->record.held.number : 0) + (open_ && !control ? 1 : 0);
    for (const sync::ClockEntry& entry : clock.entries)
      if (entry.at.list == own_[control].id && entry.at.position.number > here) {
        if (open_ && !control) close_node();
        renew_own(control);
        break;
      }
  }
}

void Writer::note_came(const std::set<list::ListId>& lists) {
  for (const bool control : {false, true})
    if (lists.contains(own_[control].id)) renew_own(control);
}

void Writer::prepare_to_settle() {
  if (const ListState* own = lists_.find(own_[false].id);
      own && !membership_->settles(world_.me.key(), own->record.grant))
    renew_own(false);
}

/// Where the next operation of the open node stands.
types::OpId Writer::next_id() const {
  return {open_->node.time, open_->node.id, open_->node.number,
          static_cast<uint32_t>(open_->ops.size())};
}

/// Would one of these, in the open node, not replace what is there? Nothing here is later than that
/// node unless a clock is, or was, wrong: then nobody has to look.
Result<bool> Writer::needs_stamps(const types::Type& type, const types::StateReader& state,
                                  const std::vector<Bytes>& ops) const {
  if (open_->node.time > stamps_.latest()) return false;
  bool needs = false;
  for (const Bytes& op : ops) {
    PTWOP_TRY(const uint64_t stamp, type.stamp(state, next_id(), op, stamps_.sent()));
    needs |= stamp != 0;
  }
  return needs;
}

/// Opens the node in which these may stand: those that need stamps only share one with their like,
/// in a list that is named for it. Stamps add to `bytes`.
Result<void> Writer::open_node_for(const types::Type& type, const types::StateReader& state,
                                   const std::vector<Bytes>& ops, size_t& bytes) {
  open_node();
  PTWOP_TRY(bool stamped, needs_stamps(type, state, ops));
  if (stamped && !may_carry_stamps(record_.data)) {
    if (open_->ops.empty())
      open_.reset();
    else
      close_node();
    renew_own(false, true);
    open_node();
    PTWOP_TRY(stamped, needs_stamps(type, state, ops));
  }
  if (stamped) bytes += ops.size() * types::kStampBytesMax;
  if (bytes > limits::kBatchBytesMax)
    return fail(Code::too_large,
                "a write of more than 940 KiB with the stamps that it needs, since this machine's "
                "clock is behind: split it");
  if (!open_->ops.empty() &&
      (open_->stamped != stamped || open_->bytes + bytes > kOpsBytesTarget)) {
    close_node();
    open_node();
  }
  open_->stamped = stamped;
  return {};
}

}  // namespace ptwop::engine
