#include "ctl/daemon_exit.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/output.h"
#include "ctl/progress.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Scripts that set a short --timeout for the response must not fail on an ordinary shutdown.
constexpr uint64_t kExitWaitMsMin = 10'000;
constexpr uint64_t kExitPollMs = 100;

/// Waits for up to kExitPollMs.
bool has_exited(Client& client) {
  const auto next = client.receive(in_ms(kExitPollMs));
  return !next && next.error().code != Code::timed_out;
}

}  // namespace

bool announces_exit(const Answer& answer) {
  return answer.ok && member_true(answer.body, "stopping");
}

int wait_for_exit(Connection& connection) {
  const uint64_t limit_ms = std::max(connection.limit_ms(0), kExitWaitMsMin);
  const Time deadline = in_ms(limit_ms);
  StatusLine status;
  while (!has_exited(connection.client())) {
    const int64_t left_ms = ms_until(deadline);
    if (left_ms <= 0) {
      status.erase();
      return complain(
          fmt::format("The daemon is stopping, but has not exited within {} s, so its data folder "
                      "may still be in use. Check its log and its disk before you start it again. "
                      "--timeout sets a longer wait.",
                      static_cast<double>(limit_ms) / 1000),
          kUnreachable);
    }
    status.show(fmt::format("Waiting for ptwopd to exit, for up to {} s", (left_ms + 999) / 1000));
  }
  return kDone;
}

}  // namespace ptwop::ctl
