#include "engine/consensus/assessment.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "access/identity.h"
#include "base/phrases.h"
#include "engine/consensus/copies.h"

namespace ptwop::engine {
namespace {

using ProblemKind = HealthProblem::Kind;

/// Reports and check results older than this are ignored.
constexpr uint64_t kReportLifeMs = 5'000;
constexpr const char* kFreeSpaceThere = "Free some space on that machine; it then catches up.";

class Assessment {
 public:
  Assessment(const ChannelCore& channel, const GroupFacts& group,
             const std::optional<HealthProblem>& storage)
      : channel_(channel), group_(group), storage_(storage) {}

  GroupStatus run() {
    if (group_.core) out_.term = group_.core->persistent().term;
    if (group_.own) out_.committed = group_.own->committed;
    if (group_.own && readable()) out_.applied = group_.own->applied;
    out_.outdated = group_.outdated;
    if (storage_) out_.problems.push_back(*storage_);
    for (const list::PublicKey& id : group_.members.voters) add_voter(id);
    for (const list::PublicKey& id : group_.members.learners)
      out_.voters.push_back({access::did_from(id), "catching up", last_seen(id), {}});

    const size_t healthy = count({}), able = healthy + count(ProblemKind::voter_behind);
    // A leader takes seconds to notice that it has lost its quorum.
    if (const auto id = leader(); id && !is_away(*id) && (id != me_ || able >= quorum_))
      out_.leader = access::did_from(*id);
    for (GroupStatus::Voter& voter : out_.voters)
      if (voter.id == out_.leader) voter.state = "leader";
    out_.voter_count = conditions_.size();
    out_.healthy_voters = healthy;
    out_.failures_tolerated = healthy - std::min(healthy, quorum_);
    if (group_.outdated)
      block(ProblemKind::outdated,
            "this version of ptwopd is outdated: the Raft log holds an operation that it does not "
            "know, so this replica has stopped applying writes",
            "To resume, upgrade ptwopd on this machine.");
    if (able < quorum_)
      add_no_quorum(able);
    else if (group_.needs_leader && out_.leader.empty() && !storage_)
      block(
          ProblemKind::no_leader, "no leader has been elected yet",
          "Retry in a few seconds. If this persists, check that the voters can reach each other.");
    else if (is_behind(me_) && !storage_ && !group_.outdated)
      add_own_lag();
    if (able >= quorum_ && out_.failures_tolerated == 0 && group_.members.voters.size() > 1)
      add_no_tolerance();
    if (!out_.problems.empty() && !channel_.view->readable && !channel_.view->writable)
      blame_missing_role();
    std::ranges::stable_partition(out_.problems, &HealthProblem::blocks_writes);

    if (const HealthProblem* blocker = out_.blocker())
      out_.why_not = blocker->text();
    else if (!readable())  // normal for a member with the role `send`, so it is not a problem
      out_.why_not = "this daemon does not have the channel's read key";
    return std::move(out_);
  }

 private:
  bool readable() const { return channel_.membership && channel_.membership->readable(); }
  bool is_recent(const std::optional<uint64_t>& ms) const {
    return ms && world_.now_ms() < *ms + kReportLifeMs;
  }
  std::optional<list::PublicKey> leader() const {
    return group_.core ? group_.core->leader() : std::nullopt;
  }
  const VoterReport* report(const list::PublicKey& id) const {
    const auto found = reports_.voters.find(id);
    return found == reports_.voters.end() ? nullptr : &found->second;
  }
  std::optional<uint64_t> last_seen(const list::PublicKey& id) const {
    if (id == me_) return world_.wall_ms();
    return channel_.talk.raft_heard_ms(id);
  }
  size_t count(std::optional<ProblemKind> kind) const {
    return static_cast<size_t>(std::ranges::count(conditions_, kind));
  }

  /// A voter without the key does not know who may read, so it does not respond to readers.
  bool ignores_us(const list::PublicKey& id) const {
    const auto& members = channel_.membership;
    return members && !members->manifest().is_public && members->role(me_) == access::Role::read &&
           members->role(id) == access::Role::send;
  }

  bool is_too_old(const list::PublicKey& id) const {
    return channel_.reach.releases.is_refused(id);
  }

  bool is_away(const list::PublicKey& id) const {
    if (id == me_) return false;
    if (is_too_old(id)) return true;
    if (const auto lead = leader();
        ignores_us(id) && (channel_.reaches(id) || (lead && !is_silent(*lead))))
      return false;
    return is_silent(id);
  }

  bool is_silent(const list::PublicKey& id) const {
    if (const VoterReport* its = report(id); its && is_recent(its->probed_ms)) {
      if (its->silent_since_ms && world_.now_ms() >= *its->silent_since_ms + kHealthWaitMs &&
          last_seen(id).value_or(its->heard_before) == its->heard_before)
        return true;
      if (is_recent(its->alive_ms)) return false;
    }
    if (!group_.core || !group_.needs_leader) return false;
    // No probe has settled it. A leader tracks each peer's silence. Without a leader, Raft polls
    // all voters, so the time last seen is reliable.
    const auto peer = group_.core->peers().find(id);
    return peer != group_.core->peers().end()
               ? peer->second.silent_ticks > raft::Core::kElectionTicks
               : !leader() && last_seen(id).value_or(0) + kReportLifeMs < world_.wall_ms();
  }

  bool is_behind(const list::PublicKey& id) const {
    const auto expected = reports_.expected.find(group_.log);
    if (expected == reports_.expected.end() || !is_recent(reports_.checked_ms)) return false;
    const auto progress = progress_of(channel_, group_, id);
    return progress && progress->applied < expected->second;
  }

  std::optional<ProblemKind> condition_of(const list::PublicKey& id) const {
    if (id == me_ && storage_) return storage_->kind;
    if (is_away(id)) return ProblemKind::voter_away;
    if (const VoterReport* its = report(id);
        its && is_recent(its->answered_ms) && its->storage != Storage::writable)
      return its->storage == Storage::full ? ProblemKind::disk_full : ProblemKind::storage_failed;
    if (const auto progress = progress_of(channel_, group_, id); progress && progress->lost_log)
      return ProblemKind::voter_catching_up;
    if (is_behind(id)) return ProblemKind::voter_behind;
    return std::nullopt;
  }

  std::string describe(const list::PublicKey& id, ProblemKind kind) const {
    const std::string name = id == me_ ? "this daemon" : "voter " + access::did_from(id);
    switch (kind) {
      case ProblemKind::voter_away:
        return name + (is_too_old(id) ? " runs a ptwopd that is too old" : " is unreachable");
      case ProblemKind::disk_full:
        return "the disk is full on " + name;
      case ProblemKind::storage_failed:
        return name + " cannot write to its disk";
      case ProblemKind::voter_catching_up:
        return name + " lost its Raft state and cannot vote until it has caught up";
      default:
        return name + " is behind: it has not applied all committed writes";
    }
  }

  static constexpr const char* kAskOnlyVoter =
      "It is the only voter. On its machine, ptwopctl doctor names the member with the best copy, "
      "and the command that continues from it.";
  static constexpr const char* kConfirmMove =
      "If the data folders were only moved, and the originals have not run since, run this on one "
      "of those machines: ptwopctl raft confirm.";
  static constexpr const char* kNoKubo =
      "This daemon is not connected to Kubo. Start Kubo, and check ptwopd's --kubo.";

  /// The command that changes this group's voters by adding or removing `id`.
  std::string change_command(std::string_view verb, std::string_view id) const {
    const std::string name = shell_quoted(channel_.view->name);
    return group_.partition.empty()
               ? fmt::format("ptwopctl raft {} {} {}", verb, name, id)
               : fmt::format("ptwopctl sql place {} PARTITION voters=LIST", name);
  }

  std::string advice_for(ProblemKind kind, std::string_view voter) const {
    switch (kind) {
      case ProblemKind::voter_away:
        if (!world_.kubo.connected) return kNoKubo;
        return fmt::format(
            "Start it, or check its Kubo and network. If it is gone for good, an admin runs: {}.",
            change_command("remove", voter));
      case ProblemKind::disk_full:
        return kFreeSpaceThere;
      case ProblemKind::voter_catching_up:
        if (group_.members.voters.size() == 1) return kAskOnlyVoter;
        return "Keep the other voters running; it then catches up automatically.";
      default:
        return "If this persists, run ptwopctl doctor on that machine and check its log.";
    }
  }

  void add_voter(const list::PublicKey& id) {
    const auto kind = conditions_.emplace_back(condition_of(id));
    const std::string did = access::did_from(id);
    const char* const state = kind == ProblemKind::voter_away          ? "away"
                              : kind == ProblemKind::voter_catching_up ? "catching up"
                                                                       : "follower";
    out_.voters.push_back({did, state, last_seen(id), kind});
    // This daemon's other conditions block its writes, and are reported as such.
    if (kind && (id != me_ || kind == ProblemKind::voter_catching_up))
      out_.problems.push_back(
          {.kind = *kind,
           .voter = did,
           .cause = describe(id, *kind),
           .advice = is_too_old(id) ? "Upgrade ptwopd on that machine." : advice_for(*kind, did)});
  }

  void block(ProblemKind kind, std::string cause, std::string advice) {
    out_.problems.push_back({.kind = kind,
                             .blocks_writes = true,
                             .cause = std::move(cause),
                             .advice = std::move(advice)});
  }

  void add_no_quorum(size_t able) {
    const auto& voters = group_.members.voters;
    if (voters.empty())
      return block(
          ProblemKind::no_leader, "no quorum is reachable: no voter has responded yet",
          world_.kubo.connected ? "Check that the voters are running and connected." : kNoKubo);
    if (voters == std::vector{me_} && !storage_) {
      out_.problems.clear();  // there is no other voter to catch up from
      const std::string resume =
          fmt::format("Connect it to the other members, which may have later writes. Then run: {}.",
                      restore_command(*channel_.view));
      return block(ProblemKind::restored,
                   group_.is_copy
                       ? "the data folder is a copy, and may be missing later writes"
                       : "this copy is from a backup or a repair, and may be missing later writes",
                   group_.loss      ? group_.loss->cause + ' ' + group_.loss->remedy
                   : group_.is_copy ? "If the folder was only moved, and the original has not run "
                                      "since, run: ptwopctl raft confirm. Otherwise: " +
                                          resume
                                    : resume);
    }
    std::vector<std::string> causes;
    for (size_t i = 0; i < voters.size(); ++i)
      if (conditions_[i] && conditions_[i] != ProblemKind::voter_behind)
        causes.push_back(describe(voters[i], *conditions_[i]));
    if (storage_ && able + (std::ranges::count(voters, me_) ? 1 : 0) >= quorum_) return;
    const std::string needed = fmt::format("{} of {} voters needed", quorum_, voters.size());
    if (able + count(ProblemKind::disk_full) >= quorum_)
      return block(ProblemKind::disk_full,
                   fmt::format("too few voters have free disk space ({}): {}", needed,
                               fmt::join(causes, ", ")),
                   "Free some space there; writes then resume automatically.");
    const std::string restore = restore_command(*channel_.view);
    const std::string advice =
        count(ProblemKind::voter_away) > 0 && !world_.kubo.connected ? kNoKubo
        : std::ranges::any_of(voters, [this](const auto& id) { return is_too_old(id); })
            ? "Upgrade ptwopd on the voters that are too old, and start any that are stopped."
        : count(ProblemKind::voter_away) > 0
            ? fmt::format(
                  "Start the unreachable voters, or check their Kubo and network: a majority must "
                  "be online at the same time. Only if they are gone for good, because this can "
                  "discard writes, an admin runs: {}. If no admin is left, move to a new channel "
                  "(manual/recover.md).",
                  restore)
        : voters.size() - count(ProblemKind::voter_catching_up) >= quorum_
            ? "Repair those disks; writes then resume automatically."
        : voters.size() == 1
            ? kAskOnlyVoter
            : fmt::format(
                  "Too few voters have their state to recover by themselves. {} Otherwise connect "
                  "all members, so that the best copy is found. Then one admin runs: {}.",
                  kConfirmMove, restore);
    block(ProblemKind::no_leader,
          fmt::format("no quorum is reachable ({}): {}", needed, fmt::join(causes, ", ")), advice);
  }

  /// The voters ignore a daemon without a role, so their silence says nothing about them.
  void blame_missing_role() {
    const bool revoked = channel_.view->revoked;
    out_.problems.clear();
    block(revoked ? ProblemKind::revoked : ProblemKind::no_role,
          revoked ? "this daemon's role was revoked" : "this daemon has not received a grant",
          "Ask an admin of the channel for a role.");
  }

  void add_own_lag() {
    block(ProblemKind::voter_behind, describe(me_, ProblemKind::voter_behind),
          "Use another daemon meanwhile. If `applied` in raft.status does not rise, check this "
          "daemon's Kubo, which fetches snapshots, and its log.");
    out_.problems.back().voter = access::did_from(me_);
  }

  void add_no_tolerance() {
    const bool two = group_.members.voters.size() == 2;
    out_.problems.push_back(
        {.kind = ProblemKind::no_fault_tolerance,
         .cause = "no failure can be tolerated: writes stop if one more voter fails",
         .advice = !two ? "Bring the affected voters back before you stop or restart another one."
                        : fmt::format("Two voters need each other. Add a third: {}.",
                                      change_command("add", "DID"))});
  }

  const ChannelCore& channel_;
  const World& world_ = channel_.world;
  const GroupFacts& group_;
  const std::optional<HealthProblem>& storage_;
  const VoterReports& reports_ = channel_.world.voter_reports[channel_.number];
  const list::PublicKey& me_ = world_.me.key();
  const size_t quorum_ = group_.members.voters.size() / 2 + 1;
  std::vector<std::optional<ProblemKind>> conditions_;  ///< One for each voter; unset if healthy.
  GroupStatus out_;
};

}  // namespace

std::optional<ReplicaProgress> progress_of(const ChannelCore& channel, const GroupFacts& group,
                                           const list::PublicKey& voter) {
  if (voter == channel.world.me.key()) return group.own;
  const auto& reports = channel.world.voter_reports[channel.number].voters;
  if (const auto report = reports.find(voter);
      report != reports.end() && report->second.answered_ms &&
      channel.world.now_ms() < *report->second.answered_ms + kReportLifeMs) {
    const auto its = report->second.groups.find(group.log);
    if (its != report->second.groups.end()) return its->second;
    if (report->second.complete) return ReplicaProgress{};
  }
  if (!group.core) return std::nullopt;
  const auto peer = group.core->peers().find(voter);
  if (peer == group.core->peers().end()) return std::nullopt;
  const uint64_t stored = std::min(peer->second.match, group.core->committed());
  return ReplicaProgress{stored, stored, peer->second.lost_log};
}

std::optional<HealthProblem> storage_problem(const World& world) {
  auto writable = world.ports.store.check_writable();
  // The disk may have room for a small commit, but not for the one that keeps failing.
  if (writable && world.failed_commit && world.now_ms() < world.failed_commit_ms + kHealthWaitMs)
    writable = *world.failed_commit;
  if (writable) return std::nullopt;
  const bool full = writable.error().code == Code::disk_full;
  return HealthProblem{
      .kind = full ? ProblemKind::disk_full : ProblemKind::storage_failed,
      .blocks_writes = true,
      .cause = writable.error().message,
      .advice = full ? "Free some space there, or move the data folder (ptwopd --data)."
                     : "Check the disk, and the daemon's log."};
}

GroupStatus assess(const ChannelCore& channel, const GroupFacts& group,
                   const std::optional<HealthProblem>& storage) {
  return Assessment(channel, group, storage).run();
}

}  // namespace ptwop::engine
