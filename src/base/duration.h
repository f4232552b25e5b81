// Durations as users write them.
#pragma once
#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace ptwop {

struct TimeUnit {
  std::string_view name;
  uint64_t ms;
};
inline constexpr std::array<TimeUnit, 5> kTimeUnits = {
    {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}, {"ms", 1}}};

/// Parses `30d`, `12h`, `45m`, `90s` or `500ms` into milliseconds. Returns nothing for any other
/// form, or for more than `most_days`.
inline std::optional<uint64_t> parse_duration(std::string_view text, uint64_t most_days) {
  uint64_t count = 0;
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, count);
  const auto unit = std::ranges::find(kTimeUnits, std::string_view(rest, end), &TimeUnit::name);
  if (error != std::errc() || unit == kTimeUnits.end() ||
      count > most_days * kTimeUnits.front().ms / unit->ms)
    return std::nullopt;
  return count * unit->ms;
}

/// Formats `ms` in the largest unit that is exact. Zero has no unit.
inline std::string format_duration(uint64_t ms) {
  if (ms == 0) return "0";
  const auto unit =
      std::ranges::find_if(kTimeUnits, [ms](const TimeUnit& one) { return ms % one.ms == 0; });
  return std::to_string(ms / unit->ms) + std::string(unit->name);
}

}  // namespace ptwop
