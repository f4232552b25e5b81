#include "ctl/opening.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>

#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {

std::optional<Result<Answer>> open_channel(Connection& connection, json::Value params) {
  auto answer = connection.call("gateway.open", params);
  if (!answer || !member_true(member(answer->body, "data"), "private") ||
      ::isatty(STDIN_FILENO) != 1 || ::isatty(STDERR_FILENO) != 1)
    return answer;
  note(fmt::format(
      "{0} is private. If you open it, anyone who reaches this daemon's HTTP server can read {1}, "
      "including every web page that is visited on this machine.\nOpen {0}? (yes/no)",
      clean(member_text(params, "channel")),
      params.find("prefixes") ? "the keys with these prefixes" : "all of it"));
  std::string reply;
  std::getline(std::cin, reply);
  if (reply != "yes" && reply != "y") {
    note("Cancelled. Nothing was changed.");
    return std::nullopt;
  }
  set(params, "allow_private", boolean_value(true));
  return connection.call("gateway.open", params);
}

}  // namespace ptwop::ctl
