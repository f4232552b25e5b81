#include "ctl/checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "base/limits.h"
#include "ctl/help.h"
#include "ctl/network_checks.h"
#include "ctl/render.h"
#include "ctl/retention_checks.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

// Stamps further ahead than kFutureMs wait; well before that a person should know.
constexpr int64_t kSkewMs = static_cast<int64_t>(limits::kFutureMs) / 5;
constexpr uint64_t kDiskLowBytes = 512ull << 20;

bool kubo_connected(const Facts& facts) {
  return member_text(member(facts.overview.info, "kubo"), "state") == "connected";
}

Finding daemon_finding(const Facts& facts) {
  const std::string_view version = member_text(facts.overview.info, "version");
  if (!member_true(facts.overview.ready, "ready"))
    return {"daemon", Verdict::problem,
            fmt::format("ptwopd is running but not ready: {}",
                        clean(member_text(facts.overview.ready, "reason"))),
            "Wait a moment. If this persists, check its log (journalctl -u ptwopd)."};
  if (version != PTWOP_VERSION)
    return {"daemon", Verdict::note,
            fmt::format("ptwopd is version {}, ptwopctl {}.", clean(version), PTWOP_VERSION),
            "Restart ptwopd after an update."};
  return {"daemon", Verdict::good,
          fmt::format("version {} is listening on {}", clean(version), clean(facts.socket)), ""};
}

Finding socket_finding(const Facts& facts) {
  const std::string folder = clean(facts.socket.substr(0, facts.socket.rfind('/')));
  if (facts.folder_mode & 027)
    return {"socket", Verdict::problem,
            fmt::format("other users can access {} (mode {:04o})", folder, facts.folder_mode),
            fmt::format("chmod 0700 {} (0750 if a group needs the socket).", folder)};
  return {"socket", Verdict::good, fmt::format("{} is closed to other users", folder), ""};
}

Finding kubo_finding(const Facts& facts) {
  if (kubo_connected(facts))
    return {"kubo", Verdict::good,
            fmt::format("connected to Kubo {}",
                        clean(member_text(member(facts.overview.info, "kubo"), "version"))),
            ""};
  const std::string_view why = member_text(member(facts.overview.info, "kubo"), "trouble");
  return {"kubo", Verdict::problem,
          fmt::format("Kubo is unreachable{}{}: replication is paused. Local writes are kept ({} "
                      "nodes queued) and are sent when Kubo is back.",
                      why.empty() ? "" : ", ", clean(why),
                      member_integer(facts.overview.info, "outbox")),
          "Start Kubo (ipfs daemon). If it is running, give ptwopd its address with --kubo or "
          "PTWOP_KUBO (see ipfs config Addresses.API). If API.Authorizations is set, pass the "
          "secret with --kubo-auth-file."};
}

Finding pubsub_finding(const Facts& facts) {
  const json::Value& pubsub = member(member(facts.overview.info, "kubo"), "pubsub");
  if (!kubo_connected(facts))
    return {"pubsub", Verdict::note, "unknown while Kubo is unreachable", ""};
  if (!pubsub.is(json::Kind::boolean))
    return {"pubsub", Verdict::note, "this ptwopd does not report whether Kubo's pubsub is on", ""};
  if (pubsub.boolean) return {"pubsub", Verdict::good, "Kubo's pubsub is on", ""};
  const json::Value& kubo = member(facts.overview.info, "kubo");
  if (member_true(kubo, "refuses_messages"))
    return {
        "pubsub", Verdict::problem,
        fmt::format("Kubo's pubsub rejects messages from this machine: other replicas are {}",
                    member_true(kubo, "streams") ? "notified over p2p streams only"
                                                 : "not notified of new writes"),
        fmt::format("Kubo was started while the clock was behind, or the clock was ahead earlier. "
                    "Correct the clock (timedatectl) and restart Kubo. If this persists, run ipfs "
                    "pubsub reset --peer {} here and on the other replicas' machines.",
                    clean(member_text(kubo, "peer_id")))};
  if (member_true(kubo, "streams"))
    return {"pubsub", Verdict::note,
            "Kubo's pubsub is off: other replicas are notified over p2p streams only",
            "ipfs config --json Pubsub.Enabled true, then restart Kubo."};
  return {"pubsub", Verdict::problem,
          "Kubo's pubsub is off: other replicas are not notified of new writes",
          "ipfs config --json Pubsub.Enabled true, then restart Kubo."};
}

Finding streams_finding(const Facts& facts) {
  const json::Value& kubo = member(facts.overview.info, "kubo");
  const json::Value& streams = member(kubo, "streams");
  if (!kubo_connected(facts) || !streams.is(json::Kind::boolean))
    return {"streams", Verdict::note, "unknown while Kubo is unreachable", ""};
  if (streams.boolean)
    return {"streams", Verdict::good,
            fmt::format("Kubo's p2p streams are on (open to other replicas: {})",
                        member_integer(member(facts.overview.stats, "streams"), "open")),
            ""};
  // Where pubsub works, that is what the trouble is about.
  const std::string_view trouble = member_text(kubo, "trouble");
  if (member_true(kubo, "pubsub") && !trouble.empty())
    return {"streams", Verdict::note, "no p2p streams", clean(trouble)};
  return {"streams", Verdict::note,
          "Kubo's p2p streams are off: replication uses pubsub, which is slower",
          "ipfs config --json Experimental.Libp2pStreamMounting true, then restart Kubo."};
}

/// The largest distance to a clock of somebody else, with its sign: positive is ahead of ours.
std::optional<int64_t> worst_lead(const Facts& facts) {
  std::optional<int64_t> worst;
  const auto consider = [&](int64_t lead) {
    if (!worst || std::abs(lead) > std::abs(*worst)) worst = lead;
  };
  for (const json::Value& channel : facts.overview.channels)
    for (const json::Value& peer : member(channel, "peers").items)
      if (const json::Value* lead = peer.find("clock_lead_ms");
          lead && lead->is(json::Kind::integer))
        consider(lead->integer);
  // A stamp from the past says nothing, one from the future does.
  for (const json::Value& channel : facts.members)
    for (const json::Value& one : member(channel, "members").items)
      if (const int64_t lead = member_integer(one, "since_ms") - facts.now_ms; lead > 0)
        consider(lead);
  return worst;
}

Finding clock_finding(const Facts& facts) {
  const auto lead = worst_lead(facts);
  const std::string_view kernel = facts.kernel_synchronised
                                      ? "the kernel reports that this clock is synchronized"
                                      : "the kernel does not report this clock as synchronized";
  if (!lead)
    return {"clock", Verdict::note,
            fmt::format("no other replica's clock to compare with; {}", kernel),
            facts.kernel_synchronised ? "" : "Run timedatectl to check time synchronization."};
  if (std::abs(*lead) >= kSkewMs)
    return {"clock", Verdict::problem,
            fmt::format("another replica's clock is {} {} this one; writes from more than {} ahead "
                        "are held back",
                        duration(std::abs(*lead)), *lead > 0 ? "ahead of" : "behind",
                        duration(limits::kFutureMs)),
            fmt::format(
                "Synchronize the clocks: run timedatectl set-ntp true on both machines (here {}).",
                kernel)};
  return {"clock", Verdict::good,
          fmt::format("within {} of the other replicas", duration(std::abs(*lead) + 1000)), ""};
}

Finding finding_of(std::string_view check, const json::Value& problem) {
  return {check, Verdict::problem, clean(member_text(problem, "message")),
          clean(member_text(problem, "advice"))};
}

/// Adds the problems that system.health reports for a channel.
void add_health(const Facts& facts, const json::Value& channel, std::vector<Finding>& out) {
  for (const json::Value& problem : member(facts.overview.health, "problems").items)
    if (member_text(problem, "channel") == member_text(channel, "name") &&
        member_text(problem, "kind") != "damaged")  // See add_contents.
      out.push_back(finding_of("channel", problem));
}

/// Adds what an older daemon's raft.status reports.
void add_group(const json::Value& channel, const json::Value& group, std::vector<Finding>& out) {
  if (!group.is(json::Kind::object) || member_true(group, "can_write")) return;
  out.push_back({"channel", Verdict::problem,
                 fmt::format("{}: writes are unavailable: {}", clean(member_text(channel, "name")),
                             clean(member_text(group, "why"))),
                 "Start the voters that ptwopctl raft status shows as away."});
}

void add_clock_jump(const Facts& facts, std::vector<Finding>& out) {
  const json::Value* jump = facts.overview.info.find("clock_jump");
  if (!jump) return;
  out.push_back(
      {"clock", Verdict::note,
       fmt::format("erasure is held back: the clock is {} ahead of the last confirmed time, "
                   "because it jumped or the daemon was off",
                   duration(member_integer(*jump, "ahead_ms"))),
       fmt::format("If the clock is wrong, correct it (timedatectl). Otherwise erasure resumes "
                   "when another member's clock agrees, or after {} more uptime (ptwopd "
                   "--trust-clock-after).",
                   duration(member_integer(*jump, "uptime_left_ms")))});
}

Finding disk_finding(const Facts& facts) {
  for (const json::Value& problem : member(facts.overview.health, "problems").items)
    if (member_text(problem, "channel").empty() &&
        (member_true(problem, "blocks_writes") || member_text(problem, "kind") == "damaged"))
      return finding_of("disk", problem);
  const int64_t refused = member_integer(member(facts.overview.stats, "refused"), "disk_full");
  const std::string remedy = "Free some space there, or move the data folder (ptwopd --data).";
  // Only an older daemon does not report whether its disk is still full.
  if (refused > 0 && !facts.overview.health.is(json::Kind::object))
    return {"disk", Verdict::problem,
            fmt::format("{} writes were refused since startup because the disk was full", refused),
            remedy};
  if (!facts.disk)
    return {"disk", Verdict::note, "this user cannot see the data folder's file system", ""};
  const std::string text = fmt::format(
      "{} MiB free at {}{}", facts.disk->free_bytes >> 20, clean(facts.disk->path),
      facts.disk->told ? "" : " (the default data folder; this ptwopd does not report its own)");
  if (facts.disk->free_bytes < kDiskLowBytes)
    return {"disk", Verdict::problem, "only " + text, remedy};
  return {"disk", Verdict::good, text, ""};
}

Finding outbox_finding(const Facts& facts) {
  const int64_t before = member_integer(facts.overview.info, "outbox");
  if (before == 0) return {"outbox", Verdict::good, "all writes are stored in Kubo", ""};
  if (!kubo_connected(facts))
    return {"outbox", Verdict::note, fmt::format("{} nodes are queued for Kubo", before), ""};
  if (facts.outbox_later == 0)
    return {"outbox", Verdict::good, "all writes are now stored in Kubo", ""};
  if (facts.outbox_later < before)
    return {"outbox", Verdict::good,
            fmt::format("draining: {} nodes are queued for Kubo", facts.outbox_later), ""};
  return {"outbox", Verdict::problem,
          fmt::format("{} nodes are queued for Kubo, and the queue is not shrinking",
                      facts.outbox_later),
          "Check ptwopd's log for Kubo's error, and ipfs repo stat for a full disk or an exceeded "
          "StorageMax."};
}

/// Why this replica may neither read nor write, and what helps.
Finding no_role_finding(const Facts& facts, const json::Value& channel, const std::string& name,
                        std::string_view me, const std::string& grant) {
  for (const json::Value& list : member(channel, "lists").items)
    if (member_text(list, "writer") == me && member_text(list, "cut") == "revoked")
      return {"channel", Verdict::problem,
              fmt::format("the role of this replica in {} was revoked", name),
              fmt::format("{} Local writes made after the revocation can still be exported: "
                          "ptwopctl channel export {} FILE list={}",
                          grant, shell_quoted(name), clean(member_text(list, "list")))};
  if (member_true(channel, "revoked"))
    return {"channel", Verdict::problem,
            fmt::format("the role of this replica in {} was revoked", name), grant};
  if (const int64_t until = member_integer(channel, "ticket_expires_ms"); until != 0)
    return {"channel", Verdict::problem,
            until < facts.now_ms
                ? fmt::format("the ticket for {} expired at {}", name, local_time(until))
                : fmt::format("{} is waiting for an admin to accept its ticket", name),
            "An admin's daemon must be online. If one is, the ticket is revoked, expired or "
            "already used: ask for a new ticket and join again. A revoked member needs a new grant "
            "(channel grant)."};
  return {"channel", Verdict::problem,
          fmt::format("{} cannot be read yet: this replica has not received a grant", name),
          grant + " No grant is needed if this replica only stores the channel for others."};
}

void add_access(const Facts& facts, const json::Value& channel, const json::Value& members,
                std::vector<Finding>& out) {
  const std::string name = clean(member_text(channel, "name"));
  const std::string_view me = member_text(facts.overview.info, "identity");
  const auto grant = [&](std::string_view role) {
    return fmt::format("Ask an admin of the channel to run: ptwopctl channel grant {} {} {}",
                       shell_quoted(name), clean(me), role);
  };
  const bool readable = member_true(channel, "readable");
  if (member_true(channel, "writable")) {
    if (!readable)
      out.push_back({"channel", Verdict::note,
                     fmt::format("{} can be written here but not read", name), grant("write")});
    return;
  }
  if (!readable)
    return out.push_back(no_role_finding(facts, channel, name, me, grant("read") + "."));
  const bool reader =
      std::ranges::any_of(member(members, "members").items, [&](const json::Value& one) {
        return member_text(one, "id") == me && member_text(one, "role") == "read";
      });
  const bool open = member_integer(channel, "epoch", 1) == 0;
  if (reader || open)
    out.push_back({"channel", Verdict::note,
                   fmt::format("{} can be read here but not written", name), grant("write")});
  else
    out.push_back({"channel", Verdict::problem,
                   fmt::format("{} cannot be written: no grant is known here", name),
                   grant("write")});
}

void add_contents(const json::Value& channel, std::vector<Finding>& out) {
  const std::string name = clean(member_text(channel, "name"));
  if (const std::string_view damaged = member_text(channel, "damaged"); !damaged.empty())
    out.push_back(
        {"channel", Verdict::problem, fmt::format("{} is quarantined", name), clean(damaged)});
  if (channel.find("outdated"))
    out.push_back({"channel", Verdict::problem,
                   fmt::format("this version of ptwopd is too old to read the data in {}", name),
                   "Update ptwopd. The data already received is kept, and becomes readable then."});
  for (const json::Value& list : member(channel, "lists").items)
    if (const std::string_view cut_off = member_text(list, "cut"); !cut_off.empty())
      out.push_back(
          {"channel", Verdict::note,
           fmt::format("{}: the list {} of {} is cut off ({})", name,
                       clean(member_text(list, "list")), clean(member_text(list, "writer")),
                       clean(cut_off)),
           cut_off == "fork"
               ? "Its writer used two copies of one data folder, or a restored copy. The cut-off "
                 "writes take effect once that writer's daemon re-appends them. Run only one copy."
               : ""});
}

}  // namespace

Finding cannot_connect_finding(const std::vector<Tried>& tried) {
  std::string text = "ptwopd cannot be reached:";
  bool refused = false, stale = false;
  for (const Tried& attempt : tried) {
    text += fmt::format(" {}: {};", clean(attempt.path), std::strerror(attempt.error));
    refused |= attempt.error == EACCES || attempt.error == EPERM;
    stale |= attempt.error == ECONNREFUSED;
  }
  text.pop_back();
  if (refused)
    return {"daemon", Verdict::problem, text,
            "Run ptwopctl as the same user as ptwopd. For the system service: sudo adduser "
            "\"$USER\" ptwop, then log in again."};
  return {"daemon", Verdict::problem, text,
          std::string(stale ? "The socket exists but refuses connections: the daemon has exited. "
                            : "") +
              "Start it: scripts/run, systemctl start ptwopd, or systemctl --user start ptwopd. If "
              "its socket is elsewhere, use --socket PATH or PTWOP_SOCKET."};
}

std::vector<Finding> examine(const Facts& facts) {
  // A daemon that reports its health before it is ready is damaged, and has not contacted Kubo.
  if (!member_true(facts.overview.ready, "ready") &&
      !member(facts.overview.health, "problems").items.empty())
    return {socket_finding(facts), disk_finding(facts)};
  std::vector<Finding> out = {daemon_finding(facts), socket_finding(facts),  kubo_finding(facts),
                              pubsub_finding(facts), streams_finding(facts), clock_finding(facts)};
  add_network_findings(facts, out);
  add_clock_jump(facts, out);
  out.insert(out.end(), {disk_finding(facts), outbox_finding(facts)});
  for (const json::Value& path : member(facts.overview.health, "set_aside").items)
    out.push_back({"disk", Verdict::note,
                   "a repair has kept the damaged files in " + clean(path.text),
                   "Its file REPORT says what happened. Delete the folder once you have checked "
                   "your data: it takes space, and keeps deleted values."});
  for (const json::Value& problem : member(facts.overview.health, "problems").items)
    if (member_text(problem, "kind") == "duplicate_identity")
      out.push_back(finding_of("identity", problem));
  const json::Value nothing;
  for (size_t i = 0; i < facts.overview.channels.size(); ++i) {
    const json::Value& channel = facts.overview.channels[i];
    const json::Value& members = i < facts.members.size() ? facts.members[i] : nothing;
    const size_t before = out.size();
    if (member_text(channel, "type").empty())
      out.push_back({"channel", Verdict::problem,
                     fmt::format("{}: its manifest has not been received, so its type is unknown",
                                 clean(member_text(channel, "name"))),
                     "Any replica of the channel can supply it. Check the address, and that such a "
                     "replica and both Kubo nodes are running."});
    else
      add_access(facts, channel, members, out);
    add_peer_findings(facts, channel, members, out);
    add_contents(channel, out);
    add_retention_findings(channel, facts.now_ms, out);
    add_health(facts, channel, out);
    if (i < facts.groups.size()) add_group(channel, facts.groups[i], out);
    if (out.size() == before)
      out.push_back({"channel", Verdict::good, clean(member_text(channel, "name")), ""});
    if (member_true(channel, "only_admin") && !member_true(facts.overview.health, "backed_up"))
      out.push_back({"channel", Verdict::note,
                     clean(member_text(channel, "name")) +
                         ": this daemon is the only admin, and no backup of its key is known",
                     "Without that key nobody can manage the members or erase old data. Run "
                     "ptwopctl backup TO, or grant another member the role admin."});
  }
  if (facts.overview.channels.empty() && member_true(facts.overview.ready, "ready"))
    out.push_back({"channel", Verdict::note, "there are no channels yet", channel_create_line()});
  return out;
}

size_t count_problems(const std::vector<Finding>& findings) {
  return static_cast<size_t>(std::ranges::count(findings, Verdict::problem, &Finding::verdict));
}

std::string findings_text(const std::vector<Finding>& findings, size_t columns) {
  constexpr size_t kIndent = 18;
  std::string out;
  for (const Finding& finding : findings) {
    const std::string_view mark = finding.verdict == Verdict::good   ? "ok"
                                  : finding.verdict == Verdict::note ? "note"
                                                                     : "PROBLEM";
    out += fmt::format("{:<8}{:<10}{}\n", mark, finding.check,
                       wrapped(finding.text, columns, kIndent));
    if (!finding.remedy.empty())
      out += fmt::format("{:>{}}{}\n", "-> ", kIndent, wrapped(finding.remedy, columns, kIndent));
  }
  const size_t problems = count_problems(findings);
  return out + (problems == 0
                    ? "No problems found.\n"
                    : fmt::format("{} problem{} found.\n", problems, problems == 1 ? "" : "s"));
}

std::string findings_json(const std::vector<Finding>& findings) {
  constexpr std::string_view kVerdicts[] = {"ok", "note", "problem"};
  std::string out;
  json::Writer w(out);
  w.array();
  for (const Finding& finding : findings)
    w.object()
        .key("check")
        .string(finding.check)
        .key("verdict")
        .string(kVerdicts[static_cast<size_t>(finding.verdict)])
        .key("text")
        .string(finding.text)
        .key("remedy")
        .string(finding.remedy)
        .end_object();
  w.end_array();
  return out;
}

}  // namespace ptwop::ctl
