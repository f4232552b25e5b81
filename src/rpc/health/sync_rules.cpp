// The rules that put a channel's sync state into words. Being behind and being the only copy are
// ordinary while a member is away, so they are notes.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/phrases.h"
#include "engine/common/sync_state.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

constexpr uint64_t kSyncStuckMs = 120'000;

void report_missing(const engine::ChannelInfo& info, const Report& report) {
  const bool is_stuck = info.missing_for_ms >= kSyncStuckMs;
  const bool is_problem = is_stuck || info.peers.empty();
  Report{report.out, is_problem ? "channel" : report.check, report.channel}.problem(
      is_problem ? std::optional(Kind::sync_stuck) : std::nullopt,
      fmt::format("{} not received yet{}", counted(info.missing, "batch"),
                  is_stuck
                      ? ", and some have been missing for " + rough_duration(info.missing_for_ms)
                      : ""),
      "A replica that has them must be online. Large values need a direct connection to it or to "
      "a hub, with Libp2pStreamMounting enabled. Batches written by a clock that was ahead are "
      "applied once their timestamp is reached. Batches beyond a revocation or identity rotation "
      "never arrive, and may be reported for five minutes.");
}

void report_backlog(const engine::ChannelInfo& info, const Report& report) {
  if (info.job_open)
    report.note("a large change is in progress, such as a transaction, a merge or a revocation",
                "Reads show the data from before it. This channel's writes wait for its end.");
  std::vector<std::string> parts;
  if (info.unapplied > 0) parts.push_back(counted(info.unapplied, "batch") + " not applied yet");
  if (info.queued > 0) parts.push_back(counted(info.queued, "message") + " not processed yet");
  if (info.deriving) parts.emplace_back("its SQL tables are being updated");
  if (parts.empty()) return;
  report.note(fmt::format("this replica is behind: {}", fmt::join(parts, ", ")),
              "It catches up by itself. If this persists and no problem is listed, the members "
              "write faster than this machine can apply: write less, or use a faster machine.");
}

void report_unknown(const Facts& facts, const engine::ChannelFacts& channel, const Report& report) {
  const engine::ChannelInfo& info = channel.info;
  const engine::ChannelView& view = *info.channel;
  // The rules for access name the cause.
  if (!view.readable && !view.writable && !is_hub(facts.identity, channel)) return;
  if (info.is_deserted)
    return report.note(
        "all other members have left the channel",
        is_admin(facts, channel)
            ? "Let one join again, or invite another. Revoke those that are gone for good."
            : "Let one join again.");
  report.note(
      view.first_sync ? "its first sync has not ended, so data may be missing"
                      : "this replica may be behind: no other replica has confirmed that "
                        "it is up to date",
      !facts.kubo.connected
          ? std::string(kubo_advice(facts.kubo))
          : fmt::format("Another member must be online. To wait for that, run: ptwopctl channel "
                        "sync {}.",
                        shell_quoted(view.name)));
}

std::string only_here_advice(const Facts& facts, const engine::ChannelInfo& info) {
  if (!facts.kubo.connected)
    return fmt::format("{} Until then, keep a backup: ptwopctl backup TO.",
                       kubo_advice(facts.kubo));
  if (info.channel->has(types::Feature::consensus))
    return "Bring another member online, or add voters. Until then, keep a backup: "
           "ptwopctl backup TO.";
  return "Keep this daemon running until another member is online, or make a backup: "
         "ptwopctl backup TO.";
}

void report_only_here(const Facts& facts, const engine::ChannelInfo& info, const Report& report) {
  const std::string batches = counted(info.only_here, "batch");
  if (info.alone)
    return report.note(batches + " only on this machine, because the channel has no other member",
                       "Invite a member, or keep a backup: ptwopctl backup TO.");
  if (info.is_deserted)
    return report.note(batches + " only on this machine, because the other members have left",
                       "Keep a backup: ptwopctl backup TO.");
  // Confirmations are not stored, so after a start they are unknown until a member reports.
  report.note(info.checked
                  ? batches + " only on this machine: no other replica has confirmed a copy"
                  : batches +
                        " possibly only on this machine: no other replica has "
                        "confirmed a copy since this daemon started",
              only_here_advice(facts, info));
}

}  // namespace

void check_sync(const Facts& facts, const engine::ChannelFacts& channel, const Report& report) {
  const engine::ChannelInfo& info = channel.info;
  if (engine::sync_state(info) == engine::SyncState::unknown)
    report_unknown(facts, channel, report);
  if (info.missing > 0) report_missing(info, report);
  report_backlog(info, report);
  if (info.only_here > 0) report_only_here(facts, info, report);
}

}  // namespace ptwop::rpc::health
