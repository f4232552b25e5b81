// The process between ptwopctl and a command that it runs. It ends the command and the command's
// descendants when ptwopctl asks for that, dies, or lets a deadline pass. Only `Child` uses it.
#pragma once
#include <csignal>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "ctl/process/boot_clock.h"

namespace ptwop::ctl {

/// A command, and the rules for ending it.
struct ChildPlan {
  std::vector<std::string> arguments;  ///< The first is the program, which is looked up in $PATH.
  /// Standard input is empty, and standard output goes to standard error.
  bool redirect = false;
  /// With a terminal, the command stays in ptwopctl's process group, so that it can read the
  /// terminal and takes part in job control. In all other cases it gets a group of its own.
  bool may_use_terminal = true;
  Ms grace{0};  ///< The longest time between SIGTERM and SIGKILL.
  /// The boot_time() at which the command gets SIGTERM, and the latest one for SIGKILL.
  Ms terminate_at = kNoDeadline, kill_at = kNoDeadline;
  /// Whether those deadlines still apply to the descendants once the command itself has exited.
  bool deadlines_outlast_command = true;
};

/// One packet on the socket between ptwopctl and the supervisor.
struct SupervisorMessage {
  enum class Kind : int32_t {
    // From ptwopctl:
    deadlines,  ///< Replaces `terminate_at` and `kill_at`.
    signal,     ///< Passes on the signal `value`.
    stop,       ///< Ends the command and its descendants.
    detach,     ///< The command has exited: its descendants are to be left alone.
    // From the supervisor:
    started,  ///< `value` is the command's process group, or 0 if it shares ptwopctl's.
    failed,   ///< The command could not be started. `value` is the errno.
    overdue,  ///< `terminate_at` has passed.
    exited,   ///< The command itself has exited. `value` is the status from waitpid().
    finished  ///< The supervisor is about to exit.
  };
  Kind kind{};
  int32_t value = 0;
  Ms terminate_at{}, kill_at{};
};

/// Sends without blocking. A peer that is gone shows when reading.
void send_message(int socket, const SupervisorMessage& message);
/// Returns the next message without blocking, if there is one. Sets `closed` if the peer is gone.
std::optional<SupervisorMessage> receive_message(int socket, bool& closed);

/// Runs the supervisor. Call it in a newly forked process that has all signals blocked. The
/// command starts with the signal mask `mask`.
[[noreturn]] void supervise(const ChildPlan& plan, int socket, const sigset_t& mask);

}  // namespace ptwop::ctl
