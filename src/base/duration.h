// Durations as users write them.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace ptwop {

/// Parses `30d`, `12h`, `45m`, `90s` or `500ms` into milliseconds. Returns nothing for any other
/// form, or for more than `most_days`.
std::optional<uint64_t> parse_duration(std::string_view text, uint64_t most_days);

/// Formats `ms` in the largest unit that is exact. Zero has no unit.
std::string format_duration(uint64_t ms);

}  // namespace ptwop
