#include "app/passphrase.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sodium.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "access/key_file.h"
#include "base/files.h"

namespace ptwop::app {
namespace {

using access::Secret;

Error none(std::string why) { return fail(Code::invalid_params, std::move(why)); }

/// The first line, or all where there is no line end; straight into locked memory.
Result<Secret> read_line(int fd, std::string_view what) {
  Secret line(access::kPassphraseBytesMax + 1);
  size_t size = 0;
  for (;;) {
    if (size == line.size())
      return none(fmt::format("{} has more than {} bytes", what, access::kPassphraseBytesMax));
    const ssize_t got = ::read(fd, line.data() + size, 1);
    if (got < 0) return none(fmt::format("{} cannot be read: {}", what, std::strerror(errno)));
    if (got == 0 || line.data()[size] == '\n') break;
    ++size;
  }
  if (size == 0) return none(fmt::format("{} is empty", what));
  line.shrink(size);
  return line;
}

// A signal in the midst of typing: the terminal's echo comes back first.
volatile std::sig_atomic_t interrupted = 0;
void interrupt(int signal) { interrupted = signal; }

/// A terminal that does not show what is typed; as before when it is gone.
class Quiet {
 public:
  explicit Quiet(int fd) : fd_(fd) {
    ::tcgetattr(fd_, &before_);
    struct sigaction action {};
    action.sa_handler = interrupt;  // no SA_RESTART: reading ends
    for (size_t i = 0; i < kSignals.size(); ++i) ::sigaction(kSignals[i], &action, &old_[i]);
    termios quiet = before_;
    quiet.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    quiet.c_lflag |= ECHONL;
    ::tcsetattr(fd_, TCSAFLUSH, &quiet);
  }
  ~Quiet() {
    ::tcsetattr(fd_, TCSAFLUSH, &before_);
    for (size_t i = 0; i < kSignals.size(); ++i) ::sigaction(kSignals[i], &old_[i], nullptr);
    if (interrupted != 0) ::raise(interrupted);
  }
  Quiet(const Quiet&) = delete;
  Quiet& operator=(const Quiet&) = delete;

 private:
  static constexpr std::array kSignals = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP};
  int fd_;
  termios before_{};
  std::array<struct sigaction, kSignals.size()> old_{};
};

Result<Secret> ask(int terminal, const std::string& prompt) {
  const Quiet quiet(terminal);  // first: what is typed as soon as it is asked for counts, unseen
  (void)files::write_all(terminal, prompt);
  return read_line(terminal, "the passphrase");
}

Result<Secret> from_terminal(const PassphraseSource& source) {
  const files::Fd terminal(::open("/dev/tty", O_RDWR | O_CLOEXEC));
  // In the background reading would stop this process without a word.
  if (!terminal || ::tcgetpgrp(terminal.get()) != ::getpgrp())
    return none("there is no terminal to ask for the passphrase: pass it by a file descriptor" +
                (source.credential.empty()
                     ? std::string()
                     : ", or as the systemd credential " + source.credential));
  PTWOP_TRY(Secret first, ask(terminal.get(), source.prompt));
  if (!source.twice) return first;
  PTWOP_TRY(const Secret second, ask(terminal.get(), "Repeat the passphrase: "));
  if (BytesView(first) != BytesView(second)) return none("the passphrases do not match");
  return first;
}

}  // namespace

Result<Secret> read_passphrase(const PassphraseSource& source) {
  if (source.fd >= 0) {
    const files::Fd fd(source.fd);
    return read_line(fd.get(), fmt::format("the passphrase from file descriptor {}", source.fd));
  }
  const char* const folder = std::getenv("CREDENTIALS_DIRECTORY");
  if (folder && !source.credential.empty()) {
    const files::Fd file(
        ::open((std::string(folder) + '/' + source.credential).c_str(), O_RDONLY | O_CLOEXEC));
    if (file) return read_line(file.get(), "the credential " + source.credential);
  }
  return from_terminal(source);
}

AskPassphrase ask_passphrase(int fd) {
  return [fd](const std::string& did) {
    return read_passphrase({.fd = fd,
                            .credential = "ptwop-passphrase",
                            .prompt = fmt::format("Passphrase of {}: ", did)});
  };
}

AskNewPassphrase ask_new_passphrase(int fd) {
  return [fd] { return read_passphrase({.fd = fd, .prompt = "New passphrase: ", .twice = true}); };
}

}  // namespace ptwop::app
