#include "ctl/socket_path.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>

#include "base/home.h"

namespace ptwop::ctl {

std::string system_environment(const char* name) {
  const char* value = std::getenv(name);
  return value ? value : "";
}

Result<std::vector<std::string>> socket_candidates(const std::string& flag,
                                                   Environment environment) {
  const std::string given = with_home(flag.empty() ? environment("PTWOP_SOCKET") : flag);
  if (given.size() > kSocketPathBytesMax)
    return fail(Code::invalid_params,
                "The socket path is {} bytes long, but the limit for a unix socket is {}.",
                given.size(), kSocketPathBytesMax);
  if (!given.empty()) return std::vector{given};
  std::vector<std::string> out;
  // cron and some other services set none, and the user's daemon has one all the same.
  std::string runtime = environment("XDG_RUNTIME_DIR");
  if (runtime.empty()) runtime = fmt::format("/run/user/{}", ::getuid());
  out.push_back(runtime + "/ptwop/rpc.sock");
  out.emplace_back("/run/ptwop/rpc.sock");
  // The data folders of a daemon that was started without --data.
  if (const std::string data = environment("PTWOP_DATA"); !data.empty())
    out.push_back(with_home(data) + "/rpc.sock");
  const std::string state = environment("XDG_STATE_HOME"), home = environment("HOME");
  if (!state.empty() || !home.empty())
    out.push_back((state.empty() ? home + "/.local/state" : state) + "/ptwop/rpc.sock");
  out.emplace_back("/var/lib/ptwop/rpc.sock");
  std::erase_if(out, [](const std::string& path) { return path.size() > kSocketPathBytesMax; });
  return out;
}

}  // namespace ptwop::ctl
