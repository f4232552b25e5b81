#include "engine/consensus/health_check.h"

#include <algorithm>

namespace ptwop::engine {
namespace {

constexpr uint64_t kCheckPollMs = 25, kProbeAgainMs = 200;
constexpr size_t kWokenMax = 32;

bool is_unreachable(const VoterReport& report, uint64_t now_ms) {
  return report.silent_since_ms && now_ms >= *report.silent_since_ms + kHealthWaitMs;
}

/// Adds a problem of `partition` to `all`, merged with the same problem of other partitions.
void merge_problem(std::vector<HealthProblem>& all, HealthProblem problem,
                   const std::string& partition) {
  auto same = std::ranges::find_if(all, [&](const HealthProblem& one) {
    return one.kind == problem.kind && one.cause == problem.cause && one.advice == problem.advice;
  });
  if (same == all.end()) same = all.insert(all.end(), std::move(problem));
  if (!partition.empty()) same->partitions.push_back(partition);
}

}  // namespace

Result<std::optional<ChannelHealth>> HealthCheck::advance(const Parts& parts) {
  const ChannelCore& channel = parts.probe.channel();
  const uint64_t now = channel.world.now_ms();
  if (due_ms_ == 0) {
    parts.main.wake();
    parts.main.confirm_commit();
  }
  due_ms_ = now + kCheckPollMs;
  received_ = channel.world.voter_reports[channel.number].received;
  Group* selected = nullptr;
  if (parts.partitions.holds(partition_)) {
    PTWOP_TRY(selected, parts.partitions.find(partition_));
    selected->wake();
  }
  PTWOP_TRY(auto groups, parts.probe.groups());
  if (!partition_.empty()) {
    std::erase_if(groups, [&](const GroupFacts& one) { return one.partition != partition_; });
    if (groups.empty()) return fail(Code::not_found, "there is no partition \"{}\"", partition_);
    if (selected) {
      groups.front() = selected->facts();
      groups.front().partition = partition_;
      groups.front().needs_leader = true;
    }
  }

  const auto storage = storage_problem(channel.world);
  const bool silent = await_voters(parts, groups);
  // Silence counts from the first probe, or from the second if a last message was still on its way.
  if (!answers_due_ms_)
    answers_due_ms_ = channel.world.now_ms() + 2 * kProbeAgainMs + kHealthWaitMs;
  bool lags = false;
  for (const GroupFacts& group : groups) lags |= await_group(parts, group, !storage);
  const bool compares = std::ranges::any_of(groups, &GroupFacts::is_comparing);
  if ((silent && now < *answers_due_ms_) || (lags && now < started_ms_ + kHealthWaitMs) ||
      (compares && !storage && now < started_ms_ + kCompareMs + kHealthWaitMs))
    return std::optional<ChannelHealth>();
  ChannelHealth out = conclude(parts, groups, storage);
  if (partition_.empty() || selected) {
    const GroupStatus local = selected ? selected->status() : parts.main.status();
    out.status.by_topic = local.by_topic;
    out.status.discarded_writes = local.discarded_writes;
  }
  return std::optional(std::move(out));
}

/// Probes the voters, and records the commit indexes in their first reports. Returns true if an
/// answer is still awaited.
bool HealthCheck::await_voters(const Parts& parts, const std::vector<GroupFacts>& groups) {
  const ChannelCore& channel = parts.probe.channel();
  const list::PublicKey& me = channel.world.me.key();
  const uint64_t now = channel.world.now_ms();
  std::set<list::PublicKey> voters{me};
  for (const GroupFacts& group : groups)
    voters.insert(group.members.voters.begin(), group.members.voters.end());
  const bool probes = now >= probe_at_ms_;
  if (probes) probe_at_ms_ = now + kProbeAgainMs;
  bool waits = false;
  for (const list::PublicKey& voter : voters) {
    if (voter != me) {
      if (probes) parts.probe.send(voter);
      if (const VoterReport& report = parts.probe.report_of(voter);
          !report.answered_ms || *report.answered_ms < started_ms_) {
        waits |= !is_unreachable(report, now);
        continue;
      }
    }
    if (!counted_.insert(voter).second) continue;
    for (const GroupFacts& group : groups)
      if (const auto progress = progress_of(channel, group, voter);
          progress && (voter == me || std::ranges::count(group.members.voters, voter) > 0))
        expected_[group.log] = std::max(expected_[group.log], progress->committed);
  }
  return waits;
}

/// Returns true if the group may still improve: it has a quorum, but lacks a leader or has a
/// replica that is catching up. `writable` is false if this daemon's store refuses writes.
bool HealthCheck::await_group(const Parts& parts, const GroupFacts& group, bool writable) {
  const ChannelCore& channel = parts.probe.channel();
  const list::PublicKey& me = channel.world.me.key();
  const auto is_usable = [&](const list::PublicKey& id) {
    if (id == me) return writable;
    const VoterReport& report = parts.probe.report_of(id);
    return !is_unreachable(report, channel.world.now_ms()) && report.storage == Storage::writable;
  };
  const uint64_t expected = expected_[group.log];
  bool lags = writable && group.own && group.own->applied < expected;
  size_t able = 0;
  for (const list::PublicKey& voter : group.members.voters) {
    if (!is_usable(voter)) continue;
    const auto progress = progress_of(channel, group, voter);
    able += progress && progress->lost_log ? 0 : 1;
    lags |= progress && (progress->lost_log || progress->applied < expected);
  }
  if (group.members.voters.empty()) return writable;  // this daemon has only just joined
  if (able <= group.members.voters.size() / 2) return false;
  // An idle partition replicates nothing, so a voter that was away would stay behind.
  if (lags && parts.partitions.holds(group.partition) && woken_.size() < kWokenMax &&
      counted_.size() > 1 && woken_.insert(group.partition).second)
    if (const auto loaded = parts.partitions.find(group.partition)) (*loaded)->wake();
  if (!group.needs_leader || !writable) return lags;
  const auto& leader = group.core->leader();
  return lags || !leader || is_unreachable(parts.probe.report_of(*leader), channel.world.now_ms());
}

ChannelHealth HealthCheck::conclude(const Parts& parts, const std::vector<GroupFacts>& groups,
                                    const std::optional<HealthProblem>& storage) {
  const ChannelCore& channel = parts.probe.channel();
  VoterReports& reports = channel.world.voter_reports[channel.number];
  reports.expected = std::move(expected_);
  reports.checked_ms = channel.world.now_ms();
  ChannelHealth out{.name = channel.view->name, .is_writer = channel.view->writable};
  const bool named = parts.main.state_machine().type().has_partitions();
  std::vector<HealthProblem> problems;
  for (const GroupFacts& group : groups) {
    GroupStatus status = assess(channel, group, storage);
    for (HealthProblem problem : status.problems) {
      if (storage && problem.cause == storage->cause) continue;
      problem.channel = out.name;
      merge_problem(problems, std::move(problem),
                    group.partition.empty() && named ? "main" : group.partition);
    }
    if (!group.partition.empty()) {
      ++out.partitions;
      out.partitions_unavailable += status.blocker() ? 1 : 0;
    }
    if (&group == &groups.front()) out.status = std::move(status);
  }
  if (storage) problems.insert(problems.begin(), *storage);
  std::ranges::stable_partition(problems, &HealthProblem::blocks_writes);
  out.status.problems = std::move(problems);
  return out;
}

}  // namespace ptwop::engine
