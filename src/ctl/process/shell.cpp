#include "ctl/process/shell.h"

#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

namespace ptwop::ctl {
namespace {

/// How long to wait for processes after SIGKILL. Those of another user cannot be killed.
constexpr Ms kKilledWait{1'000};

ChildPlan shell_plan(const std::string& command, std::optional<Ms> limit) {
  const Ms deadline = limit ? boot_time() + *limit : kNoDeadline;
  return {.arguments = {"/bin/sh", "-c", command, "sh"},
          .redirect = true,
          .may_use_terminal = !limit,
          .grace = limit ? Ms(0) : kCommandGrace,
          .terminate_at = deadline,
          .kill_at = deadline,
          .deadlines_outlast_command = false};
}

}  // namespace

ShellCommand::ShellCommand(const std::string& command, std::optional<Ms> limit)
    : limit_(limit), child_(shell_plan(command, limit), signals_.mask()) {}

void ShellCommand::exit_if_signalled() {
  while (const auto received = signals_.next()) {
    const int signal = static_cast<int>(received->ssi_signo);
    if (QueuedSignals::ignored(signal) || sigismember(&signals_.mask(), signal)) continue;
    child_.stop();
    child_.wait(kCommandGrace + kKilledWait);
    ::sigprocmask(SIG_SETMASK, &signals_.mask(), nullptr);
    ::raise(signal);
    ::_exit(128 + signal);  // process 1 of a container is not ended by its own signal
  }
}

std::optional<std::string> ShellCommand::result() {
  child_.update();
  exit_if_signalled();
  if (child_.error() != 0) return "cannot be run";
  const auto status = child_.status();
  if (!status && !child_.overdue()) return std::nullopt;
  const bool late = child_.overdue();
  if (!late) child_.detach();
  child_.wait(kKilledWait);
  if (late || !status)
    return fmt::format("took longer than {} s",
                       static_cast<double>(limit_.value_or(Ms(0)).count()) / 1000);
  if (!WIFEXITED(*status)) return fmt::format("was killed by signal {}", WTERMSIG(*status));
  return WEXITSTATUS(*status) == 0 ? "" : fmt::format("exited with {}", WEXITSTATUS(*status));
}

std::string shell_fails(const std::string& command) {
  for (ShellCommand running(command, std::nullopt);;) {
    if (auto failure = running.result()) return *failure;
    auto events = running.events();
    ::poll(events.data(), events.size(), -1);
  }
}

}  // namespace ptwop::ctl
