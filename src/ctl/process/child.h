// Runs a command that cannot outlive ptwopctl. A supervisor process (supervisor.h) ends it, with
// all its descendants, even if ptwopctl is killed or stopped.
#pragma once
#include <sys/signalfd.h>

#include <optional>

#include "base/files.h"
#include "ctl/process/supervisor.h"

namespace ptwop::ctl {

/// How long a command normally has between SIGTERM and SIGKILL.
inline constexpr Ms kCommandGrace{5'000};

/// While it exists, SIGINT, SIGQUIT, SIGTERM and SIGHUP are queued instead of delivered.
class QueuedSignals {
 public:
  QueuedSignals();
  QueuedSignals(const QueuedSignals&) = delete;
  QueuedSignals& operator=(const QueuedSignals&) = delete;
  ~QueuedSignals() { ::sigprocmask(SIG_SETMASK, &mask_, nullptr); }

  /// Readable while a signal is queued.
  int fd() const { return fd_.get(); }
  std::optional<signalfd_siginfo> next() const;
  /// The signal mask from before.
  const sigset_t& mask() const { return mask_; }
  /// Whether ptwopctl was started with `signal` ignored, as by nohup. It is queued nevertheless.
  static bool ignored(int signal);

 private:
  sigset_t mask_{};
  files::Fd fd_;
};

/// The destructor ends the command and its descendants, unless it was detached, but does not wait.
class Child {
 public:
  /// Starts the command with the signal mask `mask`. Check error() afterwards.
  Child(const ChildPlan& plan, const sigset_t& mask);

  /// The errno if the command could not be started, and otherwise 0.
  int error() const { return error_; }
  /// Readable when update() has work to do.
  int fd() const { return finished_ ? -1 : socket_.get(); }
  /// Refreshes the three values below, without blocking.
  void update();
  /// The status from waitpid(), once the command itself has exited.
  std::optional<int> status() const { return status_; }
  /// Whether the command is being ended because `terminate_at` has passed.
  bool overdue() const { return overdue_; }
  /// Whether the command and all its descendants have ended or were detached.
  bool finished() const { return finished_; }

  /// Replaces the deadlines of the plan. This does not save a command that is overdue.
  void set_deadlines(Ms terminate_at, Ms kill_at) const {
    send_message(socket_.get(), {Kind::deadlines, 0, terminate_at, kill_at});
  }
  /// SIGTERM goes to all descendants. Any other signal goes to the command's process group, or only
  /// to the command if it shares ptwopctl's.
  void send(int signal) const { send_message(socket_.get(), {Kind::signal, signal}); }
  /// Sends SIGTERM to the command and its descendants, unless send() has done so, and SIGKILL after
  /// the grace period.
  void stop() const { send_message(socket_.get(), {Kind::stop}); }
  /// Leaves the descendants running. Requires status(). Has no effect after stop() or if overdue().
  void detach() const { send_message(socket_.get(), {Kind::detach}); }
  /// Waits for finished() after stop() or detach(), for at most `limit`.
  void wait(Ms limit);

 private:
  using Kind = SupervisorMessage::Kind;
  files::Fd socket_;
  int error_ = 0;
  pid_t supervisor_ = -1;
  std::optional<pid_t> group_;  ///< Set once started. 0: the command shares ptwopctl's group.
  std::optional<int> status_;
  bool overdue_ = false, finished_ = false;
};

}  // namespace ptwop::ctl
