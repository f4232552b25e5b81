#include "ctl/leaving.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>

#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {

bool may_leave(Connection& connection, const json::Value& params) {
  if (::isatty(STDIN_FILENO) != 1 || ::isatty(STDERR_FILENO) != 1) return true;
  const auto info = connection.call("channel.info", params);
  // If channel.info fails, proceed: channel.leave will report the error.
  if (!info || !info->ok || member_integer(info->body, "only_here") == 0) return true;
  const std::string name(member_text(info->body, "name"));
  const std::string_view type = member_text(info->body, "type");
  const bool uses_raft = type == "raft" || type == "sql";  // these cannot be exported
  note(fmt::format(
      "No other replica is known to have all the data in {0}: leaving may lose it permanently.\n"
      "To keep a copy first: ptwopctl {1}\n"
      "Leave {0} anyway? (yes/no)",
      name, uses_raft ? "backup TO" : fmt::format("channel export {} FILE", shell_quoted(name))));
  std::string answer;
  std::getline(std::cin, answer);
  if (answer == "yes" || answer == "y") return true;
  note("Cancelled. Nothing was changed.");
  return false;
}

}  // namespace ptwop::ctl
