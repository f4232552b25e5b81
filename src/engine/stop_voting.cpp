// Engine::stop_voting: the first step of leaving a `raft` or `sql` channel.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "engine/impl.h"
#include "engine/replica/raft_channel.h"

namespace ptwop::engine {
namespace {

/// Collects the outcomes of the changes in all groups, and then describes what is at risk.
class Withdrawal : public std::enable_shared_from_this<Withdrawal> {
 public:
  explicit Withdrawal(Done<std::string> done) : done_(std::move(done)) {}

  /// Returns the callback for one more change. `partition` is empty for the main group, and unset
  /// for a change whose failure puts nothing at risk.
  Done<std::string> expect(const std::optional<std::string>& partition) {
    ++pending_;
    return [self = shared_from_this(), partition](const Result<std::string>& result) {
      if (!result && partition) self->failures_.emplace(*partition, result.error().message);
      if (--self->pending_ == 0) self->done_(self->risk());
    };
  }

 private:
  std::string risk() const {
    constexpr size_t kNamesShown = 10;
    if (failures_.empty()) return "";
    std::vector<std::string> names;
    for (const auto& [partition, reason] : failures_)
      if (names.size() < kNamesShown)
        names.push_back(partition.empty() ? "the channel"
                                          : fmt::format("partition \"{}\"", partition));
    if (failures_.size() > kNamesShown)
      names.push_back(fmt::format("{} more partitions", failures_.size() - kNamesShown));
    return fmt::format(
        "This daemon is still a voter of {} ({}). Without it, writes need a quorum of the other "
        "voters, and an admin should then remove it with raft.remove (sql.place for a partition). "
        "If they have no quorum, only raft.restore helps, and the latest writes may be lost.",
        fmt::join(names, ", "), failures_.begin()->second);
  }

  Done<std::string> done_;
  size_t pending_ = 0;
  std::map<std::string, std::string> failures_;  ///< Error messages by partition.
};

/// Asks each group in which `me` is a voter or learner to remove it. A partition also gets a
/// replacement, if the channel has another voter.
void withdraw(RaftChannel& channel, const list::PublicKey& me, uint64_t timeout_ms,
              Withdrawal& withdrawal) {
  const access::Membership& membership = *channel.membership();
  const auto is_me = [&](const access::Member& member) { return member.id == me; };
  Group& main = channel.group();
  if (main.voters() == std::vector{me} && std::ranges::all_of(membership.members(), is_me)) return;
  Partitions& partitions = channel.partitions();
  const std::vector<list::PublicKey> candidates = partitions.nearest();
  for (const std::string& partition : partitions.names()) {
    const auto found = partitions.find(partition);
    if (!found) withdrawal.expect(partition)(found.error());
    if (!found || !(*found)->is_member(me)) continue;
    Group& group = **found;
    const auto spare = std::ranges::find_if(
        candidates, [&](const list::PublicKey& id) { return !group.is_member(id); });
    if (spare != candidates.end())
      group.change(*spare, VoterChange::add, timeout_ms, withdrawal.expect(std::nullopt));
    group.change(me, VoterChange::remove, timeout_ms, withdrawal.expect(partition));
  }
  if (main.is_member(me)) main.change(me, VoterChange::remove, timeout_ms, withdrawal.expect(""));
}

}  // namespace

void Engine::stop_voting(const std::string& name, uint64_t timeout_ms, Done<std::string> done) {
  const auto withdrawal = std::make_shared<Withdrawal>(std::move(done));
  const Done<std::string> all_requested = withdrawal->expect(std::nullopt);
  if (const auto channel = impl_->raft_channel(name))
    withdraw(**channel, impl_->world.me.key(), timeout_ms, *withdrawal);
  else if (RaftChannel* raft = as_raft(impl_->channels.find(name)); raft && raft->quarantine())
    withdrawal->expect("")(fail(Code::corrupt, "its data is damaged, so this is not certain"));
  all_requested(std::string());
}

}  // namespace ptwop::engine
