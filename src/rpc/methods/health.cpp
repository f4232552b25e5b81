// system.health and raft.status: the results of the engine's health checks.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>

#include "engine/engine.h"
#include "rpc/methods/channels.h"
#include "rpc/methods/partition.h"
#include "rpc/reply.h"

namespace ptwop::rpc {
namespace {

using engine::HealthProblem;

constexpr size_t kPartitionsListedMax = 100, kPartitionsNamedMax = 3;

std::span<const std::string> first_partitions(const HealthProblem& problem, size_t count) {
  return std::span(problem.partitions).first(std::min(count, problem.partitions.size()));
}

/// Returns the cause, preceded by the channel and partitions that it affects.
std::string problem_message(const HealthProblem& problem) {
  if (problem.channel.empty()) return problem.cause;
  std::string where = problem.channel;
  const size_t count = problem.partitions.size();
  if (count > 0)
    where += fmt::format(" (partition{} {}{})", count > 1 ? "s" : "",
                         fmt::join(first_partitions(problem, kPartitionsNamedMax), ", "),
                         count > kPartitionsNamedMax
                             ? fmt::format(" and {} more", count - kPartitionsNamedMax)
                             : "");
  return fmt::format("{}: {}{}", where, problem.blocks_writes ? "writes are unavailable: " : "",
                     problem.cause);
}

void write_problems(json::Writer& w, const std::vector<HealthProblem>& problems) {
  w.key("problems").array();
  for (const HealthProblem& problem : problems) {
    w.object().key("kind").string(HealthProblem::name_of(problem.kind));
    w.key("blocks_writes").boolean(problem.blocks_writes);
    w.key("channel").string_or_null(problem.channel).key("partitions").array();
    for (const std::string& name : first_partitions(problem, kPartitionsListedMax)) w.string(name);
    w.end_array().key("voter").string_or_null(problem.voter);
    w.key("message").string(problem_message(problem)).key("advice").string(problem.advice);
    w.end_object();
  }
  w.end_array();
}

void write_group_status(json::Writer& w, const engine::ChannelHealth& health) {
  const engine::GroupStatus& status = health.status;
  w.key("leader").string_or_null(status.leader).key("term").number(status.term);
  w.key("committed").number(status.committed).key("applied").number(status.applied);
  w.key("voters").array();
  for (const auto& voter : status.voters) {
    w.object().key("id").string(voter.id).key("state").string(voter.state).key("last_seen_ms");
    voter.last_seen_ms ? w.number(*voter.last_seen_ms) : w.null();
    w.key("problem").string_or_null(voter.problem ? HealthProblem::name_of(*voter.problem) : "");
    w.end_object();
  }
  w.end_array().key("can_write").boolean(status.why_not.empty());
  w.key("why").string_or_null(status.why_not).key("by");
  w.string_or_null(status.voters.size() < 2 ? "" : status.by_topic ? "pubsub" : "streams");
  w.key("aside").boolean(status.discarded_writes);
  if (status.outdated) w.key("outdated").boolean(true);
  w.key("failures_tolerated").number(status.failures_tolerated);
  write_problems(w, status.problems);
}

void write_repair(json::Writer& w, const RepairStatus& repair) {
  w.key("repair").object().key("running").boolean(repair.running).key("step").string(repair.step);
  w.key("done").number(repair.done).key("all").number(repair.all);
  write_strings(w, "report", repair.report);
  if (!repair.error.empty()) w.key("error").string(repair.error);
  w.end_object();
}

std::vector<HealthProblem> disk_problems(const DiskStatus& disk, bool is_closed) {
  HealthProblem problem{.kind = HealthProblem::Kind::damaged,
                        .blocks_writes = is_closed,
                        .cause = "the data folder is being repaired",
                        .advice = "ptwopctl repair shows the progress."};
  if (disk.repair && disk.repair->running) return {problem};
  if (disk.damage.empty()) return {};
  problem.cause = fmt::format("the data folder is damaged: {}", fmt::join(disk.damage, "; "));
  problem.advice = "Run ptwopctl repair, and check the disk. See manual/repair.md.";
  if (disk.repair && !disk.repair->error.empty())
    problem.advice += " The last repair failed: " + disk.repair->error;
  return {problem};
}

void write_health(json::Writer& w, engine::Health health, const Disk& disk, bool is_closed) {
  const DiskStatus folder = disk.status();
  const auto damage = disk_problems(folder, is_closed);
  health.problems.insert(health.problems.begin(), damage.begin(), damage.end());
  w.key("can_write").boolean(health.can_write);
  write_problems(w, health.problems);
  w.key("channels").array();
  for (const engine::ChannelHealth& channel : health.channels) {
    const engine::GroupStatus& status = channel.status;
    w.object().key("channel").string(channel.name).key("can_write").boolean(status.why_not.empty());
    w.key("leader").string_or_null(status.leader).key("voters").number(status.voter_count);
    w.key("healthy_voters").number(status.healthy_voters);
    w.key("failures_tolerated").number(status.failures_tolerated);
    w.key("partitions").number(channel.partitions);
    w.key("partitions_unavailable").number(channel.partitions_unavailable).end_object();
  }
  w.end_array();
  if (disk.is_backed_up()) w.key("backed_up").boolean(true);
  if (folder.repair) write_repair(w, *folder.repair);
  if (const auto aside = disk.set_aside(); !aside.empty()) write_strings(w, "set_aside", aside);
}

}  // namespace

Result<void> raft_status(Request& request, const RaftStatusParams& params) {
  PTWOP_CHECK(check_channel(params.channel));
  PTWOP_TRY(const std::string partition, partition_of(params.partition));
  const engine::GroupRef of(std::string(params.channel), partition == "main" ? "" : partition);
  request.backend.submit(
      [of, done = request.later().done<engine::ChannelHealth>(write_group_status)](
          engine::Engine& engine) { engine.check_group(of, done); });
  return {};
}

Result<void> system_health(Request& request, const SystemHealthParams&) {
  Backend& backend = request.backend;
  const bool is_closed = backend.phase != Phase::ready;
  if (is_closed && !backend.is_closed_for_repair()) return backend.unready();
  const auto done = request.later().done<engine::Health>(
      [&backend, is_closed](json::Writer& w, const engine::Health& health) {
        write_health(w, health, backend.disk, is_closed);
      });
  if (is_closed)
    backend.read([done] { done(engine::Health{.can_write = false}); });
  else
    backend.submit([done](engine::Engine& engine) { engine.health(done); });
  return {};
}

}  // namespace ptwop::rpc
