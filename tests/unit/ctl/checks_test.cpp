#include "ctl/checks.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cerrno>

#include "base/phrases.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

json::Value result_of(std::string_view text) { return *json::parse(text); }

/// A daemon that has nothing to complain of.
Facts healthy() {
  return {.socket = "/run/ptwop/rpc.sock",
          .ready = result_of(R"({"ready":true,"reason":""})"),
          .info = result_of(R"({"version":")" PTWOP_VERSION R"("})"),
          .health = result_of(R"({"findings":[]})")};
}

/// The checks that found a problem, once each, in order.
std::string problems(const Facts& facts) {
  std::string out;
  for (const Finding& finding : examine(facts))
    if (finding.verdict == Verdict::problem) {
      CHECK_FALSE(finding.remedy.empty());
      out += (out.empty() ? "" : " ") + std::string(finding.check);
    }
  return out;
}

}  // namespace

TEST_CASE("all is well") {
  const auto findings = examine(healthy());
  CHECK(count_problems(findings) == 0);
  CHECK(std::ranges::count(findings, Verdict::note, &Finding::verdict) == 0);
  CHECK(findings_text(findings, 80).ends_with("No problems found.\n"));
  CHECK(json::parse(findings_json(findings)));
}

TEST_CASE("the last line does not hide the notes") {
  std::vector<Finding> findings{{"kubo", Verdict::note, "Kubo is disabled", ""}};
  CHECK(findings_text(findings, 80).ends_with("No problems found, but see 1 note above.\n"));
  findings.push_back({"sync", Verdict::note, "c: 1 batch only on this machine", ""});
  CHECK(count_problems(findings) == 0);
  CHECK(findings_text(findings, 80).find("No problems") == std::string::npos);
  CHECK(findings_text(findings, 80).ends_with("see 1 note on sync above.\n"));
  findings.push_back({"disk", Verdict::problem, "full", "Free some space."});
  CHECK(findings_text(findings, 80).ends_with("1 problem found.\n"));
}

TEST_CASE("each thing that is wrong is found, with a remedy") {
  Facts facts = healthy();
  SUBCASE("not ready") {
    facts.ready = result_of(R"({"ready":false,"reason":"opening"})");
    CHECK(problems(facts) == "daemon");
  }
  SUBCASE("others may enter the folder") {
    facts.folder_mode = 0755;
    CHECK(problems(facts) == "socket");
    facts.folder_mode = 0750;
    CHECK(problems(facts).empty());
  }
}

TEST_CASE("what other people chose to write is shown harmlessly") {
  Facts facts = healthy();
  facts.health =
      result_of(R"({"findings":[{"check":"\u001b","message":"a\u001b[2J","advice":"\u001b"}]})");
  CHECK(count_problems(examine(facts)) == 1);
  CHECK(findings_text(examine(facts), 80).find('\x1b') == std::string::npos);
}

TEST_CASE("why it cannot be reached") {
  CHECK(cannot_connect_finding({{"/s", EACCES}}).remedy.find("adduser") != std::string::npos);
  CHECK(cannot_connect_finding({{"/s", ECONNREFUSED}}).remedy.find("the daemon has exited") !=
        std::string::npos);
  CHECK(cannot_connect_finding({{"/s", ENOENT}}).remedy.find("systemctl start") !=
        std::string::npos);
}

TEST_CASE("how long") {
  CHECK(rough_duration(0) == "0 s");
  CHECK(rough_duration(119'999) == "119 s");
  CHECK(rough_duration(120'000) == "2 min");
  CHECK(rough_duration(7'200'000) == "2 h");
  CHECK(rough_duration(5 * 86'400'000LL) == "5 days");
}
