#include "ctl/leaving.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>

#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

bool can_ask_to_leave() { return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDERR_FILENO) == 1; }

bool confirms_leaving() {
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "yes" || answer == "y";
}

}  // namespace

Consent ask_to_leave(Connection& connection, const json::Value& params) {
  if (!can_ask_to_leave() || member_true(params, "force")) return Consent::not_asked;
  const auto info = connection.call("channel.info", params);
  // If channel.info fails, proceed: channel.leave will report the error.
  if (!info || !info->ok || member_integer(info->body, "only_here") == 0) return Consent::not_asked;
  const std::string name(member_text(info->body, "name"));
  const bool uses_raft = has_feature(info->body, "consensus");  // these cannot be exported
  note(fmt::format(
      "No other replica is known to have all the data in {0}: leaving may lose it permanently.\n"
      "To keep a copy first: ptwopctl {1}\n"
      "Leave {0} anyway? (yes/no)",
      name, uses_raft ? "backup TO" : fmt::format("channel export {} FILE", shell_quoted(name))));
  if (confirms_leaving()) return Consent::given;
  note("Cancelled. Nothing was changed.");
  return Consent::declined;
}

bool ends_membership(std::string_view method) {
  return method == "channel.leave" || method == "channel.revoke" || method == "identity.rotate";
}

std::optional<Result<Answer>> end_membership(Connection& connection, const std::string& method,
                                             const json::Value& params) {
  const bool leaves = method == "channel.leave";
  json::Value confirmed = params;
  if (can_ask_to_leave() && !params.find("only_if_safe")) {
    json::Value careful = params;
    set(careful, "only_if_safe", boolean_value(true));
    auto answer = connection.call(method, careful);
    if (says(answer, leaves ? Code::no_majority : Code::not_reached)) {
      note(fmt::format("{}\n{} anyway? (yes/no)", clean(member_text(answer->body, "message")),
                       leaves ? "Leave" : "Continue"));
      if (!confirms_leaving()) {
        note(leaves
                 ? "Cancelled. The local data is unchanged; ptwopctl raft status shows the voters."
                 : "Cancelled. Nothing was changed.");
        return std::nullopt;
      }
      if (!leaves) set(confirmed, "now", boolean_value(true));
    } else if (!says(answer, Code::invalid_params)) {  // an older daemon lacks the parameter
      return answer;
    }
  }
  return connection.call(method, confirmed);
}

}  // namespace ptwop::ctl
