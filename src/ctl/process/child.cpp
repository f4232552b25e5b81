#include "ctl/process/child.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

namespace ptwop::ctl {

QueuedSignals::QueuedSignals() {
  sigset_t queued;
  sigemptyset(&queued);
  for (const int signal : {SIGINT, SIGQUIT, SIGTERM, SIGHUP}) sigaddset(&queued, signal);
  fd_ = files::Fd(::signalfd(-1, &queued, SFD_CLOEXEC | SFD_NONBLOCK));
  ::sigprocmask(SIG_BLOCK, fd_ ? &queued : nullptr, &mask_);
}

std::optional<signalfd_siginfo> QueuedSignals::next() const {
  signalfd_siginfo received{};
  if (::read(fd(), &received, sizeof received) <= 0) return std::nullopt;
  return received;
}

bool QueuedSignals::ignored(int signal) {
  struct sigaction action {};
  return ::sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

Child::Child(const ChildPlan& plan, const sigset_t& mask) {
  while (::waitpid(-1, nullptr, WNOHANG) > 0) {
    // Collects earlier supervisors that had not finished when their Child was destroyed.
  }
  int sockets[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) != 0) {
    error_ = errno;
    finished_ = true;
    return;
  }
  socket_ = files::Fd(sockets[0]);
  sigset_t all, before;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, &before);
  supervisor_ = ::fork();
  if (supervisor_ == 0) {
    socket_.close();
    supervise(plan, sockets[1], mask);
  }
  if (supervisor_ < 0) error_ = errno;
  ::sigprocmask(SIG_SETMASK, &before, nullptr);
  ::close(sockets[1]);
  while (!group_ && !finished_) {
    pollfd report{socket_.get(), POLLIN, 0};
    ::poll(&report, 1, -1);
    update();
  }
}

void Child::update() {
  if (finished_) return;
  bool closed = false;
  while (const auto report = receive_message(socket_.get(), closed)) {
    if (report->kind == Kind::started) group_ = report->value;
    if (report->kind == Kind::failed) error_ = report->value;
    if (report->kind == Kind::exited) status_ = report->value;
    overdue_ |= report->kind == Kind::overdue;
    finished_ |= report->kind == Kind::finished;
  }
  if (closed && !finished_) {
    // The command did not start, or the supervisor was killed and the command with it.
    if (const pid_t group = group_.value_or(0); group > 0) ::kill(-group, SIGKILL);
    status_ = status_.value_or(W_EXITCODE(0, SIGKILL));
    finished_ = true;
  }
  if (finished_ && supervisor_ > 0) ::waitpid(supervisor_, nullptr, 0);
}

void Child::wait(Ms limit) {
  const Ms deadline = boot_time() + limit;
  for (Ms left = limit; !finished_ && left > Ms(0); left = deadline - boot_time()) {
    pollfd report{socket_.get(), POLLIN, 0};
    ::poll(&report, 1, static_cast<int>(left.count()));
    update();
  }
}

}  // namespace ptwop::ctl
