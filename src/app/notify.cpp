#include "app/notify.h"

#ifdef PTWOP_SYSTEMD
#include <fcntl.h>
#include <sys/socket.h>
#include <systemd/sd-daemon.h>
#endif

#include <chrono>

namespace ptwop::app {

#ifdef PTWOP_SYSTEMD

static void notify(const std::string& state) { sd_notify(0, state.c_str()); }

uint64_t watchdog_interval_ms() {
  uint64_t usec = 0;
  return sd_watchdog_enabled(0, &usec) > 0 ? usec / 2'000 : 0;
}

std::optional<int> passed_socket() {
  if (sd_listen_fds(0) < 1) return std::nullopt;
  const int fd = SD_LISTEN_FDS_START;
  if (sd_is_socket_unix(fd, SOCK_STREAM, 1, nullptr, 0) <= 0) return std::nullopt;
  return ::fcntl(fd, F_DUPFD_CLOEXEC, 0);  // The original stays open for a restart after a repair.
}

#else

static void notify(const std::string&) {}
uint64_t watchdog_interval_ms() { return 0; }
std::optional<int> passed_socket() { return std::nullopt; }

#endif

void notify_ready(const std::string& status) { notify("READY=1\nSTATUS=" + status); }
void notify_status(const std::string& status) { notify("STATUS=" + status); }
void notify_stopping() { notify("STOPPING=1\nSTATUS=stopping"); }
void notify_watchdog() { notify("WATCHDOG=1"); }

void notify_reloading() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();  // CLOCK_MONOTONIC
  notify("RELOADING=1\nMONOTONIC_USEC=" + std::to_string(now / std::chrono::microseconds(1)));
}

}  // namespace ptwop::app
