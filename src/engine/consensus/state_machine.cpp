#include "engine/consensus/state_machine.h"

#include <algorithm>
#include <array>

#include "access/identity.h"
#include "base/log.h"
#include "engine/consensus/lineage.h"
#include "engine/lists/carrier_reader.h"
#include "types/placement.h"

namespace ptwop::engine {
namespace {

/// Reclaiming space rewrites all rows of the group. So it waits until kReclaimBytesMin, and one
/// kReclaimShare-th of their size, have been deleted.
constexpr uint64_t kReclaimBytesMin = 1 << 20, kReclaimShare = 16;
constexpr const char* kOutdated =
    "this version of ptwopd is outdated: the Raft log holds an operation that it does not know, "
    "so this replica has stopped applying writes; upgrade ptwopd on this machine";

/// Returns nothing for an invalid entry. Every replica checks it, without relying on the leader.
std::optional<list::Node> valid_proposal(const ipld::Cid& channel, BytesView block) {
  auto node = list::decode(block);
  if (!node || node->channel != channel ||
      !access::verify(node->list.writer, "order", list::encode_unsigned(*node), node->signature))
    return std::nullopt;
  return std::move(*node);
}

}  // namespace

void StateMachine::find_next_expiry() {
  const auto next = types::next_expiry_time(state_now());
  if (!next) return core_.break_turn(next.error());
  next_expiry_ms_ = *next;
}

void StateMachine::reclaim_space() {
  if (freed_bytes_ < kReclaimBytesMin) return;
  StateStore& store = world_.ports.store;
  const Bytes rows = channel_prefix(home_.state);
  if (freed_bytes_ * kReclaimShare < store.bytes_in(Table::index, rows, after_prefix(rows))) return;
  freed_bytes_ = 0;
  store.reclaim(Table::index, rows);
  store.reclaim(Table::nodes, channel_prefix(home_.number));  // log entries that held the pages
}

// A writer's timestamps never fall, so they stay in the future once its clock has been there.
void StateMachine::note_write(const list::Node& node, const std::vector<Bytes>& ops,
                              uint64_t last) {
  const auto is_data = [this](const Bytes& op) {
    ipld::CborReader in(op);
    return in.array() > 0 && in.text() == type().word();
  };
  if (std::ranges::any_of(ops, is_data))
    wrote_ms_[node.list.writer] = std::min(node.time >> 16, world_.wall_ms());
  else
    wrote_ms_.try_emplace(node.list.writer, last >> 16);
}

std::optional<uint64_t> StateMachine::last_write_ms(const list::PublicKey& member) const {
  if (!membership_->readable()) return std::nullopt;
  uint64_t time_ms = 0;
  if (const auto known = wrote_ms_.find(member); known != wrote_ms_.end())
    time_ms = known->second;
  else if (const auto proposed = types::last_applied_time(state_now(), member))
    time_ms = *proposed >> 16;
  else
    return std::nullopt;  // The store reports its own read errors.
  return time_ms <= world_.wall_ms() + limits::kFutureMs ? time_ms : 0;
}

bool StateMachine::apply(const raft::Entry& entry, Proposals& proposals, bool alone) {
  if (outdated_) return false;
  uint64_t tag = 0;
  Result<bool> applied = true;
  if (entry.kind == raft::Entry::Kind::data && !entry.data.empty()) {
    if (const auto own = proposals.own(entry.data)) {
      tag = own->node.cid.tag();
      applied = apply_node(entry, own->node, own->ops, proposals, alone);
    } else if (const auto node = valid_proposal(record_.cid, entry.data)) {
      const auto ops = open_operations(*node, membership_->epochs());
      if (!ops && ops.error().code == Code::no_read_key) return false;
      tag = node->cid.tag();
      if (ops) applied = apply_node(entry, *node, *ops, proposals, alone);
    } else {
      world_.refuse("void");
    }
  }
  if (!core_.ok_or_break(applied) || !*applied) return false;
  at_ = {entry.at.index, tag};
  return true;
}

Result<bool> StateMachine::apply_node(const raft::Entry& entry, const list::Node& node,
                                      const std::vector<Bytes>& ops, Proposals& proposals,
                                      bool alone) {
  ChannelState state = state_now();
  PTWOP_TRY(const uint64_t last, types::last_applied_time(state, node.list.writer));
  if (node.time <= last) {  // a duplicate, or overtaken by a later proposal
    if (node.list.writer == world_.me.key()) proposals.repropose(last);
    return true;
  }
  // Checked first, so that the upgraded daemon applies the whole entry.
  const auto unknown = [this](const Bytes& op) { return types::is_unknown_operation(type(), op); };
  if (std::ranges::any_of(ops, unknown)) {
    outdated_ = core_.outdated = true;
    proposals.refuse_all(fail(Code::outdated, kOutdated));
    log::error("engine", kOutdated, {{"channel", core_.view->address}, {"index", entry.at.index}});
    return false;
  }
  PTWOP_CHECK(types::set_last_applied_time(state, node.list.writer, node.time));
  note_write(node, ops, last);
  PTWOP_TRY(const uint64_t version_before, types::last_write_version(state));
  std::vector<Result<types::CommandResult>> outcomes;
  for (const Bytes& op : ops) {
    outcomes.push_back(types::apply_command(
        type(), state, {node.list.writer, node.time >> 16, entry.time_ms}, op));
    const auto& outcome = outcomes.back();
    constexpr std::array kRefusals = {Code::invalid_params, Code::too_large, Code::not_holder};
    if (!outcome && std::ranges::find(kRefusals, outcome.error().code) == kRefusals.end())
      return outcome.error();
    if (const BytesView roles = types::roles_node_in(op);
        !roles.empty() && node.list.writer != world_.me.key())
      roles_.emplace_back(roles);
    if (const std::string_view placed = types::placement_in(op); !placed.empty())
      placed_.names.emplace(placed);
    if (core_.feed.is_watched()) {
      std::vector<types::Touched> touched;
      type().add_touched({}, op, touched);
      for (types::Touched& one : touched) core_.feed.note_changed(std::move(one.row));
    }
  }
  PTWOP_CHECK(record_lineage(state, version_before, entry, node.cid.tag()));
  for (const auto& outcome : outcomes) {
    if (!outcome) continue;
    freed_bytes_ += outcome->freed_bytes;
    if (outcome->lock.expires_ms) note_expiry(outcome->lock.expires_ms);
    for (const types::VersionedValue& result : outcome->results)
      if (result.expires_ms) note_expiry(result.expires_ms);
  }
  if (entry.time_ms >= next_expiry_ms_) next_expiry_ms_ = 0;  // recompute the next expiry
  if (node.list.writer == world_.me.key())
    proposals.complete(entry, node, list::At{home_.order, {entry.at.index, node.cid.tag()}}.token(),
                       std::move(outcomes), alone);
  return true;
}

}  // namespace ptwop::engine
