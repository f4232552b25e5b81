#include "base/duration.h"

#include <algorithm>
#include <array>
#include <charconv>

namespace ptwop {
namespace {

struct TimeUnit {
  std::string_view name;
  uint64_t ms;
};
constexpr std::array<TimeUnit, 5> kTimeUnits = {
    {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}, {"ms", 1}}};

}  // namespace

std::optional<uint64_t> parse_duration(std::string_view text, uint64_t most_days) {
  uint64_t count = 0;
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, count);
  const auto unit = std::ranges::find(kTimeUnits, std::string_view(rest, end), &TimeUnit::name);
  if (error != std::errc() || unit == kTimeUnits.end() ||
      count > most_days * kTimeUnits.front().ms / unit->ms)
    return std::nullopt;
  return count * unit->ms;
}

std::string format_duration(uint64_t ms) {
  if (ms == 0) return "0";
  const auto unit =
      std::ranges::find_if(kTimeUnits, [ms](const TimeUnit& one) { return ms % one.ms == 0; });
  return std::to_string(ms / unit->ms) + std::string(unit->name);
}

}  // namespace ptwop
