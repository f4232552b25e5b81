#include "ctl/bulk/line_splitter.h"

#include <utility>

#include "base/limits.h"

namespace ptwop::ctl {

std::optional<StreamLine> LineSplitter::next(std::string_view& bytes) {
  while (!bytes.empty()) {
    const char c = bytes.front();
    bytes.remove_prefix(1);
    if (std::exchange(previous_, c) == '\r' && c == '\n') continue;
    if (c == '\r' || c == '\n') return take();
    line_.too_long = line_.text.size() == limits::kRequestBytesMax;
    if (!line_.too_long) line_.text += c;
  }
  return std::nullopt;
}

StreamLine LineSplitter::take() {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  if (line_.text.starts_with(kMark)) line_.text.erase(0, kMark.size());
  return std::exchange(line_, {line_.number + 1});
}

}  // namespace ptwop::ctl
