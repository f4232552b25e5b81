#include "ctl/network_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "ctl/render.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr int64_t kAllSilentMs = 600'000, kStuckMs = 120'000;
/// In a quiet channel, a member that is online still speaks about once a day.
constexpr int64_t kMemberSilentMs = int64_t{3} * 86'400'000;
constexpr size_t kSilentNamedMax = 3;
constexpr unsigned kFixedKuboMinor = 43;

bool is_vulnerable(std::string_view version) {
  unsigned minor = 0;
  return version.starts_with("0.") &&
         std::from_chars(version.data() + 2, version.data() + version.size(), minor).ec ==
             std::errc() &&
         minor < kFixedKuboMinor;
}

int64_t last_heard_ms(const json::Value& channel) {
  int64_t newest = 0;
  for (const json::Value& peer : member(channel, "peers").items)
    newest = std::max(newest, member_integer(peer, "last_seen_ms"));
  return newest;
}

Finding alone_finding(const Facts& facts, const std::string& name, const json::Value& members,
                      const std::string& remedy) {
  if (member(members, "members").items.size() == 1)
    return {"peers", Verdict::note, fmt::format("{} has no other members yet", name),
            fmt::format("ptwopctl channel invite {} ROLE; then on the other machine: ptwopctl "
                        "channel join INVITATION",
                        shell_quoted(name))};
  if (member_text(member(facts.overview.info, "kubo"), "state") == "connected")
    return {"peers", Verdict::problem, fmt::format("no other replica of {} has been seen", name),
            remedy};
  return {"peers", Verdict::note,
          fmt::format("no other replica of {} has been seen, because Kubo is unreachable", name),
          ""};
}

void add_silent_members(const Facts& facts, const json::Value& channel, const json::Value& members,
                        std::vector<Finding>& out) {
  const int64_t started_ms = facts.now_ms - 1000 * member_integer(facts.overview.info, "uptime_s");
  std::map<std::string_view, int64_t> heard_ms;
  for (const json::Value& peer : member(channel, "peers").items)
    heard_ms[member_text(peer, "id")] = member_integer(peer, "last_seen_ms");
  std::vector<std::string> silent;
  for (const json::Value& one : member(members, "members").items) {
    const std::string_view id = member_text(one, "id");
    const int64_t since_ms = std::max({heard_ms[id], started_ms, member_integer(one, "since_ms")});
    if (id != member_text(facts.overview.info, "identity") &&
        facts.now_ms - since_ms > kMemberSilentMs)
      silent.push_back(clean(id));
  }
  if (silent.empty()) return;
  const size_t named = std::min(silent.size(), kSilentNamedMax), more = silent.size() - named;
  silent.resize(named);
  const std::string name = clean(member_text(channel, "name"));
  out.push_back(
      {"peers", Verdict::note,
       fmt::format("{}: silent for more than three days: {}{}", name, fmt::join(silent, ", "),
                   more ? fmt::format(" and {} more", more) : ""),
       fmt::format("Run ptwopctl doctor on those machines. If one is gone for good: "
                   "ptwopctl channel revoke {} DID",
                   shell_quoted(name))});
}

void add_missing(const json::Value& channel, std::vector<Finding>& out) {
  const int64_t missing = member_integer(channel, "missing");
  if (missing == 0) return;
  const int64_t stalled_ms = member_integer(channel, "missing_for_ms");
  const bool is_stuck = stalled_ms >= kStuckMs;
  out.push_back(
      {"channel",
       is_stuck || member(channel, "peers").items.empty() ? Verdict::problem : Verdict::note,
       fmt::format("{} nodes of {} have not been received yet{}", missing,
                   clean(member_text(channel, "name")),
                   is_stuck ? ", and some have been missing for " + duration(stalled_ms) : ""),
       "A replica that has them must be online. Large values need a direct connection to it or to "
       "a hub, with Libp2pStreamMounting enabled. Nodes written by a clock that was ahead are "
       "applied once their timestamp is reached."});
}

}  // namespace

void add_network_findings(const Facts& facts, std::vector<Finding>& out) {
  const json::Value& kubo = member(facts.overview.info, "kubo");
  if (is_vulnerable(member_text(kubo, "version")))
    out.push_back(
        {"kubo", Verdict::note,
         fmt::format("Kubo {} has known vulnerabilities: {}a search for other members can "
                     "crash it",
                     clean(member_text(kubo, "version")),
                     member_true(kubo, "pubsub")
                         ? "any peer can exhaust its memory through pubsub (CVE-2026-46679), and "
                         : ""),
         "Update Kubo to 0.43.0 or later."});
  if (const int64_t relayed = member_integer(kubo, "relayed_channels"); relayed > 0)
    out.push_back(
        {"network", Verdict::problem,
         fmt::format("in {} channel{}, the other members are connected only through a "
                     "relay (/p2p-circuit), which carries no data",
                     relayed, relayed == 1 ? "" : "s"),
         "Set up a hub: a member on a public address, with the role send (see "
         "manual/networks.md, \"Hubs\"). Or forward Kubo's port 4001 on one side's router."});
}

bool has_only_silent_peers(const json::Value& channel, int64_t now_ms) {
  const int64_t heard_ms = last_heard_ms(channel);
  return heard_ms != 0 && now_ms - heard_ms > kAllSilentMs;
}

void add_peer_findings(const Facts& facts, const json::Value& channel, const json::Value& members,
                       std::vector<Finding>& out) {
  const std::string name = clean(member_text(channel, "name"));
  const std::string remedy = fmt::format(
      "Check that another replica is running, and that both Kubo nodes have pubsub or "
      "Libp2pStreamMounting enabled. To connect them, run ipfs id there, and here: ptwopctl "
      "channel "
      "join {} via=ADDRESS. If neither machine can reach the other, set up a hub.",
      clean(member_text(channel, "address")));
  const int64_t heard_ms = last_heard_ms(channel);
  if (heard_ms == 0)
    out.push_back(alone_finding(facts, name, members, remedy));
  else if (has_only_silent_peers(channel, facts.now_ms))
    out.push_back({"peers", Verdict::problem,
                   fmt::format("no replica of {} has been seen for {}", name,
                               duration(facts.now_ms - heard_ms)),
                   remedy});
  else
    add_silent_members(facts, channel, members, out);
  add_missing(channel, out);
}

}  // namespace ptwop::ctl
