// `ptwopctl doctor`: checks the socket and the daemon's version (checks.h), and shows the
// daemon's own findings. A new check usually belongs in rpc/health/.
#include <sys/stat.h>
#include <sys/timex.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "ctl/checks.h"
#include "ctl/connection.h"
#include "ctl/entry_points.h"
#include "ctl/name_book.h"
#include "ctl/progress.h"
#include "ctl/socket_path.h"
#include "ctl/status.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr int kPendingSecondsMax = 16;

bool has_pending_check(const json::Value& health) {
  return std::ranges::any_of(member(health, "findings").items, [](const json::Value& finding) {
    return member_text(finding, "verdict") == "pending";
  });
}

bool kernel_synchronised() {
  struct timex state {};
  return ::adjtimex(&state) != TIME_ERROR;
}

Result<Facts> gather(Connection& connection) {
  Facts facts;
  facts.socket = connection.client().path();
  struct stat folder {};
  const size_t slash = facts.socket.rfind('/');
  const std::string path =
      slash == std::string::npos ? "." : facts.socket.substr(0, std::max<size_t>(slash, 1));
  if (::stat(path.c_str(), &folder) == 0) facts.folder_mode = folder.st_mode & 07777;
  PTWOP_TRY(facts.ready, result_or_null(connection, "system.ready"));
  PTWOP_TRY(facts.info, result_or_null(connection, "system.info"));
  facts.kernel_synchronised = kernel_synchronised();
  StatusLine line;
  for (int waited_s = 0;; ++waited_s) {
    PTWOP_TRY(facts.health, result_or_null(connection, "system.health"));
    if (waited_s == kPendingSecondsMax || !has_pending_check(facts.health)) return facts;
    line.show("waiting for Kubo or other replicas to respond");
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

Result<std::vector<Finding>> diagnose(const Options& options) {
  PTWOP_TRY(const std::vector<std::string> paths,
            socket_candidates(options.socket, system_environment));
  auto connection = Connection::open(options);
  if (!connection) {
    std::vector<Tried> tried;
    if (Client::connect(paths, tried)) return connection.error();
    return std::vector{cannot_connect_finding(tried)};
  }
  auto facts = gather(*connection);
  if (!facts)
    return std::vector{Finding{"daemon", Verdict::problem, clean(facts.error().message),
                               facts.error().code == Code::not_permitted
                                   ? std::string(next_step(Code::not_permitted))
                                   : "Check its log (journalctl -u ptwopd), then restart it."}};
  std::vector<Finding> findings = examine(*facts);
  if (!options.json) {
    NameBook names(*connection);
    for (Finding& finding : findings) finding.text = clean(names.label(std::move(finding.text)));
  }
  return findings;
}

}  // namespace

int run_doctor(const Options& options, Output& out) {
  const auto findings = diagnose(options);
  if (!findings) return wrong_usage(findings.error().message);
  if (options.json)
    out.line(findings_json(*findings));
  else
    out.write(findings_text(*findings, out.columns()));
  return count_problems(*findings) == 0 ? kDone : kFailed;
}

}  // namespace ptwop::ctl
