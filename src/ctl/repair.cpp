#include "ctl/repair.h"

#include <fmt/format.h>

#include <chrono>
#include <thread>

#include "ctl/progress.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::chrono::milliseconds kRepairPoll{100};
/// How long to wait for a daemon that does not respond, and for members that send nothing.
constexpr std::chrono::seconds kReopenWait{60}, kMembersWait{10};
constexpr uint64_t kCheckMsMax = 86'400'000;

Result<json::Value> read_health(Connection& connection, const Options& options) {
  const auto until = std::chrono::steady_clock::now() + kReopenWait;
  Options at_once = options;
  at_once.wait_ms = {};
  while (std::chrono::steady_clock::now() < until) {
    auto answer = connection.call("system.health", object_value());
    if (answer && answer->ok) return std::move(answer->body);
    std::this_thread::sleep_for(kRepairPoll);
    if (auto fresh = Connection::open(at_once)) connection = std::move(*fresh);
  }
  return fail(Code::timed_out,
              "The daemon has not responded for a minute. Check its log. An interrupted repair "
              "continues at its next start.");
}

/// Returns the problems that damage or its repair can cause, a line each.
std::string unrepaired(const json::Value& health) {
  std::string text;
  for (const json::Value& problem : member(health, "problems").items)
    if (const auto kind = member_text(problem, "kind");
        kind == "damaged" || kind == "data_missing" || kind == "sql_corrupt" ||
        member_true(problem, "blocks_writes"))
      text += fmt::format("\n  {}. {}", clean(member_text(problem, "message")),
                          clean(member_text(problem, "advice")));
  return text;
}

std::string step_line(const json::Value& repair) {
  const int64_t done = member_integer(repair, "done"), all = member_integer(repair, "all");
  return fmt::format(
      "{}: {}", clean(member_text(repair, "step")),
      all > 0 ? fmt::format("{} %", 100 * std::min(done, all) / all) : std::to_string(done));
}

/// Returns system.health once the repair has ended, and its problems are gone or no longer change.
Result<json::Value> wait_for_repair(Connection& connection, const Options& options) {
  StatusLine line;
  std::string before;
  for (auto changed = std::chrono::steady_clock::now();; std::this_thread::sleep_for(kRepairPoll)) {
    PTWOP_TRY(json::Value health, read_health(connection, options));
    const json::Value& repair = member(health, "repair");
    const bool running = member_true(repair, "running");
    const std::string left = unrepaired(health);
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(before, left) != left || running) changed = now;
    if (!running && (left.empty() || repair.find("error") || now > changed + kMembersWait))
      return health;
    line.show(running ? step_line(repair) : "waiting for the other members");
  }
}

int report_problems(const json::Value& health) {
  const std::string left = unrepaired(health);
  if (left.empty()) return kDone;
  note("These problems remain:" + left);
  return kFailed;
}

}  // namespace

int follow_repair(Connection& connection, const Options& options) {
  note("Repairing the data folder. The daemon serves no requests meanwhile.");
  const auto health = wait_for_repair(connection, options);
  if (!health) return complain(health.error().message, kUnreachable);
  const json::Value& repair = member(*health, "repair");
  for (const json::Value& line : member(repair, "report").items) note(clean(line.text));
  if (!repair.find("error")) return report_problems(*health);
  return complain("The repair failed: " + clean(member_text(repair, "error")), kFailed);
}

int run_repair(Connection& connection, const Options& options, Output& out) {
  std::jthread progress = show_progress(connection.client().path(), "system.info", "{}", work_line);
  const auto answer = connection.call("system.repair", object_value(), kCheckMsMax);
  progress = {};
  if (!answer || !answer->ok) return report_failed_call(answer);
  if (member_true(answer->body, "rebuilding")) {
    const int code = follow_repair(connection, options);
    if (code == kDone) out.line("The repair is complete, and no data is known to be missing.");
    return code;
  }
  out.line("No file is damaged.");
  out.flush();
  const auto health = read_health(connection, options);
  if (!health) return complain(health.error().message, kUnreachable);
  return report_problems(*health);
}

}  // namespace ptwop::ctl
