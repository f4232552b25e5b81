#include "ctl/checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/phrases.h"
#include "ctl/help.h"
#include "ctl/render.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

Finding daemon_finding(const Facts& facts) {
  const std::string_view version = member_text(facts.info, "version");
  if (!member_true(facts.ready, "ready"))
    return {"daemon", Verdict::problem,
            fmt::format("ptwopd is running but not ready: {}",
                        clean(member_text(facts.ready, "reason"))),
            "Wait a moment. If this persists, check its log (journalctl -u ptwopd)."};
  if (!facts.health.find("findings"))
    return {"daemon", Verdict::problem,
            fmt::format("ptwopd {} did not report its findings, so most checks were not run",
                        clean(version)),
            "Restart ptwopd after an update, or use the ptwopctl of its version."};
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

Finding finding_from(const json::Value& found) {
  const std::string_view verdict = member_text(found, "verdict");
  return {clean(member_text(found, "check")),
          verdict == "ok"                             ? Verdict::good
          : verdict == "note" || verdict == "pending" ? Verdict::note
                                                      : Verdict::problem,
          clean(member_text(found, "message")), clean(member_text(found, "advice"))};
}

std::string conclusion(const std::vector<Finding>& findings) {
  if (const size_t problems = count_problems(findings))
    return counted(problems, "problem") + " found.";
  size_t notes = 0, sync_notes = 0;
  for (const Finding& finding : findings)
    if (finding.verdict == Verdict::note) ++(finding.check == "sync" ? sync_notes : notes);
  if (sync_notes > 0)
    return fmt::format("Not everything is known to be in sync: see {} on sync above.",
                       counted(sync_notes, "note"));
  if (notes > 0) return fmt::format("No problems found, but see {} above.", counted(notes, "note"));
  return "No problems found.";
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
              "Start it as before: systemctl start ptwopd, systemctl --user start ptwopd, "
              "ptwop-start, or scripts/run (with any --with-kubo). If its socket is elsewhere, use "
              "--socket PATH or PTWOP_SOCKET."};
}

std::vector<Finding> examine(const Facts& facts) {
  const auto& found = member(facts.health, "findings").items;
  std::vector<Finding> out;
  // A daemon that reports its health before it is ready is damaged, and says so itself.
  if (member_true(facts.ready, "ready") || found.empty()) out.push_back(daemon_finding(facts));
  out.push_back(socket_finding(facts));
  for (const json::Value& one : found) out.push_back(finding_from(one));
  const auto clock = std::ranges::find(out, "clock", &Finding::check);
  if (clock != out.end() && clock->verdict != Verdict::good && !facts.kernel_synchronised)
    clock->text += "; the kernel does not report this clock as synchronized (see timedatectl)";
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
    const std::string start = fmt::format("{:<8}{:<9} ", mark, finding.check);
    out += start + wrapped(finding.text, columns, start.size()) + '\n';
    if (!finding.remedy.empty())
      out += fmt::format("{:>{}}{}\n", "-> ", kIndent, wrapped(finding.remedy, columns, kIndent));
  }
  return out + wrapped(conclusion(findings), columns, 0) + '\n';
}

std::string findings_json(const std::vector<Finding>& findings) {
  constexpr std::string_view kVerdicts[] = {"ok", "note", "problem"};
  std::string out;
  json::Writer w(out);
  w.array();
  for (const Finding& finding : findings)
    w.object_of("check", finding.check, "verdict", kVerdicts[static_cast<size_t>(finding.verdict)],
                "text", finding.text, "remedy", finding.remedy);
  w.end_array();
  return out;
}

}  // namespace ptwop::ctl
