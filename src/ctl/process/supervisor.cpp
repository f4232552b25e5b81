#include "ctl/process/supervisor.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <utility>

namespace ptwop::ctl {
namespace {

/// How often the supervisor reads the clock, and repeats SIGKILL.
constexpr Ms kSupervisorStep{200};

bool has_controlling_terminal() {
  const int terminal = ::open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
  if (terminal >= 0) ::close(terminal);
  return terminal >= 0;
}

/// Renames this process, so that killing every "ptwopctl" by name spares it.
void rename_supervisor() {
  const std::string_view name = "ptwopmon";
  ::prctl(PR_SET_NAME, name.data());
  const size_t size = std::strlen(program_invocation_name);  // this is argv[0]
  std::memset(program_invocation_name, 0, size);
  name.copy(program_invocation_name, size);
}

struct Descendant {
  pid_t id = 0;
  pid_t group = 0;
};

/// Returns all visible processes, by the id of their parent.
std::map<pid_t, std::vector<Descendant>> processes_by_parent() {
  std::map<pid_t, std::vector<Descendant>> children;
  std::error_code error;
  if (std::filesystem::read_symlink("/proc/self", error) != std::to_string(::getpid())) return {};
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    Descendant process;
    if (!(std::istringstream(entry->path().filename().string()) >> process.id)) continue;
    // The format is "ID (NAME) STATE PARENT GROUP …", where NAME may contain any character.
    std::ifstream file(entry->path() / "stat");
    std::string stat;
    std::getline(file, stat, '\0');
    std::istringstream fields(stat.substr(stat.rfind(')') + 1));
    char state = 0;
    pid_t parent = 0;
    if (fields >> state >> parent >> process.group) children[parent].push_back(process);
  }
  return children;
}

/// Returns this process's descendants, parents before their children. Returns none if /proc is
/// not mounted or belongs to another PID namespace.
std::vector<Descendant> descendants() {
  auto children = processes_by_parent();
  std::vector<Descendant> found = std::move(children[::getpid()]);
  for (size_t i = 0; i < found.size(); ++i)
    if (const auto next = children.extract(found[i].id))
      found.insert(found.end(), next.mapped().begin(), next.mapped().end());
  return found;
}

class Supervisor {
 public:
  Supervisor(const ChildPlan& plan, int socket)
      : plan_(plan),
        socket_(socket),
        own_group_(!plan.may_use_terminal || !has_controlling_terminal()),
        terminate_at_(plan.terminate_at),
        kill_at_(plan.kill_at) {}

  void run(const sigset_t& mask) {
    // Orphaned descendants become children of this process, so none gets out of sight.
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    std::signal(SIGCHLD, [](int) {});  // interrupts ppoll()
    if (const int error = start(mask); error != 0) return report(Kind::failed, error);
    // An inherited pipe or connection to the daemon must close when its real user closes it.
    socket_ = ::dup2(socket_, 0);
    ::closefrom(1);
    report(Kind::started, own_group_ ? command_ : 0);
    for (;;) {
      const bool any_left = reap();
      // The id of an empty group may be reused.
      group_gone_ = group_gone_ || (exited_ && ::kill(-command_, 0) != 0 && errno == ESRCH);
      read_requests();
      if (detached_ || (stopping() && !any_left)) return report(Kind::finished);
      if (exited_ && !plan_.deadlines_outlast_command) terminate_at_ = kill_at_ = kNoDeadline;
      enforce_deadlines();
      wait();
    }
  }

 private:
  using Kind = SupervisorMessage::Kind;

  void report(Kind kind, int value = 0) const { send_message(socket_, {kind, value}); }
  bool stopping() const { return grace_ends_at_ != kNoDeadline; }

  /// Starts the command. Returns 0, or the errno if it cannot be run.
  int start(const sigset_t& mask) {
    // Carries a byte that lets the command start, and then errno if exec fails.
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return errno;
    char go = 0;
    command_ = ::fork();
    if (command_ < 0) return errno;
    int error = 0;
    if (command_ == 0) {
      ::close(ends[0]);
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      error = ::read(ends[1], &go, 1) == 1 ? execute(mask) : ESRCH;
      ::_exit(static_cast<int>(::write(ends[1], &error, sizeof error)));
    }
    ::close(ends[1]);
    // A signal to ptwopctl's process group, or to all processes of that name, must miss this one.
    ::setsid();
    rename_supervisor();
    ::send(ends[0], &go, 1, MSG_NOSIGNAL);
    if (::read(ends[0], &error, sizeof error) > 0) ::waitpid(command_, nullptr, 0);
    ::close(ends[0]);
    return error;
  }

  /// Replaces this process with the command. Returns the errno on failure.
  int execute(const sigset_t& mask) const {
    if (own_group_) ::setpgid(0, 0);
    if (plan_.redirect && (::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO) < 0 ||
                           ::dup2(STDERR_FILENO, STDOUT_FILENO) < 0))
      return errno;
    std::vector<char*> argv;
    argv.reserve(plan_.arguments.size() + 1);
    for (const std::string& word : plan_.arguments) argv.push_back(const_cast<char*>(word.c_str()));
    argv.push_back(nullptr);
    std::signal(SIGPIPE, SIG_DFL);  // ptwopctl ignores it
    ::sigprocmask(SIG_SETMASK, &mask, nullptr);
    ::execvp(argv[0], argv.data());
    return errno;
  }

  /// Collects the children that have exited. Returns whether any descendant is left.
  bool reap() {
    for (;;) {
      int status = 0;
      const pid_t child = ::waitpid(-1, &status, WNOHANG);
      if (child <= 0) return child == 0;
      if (child == command_ && !std::exchange(exited_, true)) report(Kind::exited, status);
    }
  }

  void read_requests() {
    while (const auto request = receive_message(socket_, abandoned_)) {
      if (request->kind == Kind::signal) pass_on(request->value);
      if (request->kind == Kind::stop) stop();
      if (request->kind == Kind::detach) detached_ = !stopping();
      if (request->kind == Kind::deadlines) {
        terminate_at_ = request->terminate_at;
        kill_at_ = request->kill_at;
      }
    }
    if (abandoned_ && !detached_) stop();
  }

  void enforce_deadlines() {
    const Ms now = boot_time();
    if (now >= terminate_at_ && !std::exchange(overdue_, true)) {
      report(Kind::overdue);
      if (now < kill_at_) stop();
    }
    if (now < std::min(kill_at_, grace_ends_at_)) return;
    grace_ends_at_ = now;
    signal_all(SIGKILL);
  }

  /// Sleeps until a child exits, a request arrives or a deadline is due.
  void wait() const {
    const Ms now = boot_time();
    Ms step = kSupervisorStep;
    if (!overdue_) step = std::clamp(terminate_at_ - now, Ms(0), step);
    if (const Ms left = std::min(kill_at_, grace_ends_at_) - now; !killed_)
      step = std::clamp(left, Ms(0), step);
    const timespec limit{0, std::chrono::nanoseconds(step).count()};
    sigset_t blocked;
    sigfillset(&blocked);
    sigdelset(&blocked, SIGCHLD);
    pollfd requests{abandoned_ ? -1 : socket_, POLLIN, 0};
    ::ppoll(&requests, 1, &limit, &blocked);
  }

  /// Starts the grace period.
  void stop() {
    if (stopping()) return;
    grace_ends_at_ = boot_time() + plan_.grace;
    if (!terminated_) signal_all(SIGTERM);  // many programs take a second one as "abort"
    signal_all(SIGCONT);                    // a stopped process could not handle it
  }

  void pass_on(int signal) {
    if (signal == SIGTERM) return signal_all(signal);
    signal_command(signal);
  }

  /// Signals the command's process group, or only the command if it shares ptwopctl's.
  void signal_command(int signal) const {
    if (own_group_ ? !group_gone_ : !exited_) ::kill(own_group_ ? -command_ : command_, signal);
  }

  /// Signals the command and each of its descendants once.
  void signal_all(int signal) {
    terminated_ |= signal == SIGTERM;
    killed_ |= signal == SIGKILL;
    signal_command(signal);
    for (const Descendant& process : descendants())
      if (own_group_ ? process.group != command_ : process.id != command_)
        ::kill(process.id, signal);
  }

  const ChildPlan& plan_;
  int socket_;
  const bool own_group_;
  Ms terminate_at_, kill_at_, grace_ends_at_ = kNoDeadline;
  pid_t command_ = -1;
  bool exited_ = false;                       ///< The command itself has exited.
  bool terminated_ = false, killed_ = false;  ///< SIGTERM or SIGKILL has been sent.
  bool group_gone_ = false;  ///< The command's own process group has no process left.
  bool overdue_ = false;
  bool detached_ = false;
  bool abandoned_ = false;  ///< ptwopctl has closed the socket, or died.
};

}  // namespace

void send_message(int socket, const SupervisorMessage& message) {
  ::send(socket, &message, sizeof message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

std::optional<SupervisorMessage> receive_message(int socket, bool& closed) {
  SupervisorMessage message;
  ssize_t size = ::recv(socket, &message, sizeof message, MSG_DONTWAIT);
  // If the peer closed with messages unread, this error comes once, before its last messages.
  if (size < 0 && errno == ECONNRESET)
    size = ::recv(socket, &message, sizeof message, MSG_DONTWAIT);
  if (size > 0) return message;
  closed = size == 0 || errno != EAGAIN;
  return std::nullopt;
}

void supervise(const ChildPlan& plan, int socket, const sigset_t& mask) {
  Supervisor(plan, socket).run(mask);
  ::_exit(0);
}

}  // namespace ptwop::ctl
