#include "ctl/shell.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <thread>

namespace ptwop::ctl {
namespace {

constexpr std::chrono::milliseconds kPollInterval{20};

}  // namespace

std::string shell_fails(const std::string& command,
                        std::optional<std::chrono::milliseconds> limit) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
  std::string shell = "sh", flag = "-c", text = command;
  char* const arguments[] = {shell.data(), flag.data(), text.data(), nullptr};
  pid_t child = 0;
  posix_spawnattr_t attributes;  // restores SIGPIPE, which ptwopctl ignores
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setpgroup(&attributes, 0);
  posix_spawnattr_setflags(
      &attributes, static_cast<short>(POSIX_SPAWN_SETSIGDEF | (limit ? POSIX_SPAWN_SETPGROUP : 0)));
  const int error = ::posix_spawn(&child, "/bin/sh", &files, &attributes, arguments, environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  if (error != 0) return "cannot be run";
  const auto started = std::chrono::steady_clock::now();
  int status = 0;
  for (bool late = false;;) {
    const pid_t ended = ::waitpid(child, &status, limit && !late ? WNOHANG : 0);
    if (ended == child && late)
      return fmt::format("took longer than {} s", static_cast<double>(limit->count()) / 1000);
    if (ended == child) break;
    if (ended < 0 && errno != EINTR) return "could not be waited for";
    if (ended == 0) std::this_thread::sleep_for(kPollInterval);
    late = late || (limit && std::chrono::steady_clock::now() - started >= *limit);
    if (late) ::kill(-child, SIGKILL);
  }
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return {};
  return WIFEXITED(status) ? fmt::format("exited with {}", WEXITSTATUS(status))
                           : fmt::format("was killed by signal {}", WTERMSIG(status));
}

}  // namespace ptwop::ctl
