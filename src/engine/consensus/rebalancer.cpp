#include "engine/consensus/rebalancer.h"

#include <algorithm>

#include "engine/consensus/partitions.h"

namespace ptwop::engine {
namespace {

/// A move requires two daemons' loads to differ by more than this and by more than a quarter of the
/// larger load.
constexpr uint64_t kMinImbalanceBytes = 16 << 20;
/// Fixed load per partition. Reported sizes are approximate, and small partitions also cost work.
constexpr uint64_t kOverheadBytes = 1 << 20;
constexpr uint64_t kMovingMs = 60'000;

uint64_t load_of(const types::Placement& partition) { return partition.bytes + kOverheadBytes; }

}  // namespace

void Rebalancer::tick() {
  const uint64_t now = world_.now_ms();
  if (now < check_at_ms_) return;
  check_at_ms_ = now + kCheckMs;
  if (!main_.is_leader() || !membership_ || !membership_->readable()) return;
  const auto found = find();
  if (!found) return core_.break_turn(found.error());
  if (!*found) return;
  // A move in progress is proposed again, because the partition's current leader may have missed
  // it.
  check_at_ms_ = now + kMovingMs;
  main_.proposals().submit(types::placement_op((*found)->first, (*found)->second), kMovingMs,
                           [](const Result<ProposalResult>&) {});
}

Result<std::optional<Rebalancer::Named>> Rebalancer::find() const {
  std::vector<std::pair<uint64_t, list::PublicKey>> loads;  // reachable voters only
  for (const list::PublicKey& id : main_.voters())
    if (may_hold_partition(*membership_, id) && core_.reaches(id)) loads.emplace_back(0, id);
  const auto votes = [](const types::Placement& its, const list::PublicKey& id) {
    return std::ranges::find(its.voters, id) != its.voters.end();
  };
  const auto can_move = [this](const types::Placement& its) {
    const auto here = std::ranges::count_if(
        its.voters, [this](const list::PublicKey& id) { return core_.reaches(id); });
    return 2 * static_cast<size_t>(here) > its.voters.size();
  };

  std::optional<Named> found;
  PTWOP_CHECK(types::each_placement(main_.state_now(), "",
                                    [&](std::string_view name, const types::Placement& its) {
                                      for (auto& [load, id] : loads)
                                        if (votes(its, id)) load += load_of(its);
                                      if (its.move && can_move(its)) found.emplace(name, its);
                                      return !found;
                                    }));
  if (found) return found;

  std::ranges::sort(loads);
  uint64_t most = 0;
  PTWOP_CHECK(types::each_placement(
      main_.state_now(), "", [&](std::string_view name, const types::Placement& its) {
        const auto has = [&](const auto& one) { return votes(its, one.second); };
        const auto to = std::ranges::find_if_not(loads, has);
        const auto from = std::find_if(loads.rbegin(), loads.rend(), has);
        if (its.kept || to == loads.end() || from == loads.rend() || to->first >= from->first)
          return true;
        const uint64_t apart = from->first - to->first, load = load_of(its);
        // Moving a partition nearly as large as the difference would only reverse the imbalance.
        if (apart <= std::max(kMinImbalanceBytes, from->first / 4) || load > apart / 4 * 3)
          return true;
        const uint64_t closer = std::min(load, apart - load);
        if (closer <= most || !can_move(its)) return true;
        most = closer;
        found.emplace(name, its);
        found->second.move = {to->second, from->second};
        return true;
      }));
  return found;
}

}  // namespace ptwop::engine
