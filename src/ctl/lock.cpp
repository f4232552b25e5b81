#include "ctl/lock.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <thread>

#include "ctl/connection.h"
#include "ctl/output.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using Ms = std::chrono::milliseconds;

constexpr Ms kNone{0}, kNever = Ms::max(), kPollMax{1'000};
/// The default renewal interval. A lease lasts three intervals.
constexpr uint64_t kRenewEveryMs = 5'000;
/// How long to wait for CMD after SIGTERM, and for the daemon's response when releasing the lock.
constexpr Ms kGrace{5'000};
constexpr Ms kTtlMin{100}, kTimeoutMax{600'000};  // rpc-schema/raft.json
constexpr int kCannotRun = 126, kNotFound = 127;  // the exit codes that shells use

/// Time since boot, including suspend. steady_clock stops during suspend, but the lease still
/// expires.
Ms now() {
  timespec time{};
  ::clock_gettime(CLOCK_BOOTTIME, &time);
  return std::chrono::seconds(time.tv_sec) +
         std::chrono::duration_cast<Ms>(std::chrono::nanoseconds(time.tv_nsec));
}

std::string message_of(const Result<Answer>& answer) {
  return answer ? std::string(member_text(answer->body, "message")) : answer.error().message;
}
/// Whether the same request may succeed later.
bool is_retryable(const Result<Answer>& answer) {
  return !answer || member_true(member(answer->body, "data"), "retryable");
}

/// A child process that shares this process's terminal and standard streams.
class Command {
 public:
  /// Starts the command. Returns 0, or the errno if it cannot be run.
  int start(std::span<const Word> words) {
    sigset_t before, ours;
    sigemptyset(&ours);
    for (const int signal : {SIGCHLD, SIGINT, SIGQUIT, SIGTERM, SIGHUP}) sigaddset(&ours, signal);
    std::signal(SIGCHLD, SIG_DFL);  // if SIGCHLD is ignored, waitpid() gets no exit status
    ::sigprocmask(SIG_BLOCK, &ours, &before);
    signals_ = ::signalfd(-1, &ours, SFD_CLOEXEC | SFD_NONBLOCK);
    // Without a terminal, the child gets its own process group, so that signals reach its
    // descendants too. With a terminal, it must stay in the foreground group.
    const int terminal = ::open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (terminal >= 0) ::close(terminal);
    std::vector<char*> argv;
    for (const Word& word : words) argv.push_back(const_cast<char*>(word.text.c_str()));
    argv.push_back(nullptr);
    int error_pipe[2];  // carries errno if exec fails; closed by a successful exec
    if (::pipe2(error_pipe, O_CLOEXEC) != 0) return errno;
    child_ = ::fork();
    int error = child_ < 0 ? errno : 0;
    if (child_ == 0) {
      // If this process dies, nothing else would stop the child when the lease expires.
      ::prctl(PR_SET_PDEATHSIG, SIGTERM);
      if (terminal < 0) ::setpgid(0, 0);
      std::signal(SIGPIPE, SIG_DFL);
      ::sigprocmask(SIG_SETMASK, &before, nullptr);
      ::execvp(argv[0], argv.data());
      error = errno;
      ::_exit(static_cast<int>(::write(error_pipe[1], &error, sizeof error)));
    }
    ::close(error_pipe[1]);
    while (::read(error_pipe[0], &error, sizeof error) < 0 && errno == EINTR) {
    }
    ::close(error_pipe[0]);
    signal_target_ = terminal < 0 ? -child_ : child_;
    return error;
  }

  /// A file descriptor that is readable when a signal is pending, including SIGCHLD.
  int signals() const { return signals_; }
  void send(int signal) const { ::kill(signal_target_, signal); }
  void forward_signals() const {
    signalfd_siginfo received;
    while (::read(signals_, &received, sizeof received) == sizeof received) {
      const int signal = static_cast<int>(received.ssi_signo);
      // The kernel already delivers terminal signals such as Ctrl-C to the child.
      if (signal != SIGCHLD && (signal == SIGHUP || received.ssi_code != SI_KERNEL)) send(signal);
    }
  }
  /// Returns the exit code (128 + N after signal N), or nothing if the child is still running.
  std::optional<int> ended() const {
    int status = 0;
    if (::waitpid(child_, &status, WNOHANG) != child_) return std::nullopt;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }

 private:
  int signals_ = -1;
  pid_t child_ = -1;
  pid_t signal_target_ = -1;  ///< The argument for kill(): the child or its process group.
};

/// Acquires a lock, and renews its lease while a command runs. All times come from now(). A lease
/// is measured from when its request was sent, so a late response cannot extend it.
class Lock {
 public:
  explicit Lock(const Options& options)
      : options_(options),
        wait_(options.wait_ms.value_or(0)),
        hold_(options.hold_ms.value_or(0)),
        ttl_(std::max(3 * Ms(options.every_ms.value_or(kRenewEveryMs)), kTtlMin)) {
    options_.wait_ms.reset();  // acquire() applies --wait to the daemon and the lock together
    set(params_, "channel", text_value(options.words[1].text));
    set(params_, "name", text_value(options.words[2].text));
  }

  int run(std::span<const Word> words) {
    if (const int code = acquire(); code != kDone) return code;
    hold_until_ = now() + hold_;
    // Extend the lease to --hold only now. If the first request asked for it, a client killed while
    // waiting could block others for that long.
    if (hold_ > kNone) renew_at_ = kNone;
    ::setenv("PTWOP_LOCK_TOKEN", to_json(member(params_, "token")).c_str(), 1);
    if (const int error = command_.start(words); error != 0) {
      complain(fmt::format("Cannot run {}: {}", words[0].text, std::strerror(error)));
      hold_until_ = kNone;
      release();
      return error == ENOENT ? kNotFound : kCannotRun;
    }
    const int code = watch();
    return lost_ || !release() ? kLockLost : code;
  }

 private:
  Result<void> connect() {
    if (connection_) return {};
    PTWOP_TRY(connection_, Connection::open(options_));
    return {};
  }

  Result<Answer> call(std::string_view method, const json::Value& params, Ms limit) {
    PTWOP_CHECK(connect());
    auto answer = connection_->client().call(method, to_json(params),
                                             in_ms(static_cast<uint64_t>(limit.count())));
    if (!answer) connection_.reset();
    return answer;
  }

  /// Acquires the lock, waiting up to --wait. Returns kDone, or the exit code on failure.
  int acquire() {
    json::Value params = params_;
    set(params, "ttl_ms", integer_value(ttl_.count()));
    set(params, "request", text_value(random_id()));
    for (const Ms give_up = now() + wait_;;) {
      sent_at_ = now();
      // Wait in short steps, because a pending request can still be granted after this process is
      // killed.
      const Ms wait = std::clamp(give_up - sent_at_, kNone, ttl_ / 3);
      set(params, "wait_ms", integer_value(wait.count()));
      const auto answer =
          call("raft.lock", params, wait + Ms(options_.timeout_ms.value_or(kTimeoutDefaultMs)));
      const bool taken = answer && answer->ok;
      // granted, but expired before the response arrived
      const bool expired = says(answer, Code::not_holder);
      if (taken) {
        set(params_, "token", member(answer->body, "token"));
        update_lease(answer->body);
        if (now() < expires_at_) return kDone;
      } else if (!expired && (now() >= give_up || !is_retryable(answer))) {
        return refused(answer);
      }
      if (taken || expired || says(answer, Code::lock_held))
        // reusing the idempotency key would repeat the response
        set(params, "request", text_value(random_id()));
      else
        std::this_thread::sleep_for(retry_delay_);
    }
  }

  static int refused(const Result<Answer>& answer) {
    complain(message_of(answer));
    if (!answer) return answer.error().code == Code::invalid_params ? kUsage : kUnreachable;
    const auto code = static_cast<Code>(member_integer(answer->body, "code"));
    return code == Code::lock_held ? kLockHeld : error_row(code).exit_code;
  }

  void update_lease(const json::Value& answer) {
    const Ms left(member_integer(answer, "left_ms"));
    expires_at_ = sent_at_ + left;
    renew_at_ = sent_at_ + left / 3;
  }

  /// Renews the lease until the command exits, and returns its exit code.
  int watch() {
    for (;;) {
      if (now() >= expires_at_) end_command();
      if (now() >= renew_at_) renew();
      const Ms left = std::min(expires_at_, renew_at_) - now();
      pollfd ready[] = {{command_.signals(), POLLIN, 0},
                        {connection_ ? connection_->client().fd() : -1, POLLIN, 0}};
      ::poll(ready, 2, static_cast<int>(std::clamp(left, kNone, kPollMax).count()));
      if (ready[1].revents) read();
      command_.forward_signals();
      if (const auto code = command_.ended()) return *code;
    }
  }

  /// Stops the command after the lock is lost: SIGTERM on the first call, SIGKILL when called again
  /// after kGrace.
  void end_command() {
    if (!lost_) complain("The lock was lost: terminating the command. " + renew_error_);
    command_.send(lost_ ? SIGKILL : SIGTERM);
    lost_ = true;
    connection_.reset();
    renew_at_ = kNever;
    expires_at_ = now() + kGrace;
  }

  /// Sends a renewal without waiting for the response, because the command may exit or the lease
  /// may expire meanwhile.
  void renew() {
    sent_at_ = now();
    renew_at_ = kNever;
    renew_error_ = "ptwopd did not respond.";
    json::Value params = params_;
    set(params, "ttl_ms", integer_value(std::max(ttl_, hold_until_ - sent_at_).count()));
    set(params, "timeout_ms",
        integer_value(std::clamp(expires_at_ - sent_at_, Ms(1), kTimeoutMax).count()));
    if (const auto reached = connect(); !reached) return renew_again(reached.error().message);
    connection_->client().queue(request_line(0, "raft.renew", to_json(params)));
    if (const auto sent = connection_->client().send_some(); !sent) lose_connection(sent.error());
  }

  void renew_again(std::string why) {
    renew_error_ = std::move(why);
    renew_at_ = now() + retry_delay_;
  }

  void lose_connection(const Error& error) {
    connection_.reset();
    renew_again(error.message);
  }

  void read() {
    const auto received = connection_->client().read_some();
    const auto line = connection_->client().next_line();
    if (!line) return received ? void() : lose_connection(received.error());
    const auto answer = read_answer(*line);
    if (!answer) return lose_connection(answer.error());
    if (answer->ok) return update_lease(answer->body);
    renew_again(message_of(answer));
    if (says(answer, Code::not_holder)) expires_at_ = kNone;
  }

  /// Releases the lock, or sets its lease to the remaining --hold time. Returns false if the lock
  /// had already been lost.
  bool release() {
    for (const bool expired = now() >= expires_at_;;) {
      json::Value params = params_;
      const Ms left = hold_until_ - now();
      if (left > kNone) set(params, "ttl_ms", integer_value(std::max(left, kTtlMin).count()));
      const auto answer = call(left > kNone ? "raft.renew" : "raft.unlock", params, kGrace);
      if (answer && answer->ok) return true;
      const Ms remaining = std::max(expires_at_ - now(), kNone);
      const bool lost = expired || says(answer, Code::not_holder);
      // Retry only if the current lease would expire before the --hold time ends.
      if (!lost && remaining > kNone && is_retryable(answer) &&
          expires_at_ + retry_delay_ < hold_until_) {
        std::this_thread::sleep_for(retry_delay_);
        continue;
      }
      complain(lost ? "The lock was lost before the command finished. " + message_of(answer)
                    : fmt::format("The lock remains held for another {} s. {}",
                                  std::chrono::ceil<std::chrono::seconds>(remaining).count(),
                                  message_of(answer)));
      return !lost;
    }
  }

  Options options_;
  const Ms wait_, hold_, ttl_;
  const Ms retry_delay_ = ttl_ / 30;  ///< The pause after a retryable error.
  /// The lock's channel and name, and its fencing token once acquired.
  json::Value params_ = object_value();
  std::optional<Connection> connection_;
  Command command_;
  Ms sent_at_{}, expires_at_{}, renew_at_{}, hold_until_{};
  bool lost_ = false;
  std::string renew_error_;  ///< Why the last renewal failed.
};

}  // namespace

int run_lock(const Options& options) {
  const auto command = std::ranges::find(options.words, true, &Word::literal);
  if (command != options.words.end() && command - options.words.begin() == 3)
    return Lock(options).run({command, options.words.end()});
  complain("Usage: ptwopctl lock CHANNEL NAME [--wait TIME] [--hold TIME] -- CMD [ARG …]");
  return kUsage;
}

}  // namespace ptwop::ctl
