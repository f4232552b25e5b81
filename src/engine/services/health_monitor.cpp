#include "engine/services/health_monitor.h"

#include <algorithm>

#include "engine/replica/raft_channel.h"
#include "engine/services/missing_keys.h"

namespace ptwop::engine {
namespace {

/// The pause between the checks that slow requests cause.
constexpr uint64_t kReportAgeMs = 1'000;

HealthProblem twin_problem() {
  return {.kind = HealthProblem::Kind::duplicate_identity,
          .cause =
              "another daemon is running with this daemon's identity, probably from a copy of "
              "its data folder or machine image",
          .advice =
              "Stop one of the two. Start that one with an empty data folder, so that it gets "
              "its own identity, and let it join the channels as a new member. Do not use "
              "identity.rotate. See manual/troubleshoot.md."};
}

std::optional<HealthProblem> damage_problem(Channel& channel) {
  if (!channel.quarantine()) return channel.recovery().problem();
  return HealthProblem{.kind = HealthProblem::Kind::damaged,
                       .blocks_writes = true,
                       .channel = channel.view()->name,
                       .cause = "the channel is quarantined, because its local data is damaged",
                       .advice = "To rebuild it, run: ptwopctl repair."};
}

}  // namespace

void HealthMonitor::check_all(Done<Health> done) {
  struct Pending {
    Health health;
    size_t left = 1;
    Done<Health> done;
  };
  const auto pending = std::make_shared<Pending>(Pending{.done = std::move(done)});
  const auto finish_one = [this, pending] {
    if (--pending->left > 0) return;
    Health& health = pending->health;
    if (auto problem = storage_problem(world_)) health.problems.push_back(std::move(*problem));
    if (world_.twins.present()) health.problems.push_back(twin_problem());
    health.can_write = std::ranges::none_of(health.problems, &HealthProblem::blocks_writes);
    for (const auto& [number, channel] : channels_) {
      if (auto problem = damage_problem(*channel)) health.problems.push_back(std::move(*problem));
      if (auto problem = missing_key_problem(*channel, world_.wall_ms()))
        health.problems.push_back(std::move(*problem));
    }
    std::ranges::sort(health.channels, {}, &ChannelHealth::name);
    for (const ChannelHealth& channel : health.channels)
      for (const HealthProblem& problem : channel.status.problems) {
        if (problem.channel.empty()) continue;
        health.problems.push_back(problem);
        if (problem.blocks_writes && channel.is_writer) health.can_write = false;
      }
    pending->done(std::move(health));
  };
  for (const auto& [number, channel] : channels_) {
    if (!as_raft(channel.get())) continue;
    ++pending->left;
    // A channel that was left or quarantined meanwhile is omitted.
    check(number, "", [pending, finish_one](Result<ChannelHealth> result) {
      if (result) pending->health.channels.push_back(std::move(*result));
      finish_one();
    });
  }
  world_.turn.replies.emplace_back([finish_one](const Error*) { finish_one(); });
}

void HealthMonitor::advance(std::set<uint32_t>& touched) {
  const uint64_t now = world_.now_ms();
  if (now >= world_.twins.due_ms()) send_twin_note();
  for (const uint32_t number : std::exchange(world_.slow_channels, {}))
    if (!jobs_.contains({number, ""}) &&
        now >= world_.voter_reports[number].checked_ms + kReportAgeMs)
      check(number, "", [](const Result<ChannelHealth>&) {});
  if (jobs_.empty()) return;
  for (auto& [key, job] : jobs_) advance(key, job, touched);
  std::erase_if(jobs_,
                [](const auto& item) { return !item.second.running && item.second.next.empty(); });
  if (jobs_.empty())
    std::erase_if(world_.voter_reports,
                  [&](const auto& item) { return !channels_.at(item.first); });
}

void HealthMonitor::advance(const Key& key, Job& job, std::set<uint32_t>& touched) {
  if (!job.running) {
    job.running.emplace(key.second, world_.now_ms());
    job.waiting = std::exchange(job.next, {});
  }
  if (!job.running->is_due(world_.now_ms(), world_.voter_reports[key.first])) return;
  RaftChannel* const channel = as_raft(channels_.at(key.first));
  Result<std::optional<ChannelHealth>> result = fail(Code::no_channel, "the channel was left");
  if (channel && channel->quarantine()) {
    result = *channel->quarantine();
  } else if (channel) {
    touched.insert(key.first);
    result = job.running->advance({channel->probe(), channel->group(), channel->partitions()});
  }
  if (result && !*result) return;
  if (result && world_.twins.present()) (*result)->status.problems.push_back(twin_problem());
  job.running.reset();
  world_.turn.replies.emplace_back(
      [waiting = std::exchange(job.waiting, {}), result = std::move(result)](const Error*) {
        for (const auto& done : waiting) result ? done(**result) : done(result.error());
      });
}

void HealthMonitor::send_twin_note() {
  const Bytes note = world_.twins.note();
  if (Channel* channel = channels_.find(world_.twins.topic())) channel->talk().tell_twin(note);
  messaging_.lane().tell_twin(note);
  world_.twins.on_sent();
}

uint64_t HealthMonitor::due_ms() const {
  uint64_t due = world_.twins.due_ms();
  for (const auto& [key, job] : jobs_) due = std::min(due, job.running ? job.running->due_ms() : 0);
  return due;
}

}  // namespace ptwop::engine
