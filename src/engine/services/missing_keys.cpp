#include "engine/services/missing_keys.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/again.h"
#include "base/phrases.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

/// A new node may arrive shortly before its key.
constexpr uint64_t kKeyWaitMs = 120'000;

/// True if the key of `node` is missing, or that of a node which it re-appends.
bool waits_for_key(const access::Membership& members, const list::Node& node) {
  const auto lacks = [&](const ipld::Cid& cid) {
    const access::Epoch* epoch = members.epoch(cid);
    return !epoch || epoch->secret.empty();
  };
  if (!node.epoch) return false;
  if (lacks(node.epoch)) return true;
  const access::Epoch& epoch = *members.epoch(node.epoch);
  const auto framed = access::open_body(node, epoch.key, epoch.secret);
  if (!framed) return false;
  const auto ops = access::unframe_ops(*framed);
  return ops && access::is_again(*ops) && std::ranges::any_of(*ops, [&](const Bytes& op) {
           const auto inner = list::decode_copy(access::block_of(op));
           return inner && inner->epoch && lacks(inner->epoch);
         });
}

}  // namespace

std::optional<HealthProblem> missing_key_problem(Channel& channel, uint64_t wall_ms) {
  const access::Membership* members = channel.membership();
  if (as_raft(&channel) || channel.quarantine() || !members || !members->readable())
    return std::nullopt;
  uint64_t waiting = 0;
  for (const auto& [id, state] : channel.lists().all()) {
    const ListRecord& list = state.record;
    if (list.applied.number >= list.countable()) continue;
    const auto next = channel.lists().node(id, list.applied.number + 1);
    if (next && next->time_ms() + kKeyWaitMs <= wall_ms && waits_for_key(*members, *next))
      waiting += list.countable() - list.applied.number;
  }
  if (waiting == 0) return std::nullopt;
  return HealthProblem{
      .kind = HealthProblem::Kind::sync_stuck,
      .channel = channel.view()->name,
      .cause = fmt::format("{} cannot be applied, because one of the channel's keys is missing",
                           counted(waiting, "received batch")),
      .advice = "Reads here lack those writes. " + missing_key_advice(channel.view()->address)};
}

std::string missing_key_advice(std::string_view address) {
  return fmt::format(
      "Sync with an admin that has the key: online, or by sending it an export and then importing "
      "one from it. If this persists, ask that admin to run: ptwopctl channel rekey {}",
      address);
}

}  // namespace ptwop::engine
