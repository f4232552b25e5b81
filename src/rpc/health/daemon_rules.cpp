// The rules for clocks and the disk, and the order of all rules.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <unistd.h>
#include <algorithm>
#include <set>

#include "base/limits.h"
#include "base/phrases.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

/// Writes from further ahead than kFutureMs are held back, so report skew well before that.
constexpr uint64_t kSkewMs = limits::kFutureMs / 5;
/// The clock of a replica that has been silent for longer is no longer compared.
constexpr uint64_t kReadingMs = uint64_t{2} * 86'400'000;
constexpr uint64_t kDiskLowBytes = uint64_t{512} << 20;

struct Skew {
  uint64_t ms;
  bool is_ahead;
  std::string_view whose;
  auto operator<=>(const Skew&) const = default;
};

std::optional<Skew> largest_skew(const Facts& facts) {
  std::optional<Skew> worst;
  for (const engine::ChannelFacts& channel : facts.channels) {
    std::set<std::string_view> members;
    for (const engine::Member& member : channel.members) members.insert(member.id);
    for (const engine::PeerInfo& peer : channel.info.peers) {
      if (peer.last_seen_ms + kReadingMs < facts.now_ms || !members.contains(peer.id)) continue;
      const auto lead = static_cast<uint64_t>(peer.clock_lead_ms);
      const bool is_ahead = peer.clock_lead_ms > 0;
      worst = std::max(worst, {Skew{is_ahead ? lead : -lead, is_ahead, peer.id}});
    }
    for (const engine::Member& member : channel.members)
      if (member.since_ms > facts.now_ms)
        worst = std::max(worst, {Skew{member.since_ms - facts.now_ms, true, "an admin"}});
  }
  return worst;
}

void check_clock(const Facts& facts, const Report& report) {
  const auto skew = largest_skew(facts);
  if (facts.estimated_lead_ms > 0)
    report.problem(
        Kind::clock_skew,
        fmt::format(
            "this machine's clock is not set: it shows {}. Writes get the estimated time {}",
            utc_time(facts.now_ms - facts.estimated_lead_ms), utc_time(facts.now_ms)),
        "Set the clock: timedatectl set-ntp true. Then restart Kubo.");
  else if (!skew)
    report.note("no other replica's clock to compare with");
  else if (skew->ms < kSkewMs)
    report.ok(fmt::format("within {} of the other replicas", rough_duration(skew->ms + 1000)));
  else
    report.problem(
        Kind::clock_skew,
        fmt::format(
            "the clock of {} is {} {} this one; writes from more than {} ahead are held back",
            skew->whose, rough_duration(skew->ms), skew->is_ahead ? "ahead of" : "behind",
            rough_duration(limits::kFutureMs)),
        "Synchronize the clocks: run timedatectl set-ntp true on both machines.");
  if (facts.stats.clock_ahead_ms > 0)
    report.note(
        fmt::format("erasure is held back: the clock is {} ahead of the last confirmed time, "
                    "because it jumped or the daemon was off",
                    rough_duration(facts.stats.clock_ahead_ms)),
        fmt::format("If the clock is wrong, correct it (timedatectl). Otherwise erasure resumes "
                    "when another member's clock agrees, or after {} more uptime (ptwopd "
                    "--trust-clock-after).",
                    rough_duration(facts.stats.clock_left_ms)));
}

/// A problem that also explains why files seem damaged, or writes fail.
std::optional<engine::HealthProblem> folder_problem(const Facts& facts) {
  if (facts.disk.is_deleted)
    return {{.kind = Kind::folder_deleted,
             .blocks_writes = true,
             .cause = fmt::format("the data folder {} was deleted or moved, and only this running "
                                  "daemon may still have its data and its private key",
                                  facts.data_folder),
             .advice = std::string(kFolderDeletedAdvice)}};
  if (facts.disk.denied.empty()) return std::nullopt;
  return {{.kind = Kind::no_permission,
           .blocks_writes = !facts.engine.can_write,
           .cause = fmt::format("permission denied for {}", facts.disk.denied),
           .advice = fmt::format("As root, run: chown -R {0} {1} && chmod -R u+rwX {1}.",
                                 ::getuid(), shell_quoted(facts.data_folder))}};
}

std::optional<engine::HealthProblem> disk_damage(const DiskStatus& disk, bool is_closed) {
  engine::HealthProblem problem{.kind = Kind::damaged,
                                .blocks_writes = is_closed,
                                .cause = "the data folder is being repaired",
                                .advice = "ptwopctl repair shows the progress."};
  if (disk.repair && disk.repair->running) return problem;
  if (disk.damage.empty()) return std::nullopt;
  problem.cause = fmt::format("the data folder is damaged: {}", fmt::join(disk.damage, "; "));
  problem.advice = "Check the disk (manual/repair.md), and run: ptwopctl repair.";
  if (disk.repair && !disk.repair->error.empty())
    problem.advice += " The last repair failed: " + disk.repair->error;
  return problem;
}

void check_disk(const Facts& facts, Findings& out) {
  if (const auto problem = folder_problem(facts))
    return out.push_back({"disk", Verdict::problem, *problem});
  const size_t before = out.size();
  if (const auto damage = disk_damage(facts.disk, facts.is_closed))
    out.push_back({"disk", Verdict::problem, *damage});
  for (const engine::HealthProblem& problem : facts.engine.problems)
    if (problem.channel.empty() && problem.kind != Kind::duplicate_identity)
      out.push_back({"disk", Verdict::problem, problem});
  const Report report{out, "disk"};
  if (out.size() == before && facts.free_bytes) {
    const std::string free =
        fmt::format("{} MiB free at {}", *facts.free_bytes >> 20, facts.data_folder);
    if (*facts.free_bytes >= kDiskLowBytes)
      report.ok(free);
    else
      report.problem(Kind::disk_low, "only " + free,
                     "Free some space there, or move the data folder (ptwopd --data).");
  }
  for (const std::string& path : facts.set_aside)
    report.note("a repair has kept the damaged files in " + path,
                "Its file REPORT says what happened. Delete the folder once you have checked "
                "your data: it takes space, and keeps deleted values.");
}

}  // namespace

Findings examine(const Facts& facts) {
  Findings out;
  check_disk(facts, out);
  for (const BackupFolder& folder : facts.backups)
    check_backup(folder, facts.now_ms, {out, "backup"});
  if (facts.is_closed) return out;
  check_kubo(facts, out);
  check_hub(facts, {out, "network"});
  check_clock(facts, {out, "clock"});
  for (const engine::HealthProblem& problem : facts.engine.problems) {
    if (problem.kind == Kind::revoked || problem.kind == Kind::no_role)
      continue;  // see check_channel()
    if (!problem.channel.empty() || problem.kind == Kind::duplicate_identity)
      out.push_back({problem.channel.empty() ? "identity" : "channel", Verdict::problem, problem});
  }
  for (const engine::ChannelFacts& channel : facts.channels) check_channel(facts, channel, out);
  check_partly_revoked(facts, {out, "members"});
  if (facts.channels.empty())
    Report{out, "channel"}.note("there are no channels yet", "ptwopctl channel create NAME TYPE");
  return out;
}

}  // namespace ptwop::rpc::health
