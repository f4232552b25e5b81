// The rules for Kubo and its transports.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "base/parsing.h"
#include "base/phrases.h"
#include "rpc/health/rules.h"

namespace ptwop::rpc::health {
namespace {

constexpr uint64_t kOutboxSlowMs = 1'000, kOutboxStuckMs = 15'000;
constexpr unsigned kFixedKuboMinor = 43;
constexpr uint64_t kManyLists = 35'000;
constexpr std::string_view kIfDamaged =
    "If Kubo reports a damaged file, kubo-init --repair keeps its peer ID: see "
    "manual/troubleshoot.md, \"Repair Kubo\".";
/// Cover all calls in kubo/, as prefixes. Kubo allows `version` for every secret.
constexpr auto kNeededPaths = std::to_array<std::string_view>(
    {"id", "block", "dag/stat", "files/stat", "p2p", "pin", "provide/once", "pubsub", "refs",
     "routing/findprovs", "routing/provide", "stats/bw", "swarm"});

/// Whether Kubo has refused a call whose path starts with `prefix`.
bool forbids(const KuboSnapshot& kubo, std::string_view prefix) {
  return std::ranges::any_of(kubo.connectivity.forbidden_calls,
                             [&](const auto& call) { return call.first.starts_with(prefix); });
}

bool is_vulnerable(std::string_view version) {
  unsigned minor = 0;
  return version.starts_with("0.") &&
         std::from_chars(version.data() + 2, version.data() + version.size(), minor).ec ==
             std::errc() &&
         minor < kFixedKuboMinor;
}

void check_connection(const Facts& facts, const Report& report) {
  if (!facts.kubo.is_used)
    return report.note("Kubo is disabled (--kubo none), so nothing is replicated",
                       std::string(kubo_advice(facts.kubo)));
  if (!facts.own_kubo_failure.empty()) {
    std::string_view lines = facts.own_kubo_failure;
    const std::string_view cause = take_until(lines, '\n'), remedy = take_until(lines, '\n');
    return report.problem(
        Kind::kubo_unreachable,
        fmt::format("{} Replication is paused. Local writes are kept ({} queued) and are sent once "
                    "Kubo runs",
                    cause, counted(facts.stats.outbox, "batch")),
        remedy.empty() ? std::string(kIfDamaged) : std::string(remedy));
  }
  if (!facts.own_kubo_command.empty() && !forbids(facts.kubo, "id"))
    return report.problem(
        Kind::kubo_unreachable,
        fmt::format("the daemon is not connected to the Kubo in its data folder, so replication is "
                    "paused. Local writes are kept ({} queued) and are sent once Kubo runs",
                    counted(facts.stats.outbox, "batch")),
        fmt::format("Stop this daemon, and run `{}` with the daemon's other arguments. For a "
                    "service, see manual/install.md, \"Keep a trial's data and Kubo\". If you have "
                    "changed to another Kubo, start that one instead.",
                    facts.own_kubo_command));
  if (facts.kubo.is_missing)
    return report.problem(
        Kind::kubo_unreachable,
        fmt::format("no Kubo was found on this machine, so nothing is replicated. Local writes "
                    "are kept ({} queued) and are sent once Kubo runs",
                    counted(facts.stats.outbox, "batch")),
        "Install Kubo (manual/install.md, \"Set up Kubo\"). In a checkout, stop this daemon and "
        "run scripts/run --with-kubo, or make a package with scripts/package kubo. If you have a "
        "Kubo elsewhere, such as in a container, start it and give ptwopd its address with --kubo "
        "or PTWOP_KUBO.");
  if (!facts.kubo.connected && forbids(facts.kubo, "id")) return;  // See check_forbidden().
  if (!facts.kubo.connected)
    return report.problem(
        Kind::kubo_unreachable,
        fmt::format("Kubo is unreachable{}: replication is paused. Local writes are kept ({} "
                    "queued) and are sent when Kubo is back",
                    facts.kubo.trouble.empty() ? "" : " (" + facts.kubo.trouble + ")",
                    counted(facts.stats.outbox, "batch")),
        "Start Kubo (systemctl start ipfs, systemctl --user start ipfs, or ipfs daemon). If it is "
        "running, give ptwopd its address with --kubo or "
        "PTWOP_KUBO (see ipfs config Addresses.API). If API.Authorizations is set, pass the "
        "secret with --kubo-auth-file. " +
            std::string(kIfDamaged));
  report.ok("connected to Kubo " + facts.kubo.version);
  if (is_vulnerable(facts.kubo.version))
    report.note(
        fmt::format("Kubo {} has known vulnerabilities: {}a search for other members can crash it",
                    facts.kubo.version,
                    facts.kubo.pubsub == true
                        ? "any peer can exhaust its memory through pubsub (CVE-2026-46679), and "
                        : ""),
        "Update Kubo to 0.43.0 or later.");
}

void check_forbidden(const KuboSnapshot& kubo, const Report& report) {
  std::vector<std::string_view> calls;
  bool is_needed = kubo.pubsub != true && forbids(kubo, "p2p/");
  for (const auto& [call, is_required] : kubo.connectivity.forbidden_calls) {
    calls.push_back(call);
    is_needed |= is_required;
  }
  if (calls.empty()) return;
  report.problem(
      is_needed ? std::optional(Kind::kubo_unreachable) : std::nullopt,
      fmt::format("the secret for Kubo allows only some API paths, and Kubo forbids this daemon to "
                  "call /api/v0/{}{}",
                  fmt::join(calls, ", /api/v0/"),
                  kubo.connected ? "" : ": replication is paused, and local writes are kept"),
      fmt::format("In Kubo's API.Authorizations, let the secret's AllowedPaths include "
                  "/api/v0/{}. Then restart Kubo.",
                  fmt::join(kNeededPaths, ", /api/v0/")));
}

void check_pubsub(const KuboSnapshot& kubo, const Report& report) {
  if (!kubo.connected || !kubo.pubsub) return report.note("unknown until Kubo reports it");
  if (forbids(kubo, "pubsub/")) return report.note("the secret for Kubo does not allow pubsub");
  if (*kubo.pubsub) return report.ok("Kubo's pubsub is on");
  const bool streams = kubo.streams == true;
  const std::string effect = streams ? "other replicas are notified over p2p streams only"
                                     : "other replicas are not notified of new writes";
  if (kubo.refuses_messages)
    return report.problem(
        Kind::no_pubsub, "Kubo's pubsub rejects messages from this machine: " + effect,
        fmt::format("Kubo was started while the clock was behind, or the clock was ahead earlier. "
                    "Correct the clock (timedatectl) and restart Kubo. If this persists, run ipfs "
                    "pubsub reset --peer {} here and on the other replicas' machines.",
                    shell_quoted(kubo.peer_id)));
  report.problem(streams ? std::nullopt : std::optional(Kind::no_pubsub),
                 "Kubo's pubsub is off: " + effect,
                 "ipfs config --json Pubsub.Enabled true, then restart Kubo.");
}

void check_streams(const Facts& facts, const Report& report) {
  const KuboSnapshot& kubo = facts.kubo;
  if (!kubo.connected || !kubo.streams) return report.note("unknown until Kubo reports it");
  if (forbids(kubo, "p2p/")) return report.note("the secret for Kubo does not allow p2p streams");
  if (*kubo.streams && facts.kubo.connectivity.other_loopback)
    return report.problem(kubo.pubsub == true ? std::nullopt : std::optional(Kind::no_pubsub),
                          "p2p streams cannot open: Kubo and ptwopd do not share a loopback "
                          "interface, as when one of them runs in a container",
                          "Run both in one network namespace, for example with Docker's --network "
                          "host or --network container:NAME.");
  if (*kubo.streams)
    return report.ok(fmt::format("Kubo's p2p streams are on (open to other replicas: {})",
                                 facts.kubo.streams_open));
  // If pubsub works, Kubo's last error is about streams.
  if (kubo.pubsub == true && !facts.kubo.trouble.empty())
    return report.note("no p2p streams", facts.kubo.trouble);
  report.note("Kubo's p2p streams are off: replication uses pubsub, which is slower",
              "ipfs config --json Experimental.Libp2pStreamMounting true, then restart Kubo.");
}

void check_outbox(const Facts& facts, const Report& report) {
  if (facts.stats.outbox == 0) return report.ok("no writes are queued for Kubo");
  const std::string queued = counted(facts.stats.outbox, "batch") + " queued for Kubo";
  const uint64_t stalled_ms = facts.stats.outbox_stalled_ms;
  if (!facts.kubo.connected) return report.note(queued);
  if (stalled_ms < kOutboxStuckMs)
    return report.add(stalled_ms < kOutboxSlowMs ? Verdict::ok : Verdict::pending, queued);
  report.problem(
      Kind::outbox_stuck, queued + ", which has stored nothing for " + rough_duration(stalled_ms),
      "Check ptwopd's log for Kubo's error, and ipfs repo stat for a full disk or an exceeded "
      "StorageMax. " +
          std::string(kIfDamaged));
}

}  // namespace

std::string_view kubo_advice(const KuboSnapshot& kubo) {
  return kubo.is_used ? "To replicate, first connect this daemon to its Kubo."
                      : "To replicate, start ptwopd without --kubo none.";
}

void check_pin(const Facts& facts, const engine::ChannelInfo& info, const Report& report) {
  // Some older versions of Kubo store only blocks of up to 1 MiB.
  const bool is_old = is_vulnerable(facts.kubo.version);
  if (info.lists_in_kubo < (is_old ? kManyLists / 2 : kManyLists)) return;
  const std::string remedy =
      fmt::format("{}To reduce the lists, see \"Too many lists\" in manual/reference/networks.md.",
                  is_old ? "Update Kubo, because this version may hold only half as many. " : "");
  const std::string lists = fmt::format("it has {} lists, and its pin in Kubo can hold {}",
                                        info.lists_in_kubo, engine::kPinnedListsMax);
  if (info.lists_in_kubo <= engine::kPinnedListsMax)
    return report.note(lists, "Beyond that, new writes are not pinned. " + remedy);
  report.note("new writes are not pinned, because " + lists,
              "The data folder still has all data. But ipfs repo gc removes new writes from Kubo, "
              "and the last pin keeps data in Kubo after it is erased here. " +
                  remedy);
}

void check_kubo(const Facts& facts, Findings& out) {
  check_connection(facts, {out, "kubo"});
  check_forbidden(facts.kubo, {out, "kubo"});
  check_pubsub(facts.kubo, {out, "pubsub"});
  check_streams(facts, {out, "streams"});
  check_outbox(facts, {out, "outbox"});
  if (facts.kubo.relayed_channels > 0)
    Report{out, "network"}.problem(
        Kind::relayed,
        fmt::format("in {}, the other members are connected only through a "
                    "relay (/p2p-circuit), which carries no data",
                    counted(facts.kubo.relayed_channels, "channel")),
        "Set up a hub: a member on a public address, with the role relay (see "
        "manual/networks.md, \"Hubs\"). Or forward Kubo's port 4001 on one side's router.");
}

}  // namespace ptwop::rpc::health
