// Runs user-supplied commands with /bin/sh.
#pragma once
#include <poll.h>

#include <array>
#include <optional>
#include <string>

#include "ctl/process/child.h"

namespace ptwop::ctl {

/// A running shell command, whose output goes to standard error. If ptwopctl is terminated
/// meanwhile, the command ends with all its descendants. Once the command has exited by itself,
/// they are left alone.
class ShellCommand {
 public:
  /// A command with a `limit` is killed when that elapses. It gets no grace period and no terminal.
  ShellCommand(const std::string& command, std::optional<Ms> limit);

  /// What to poll for after result() has returned nothing.
  std::array<pollfd, 2> events() const {
    return {{{child_.fd(), POLLIN, 0}, {signals_.fd(), POLLIN, 0}}};
  }
  /// Returns nothing while the command runs, "" on success, or a phrase that describes the failure,
  /// such as "exited with 1". After a terminating signal, ends the command and then this process.
  std::optional<std::string> result();

 private:
  void exit_if_signalled();

  const std::optional<Ms> limit_;
  QueuedSignals signals_;
  Child child_;
};

/// Runs `command` without a time limit, and returns ShellCommand::result().
std::string shell_fails(const std::string& command);

}  // namespace ptwop::ctl
