#include "ctl/output.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/files.h"
#include "ctl/options.h"
#include "ctl/text.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kFlushBytes = 64 << 10;

}  // namespace

Output::Output() : terminal_(::isatty(STDOUT_FILENO) == 1) {}

void Output::write(std::string_view text) {
  buffer_ += text;
  if (buffer_.size() >= kFlushBytes) flush();
}

bool Output::flush() {
  if (error_ == 0 && !files::write_all(STDOUT_FILENO, buffer_)) error_ = errno;
  buffer_.clear();
  return error_ == 0;
}

int Output::finish(int code) {
  if (flush() || error_ == EPIPE) return code;
  complain(
      fmt::format("The response could not be written to standard output: {}. Any change that "
                  "ptwopd made remains in effect.",
                  std::strerror(error_)));
  return code == kDone ? kFailed : code;
}

size_t Output::columns() const {
  winsize size{};
  return terminal_ && ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0
             ? size.ws_col
             : 100;
}

void complain(std::string_view message) { note("ptwopctl: " + std::string(message)); }

int complain(std::string_view message, int exit_code) {
  complain(message);
  return exit_code;
}

int wrong_usage(std::string_view message) { return complain(message, kUsage); }

int report_incomplete(uint64_t rows, int exit_code) {
  return complain(fmt::format("The output is incomplete: it ends after {} rows.", rows), exit_code);
}

void warn(std::string_view message) { complain("warning: " + std::string(message)); }

void note(std::string_view message) {
  files::write_all(STDERR_FILENO, clean_lines(message) + "\n");
}

std::string_view next_step(Code code) {
  switch (code) {
    case Code::starting:
      return "If it is only starting, --wait waits for it. Otherwise run ptwopctl doctor.";
    case Code::overloaded:
      return "The request was not run. Try again in a moment.";
    case Code::not_permitted:
      return "Run ptwopctl as the same user as ptwopd, or as a user who has the required role. "
             "Roles are set by `clients` in ptwopd's configuration. Without that setting, members "
             "of its group have access.";
    case Code::method_not_found:
      return "This ptwopd does not support the command. It may be older than ptwopctl.";
    case Code::no_channel:
      return "ptwopctl channel list shows this daemon's channels.";
    case Code::wrong_type:
      return "ptwopctl channel list shows each channel's type.";
    case Code::no_manifest:
      return "Run ptwopctl doctor to find out why this replica is not syncing.";
    case Code::not_reached:
      return "Run ptwopctl doctor to find out why the replicas are not syncing.";
    case Code::no_read_key:
    case Code::no_write_role:
      return "If this machine should have that access, an admin of the channel runs: ptwopctl "
             "channel grant CHANNEL ID ROLE. To get the ID, run ptwopctl identity show on this "
             "machine.";
    case Code::no_majority:
      return "ptwopctl doctor lists the affected voters and partitions.";
    case Code::kubo_offline:
      return "Run ptwopctl doctor for details.";
    case Code::disk_full:
      return "Free some disk space, then retry the write. Reads still work.";
    default:
      return "";
  }
}

}  // namespace ptwop::ctl
