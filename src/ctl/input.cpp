#include "ctl/input.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/files.h"
#include "base/limits.h"
#include "ctl/decode.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

Result<std::string> read_all(int fd, std::string_view name) {
  std::string out;
  char chunk[64 << 10];
  for (;;) {
    const ssize_t got = ::read(fd, chunk, sizeof chunk);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return wrong("{} cannot be read: {}.", name, std::strerror(errno));
    if (got == 0) return out;
    out.append(chunk, static_cast<size_t>(got));
    if (out.size() > limits::kRequestBytesMax)
      return wrong(
          "{} is too large: nothing was sent. A value may have {} KiB, a SQL row 1 MiB, and a "
          "whole request {} MiB.",
          name, limits::kValueBytesMax >> 10, limits::kRequestBytesMax >> 20);
  }
}

}  // namespace

bool is_source(std::string_view word) { return word == "-" || word.starts_with('@'); }

std::string source_name(std::string_view word) {
  return word == "-" ? "standard input" : std::string(word.substr(1));
}

Result<std::string> read_bytes(Input& input, std::string_view word) {
  return word == "-" ? input.standard_input() : input.file(std::string(word.substr(1)));
}

Result<std::string> read_text(Input& input, std::string_view word) {
  PTWOP_TRY(const std::string bytes, read_bytes(input, word));
  Decoder decoder;
  std::string text;
  auto done = decoder.add(bytes, text);
  if (done) done = decoder.finish(text);
  if (!done)
    return wrong("{}: {} Nothing was sent. With --bytes, a value is sent unchanged.",
                 source_name(word), done.error().message);
  return text;
}

Result<std::string> SystemInput::file(const std::string& path) {
  const files::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd)
    return wrong("{} cannot be opened: {}. (Text that starts with @ goes after --.)", path,
                 std::strerror(errno));
  return read_all(fd.get(), path);
}

Result<std::string> SystemInput::standard_input() {
  if (used_) return wrong("Standard input (-) can be read only once.");
  used_ = true;
  return read_all(STDIN_FILENO, "standard input");
}

Result<std::string> BatchInput::standard_input() {
  return wrong("In a batch, - is not available: standard input holds the lines. Use @file.");
}

}  // namespace ptwop::ctl
