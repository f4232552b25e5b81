#include "base/phrases.h"

#include <fmt/chrono.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>

namespace ptwop {

std::string counted(uint64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : noun.ends_with("ch") ? "es" : "s");
}

std::string first_names(const std::vector<std::string>& names, size_t most) {
  const auto named = std::span(names).first(std::min(names.size(), most));
  const size_t more = names.size() - named.size();
  return fmt::format("{}{}", fmt::join(named, ", "), more ? fmt::format(" and {} more", more) : "");
}

std::string rough_duration(uint64_t ms) {
  const uint64_t s = ms / 1000;
  if (s < 120) return fmt::format("{} s", s);
  if (s / 60 < 120) return fmt::format("{} min", s / 60);
  if (s / 3600 < 48) return fmt::format("{} h", s / 3600);
  return fmt::format("{} days", s / 86400);
}

std::string size_text(uint64_t bytes) {
  return bytes < 10 << 20 ? fmt::format("{} KiB", bytes >> 10) : fmt::format("{} MiB", bytes >> 20);
}

std::string utc_time(uint64_t ms) {
  return fmt::format("{:%F %T} UTC", fmt::gmtime(static_cast<std::time_t>(ms / 1000)));
}

std::string shell_quoted(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=./:,@%";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos)
    return std::string(text);
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? R"('\'')" : std::string(1, c);
  return out + "'";
}

}  // namespace ptwop
