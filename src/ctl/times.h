// Parses durations and points in time from command-line arguments.
#pragma once
#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace ptwop::ctl {

/// Parses a duration such as `30d`, `12h`, `45m`, `90s` or `500ms` into milliseconds. Fails if it
/// exceeds `most_days`. `name` is the flag or parameter to name in the error.
Result<uint64_t> time_span(std::string_view name, std::string_view text, uint64_t most_days);

/// Like time_span(), but also accepts a plain number of milliseconds.
Result<int64_t> span_from(std::string_view name, std::string_view text);

/// Parses a point in time into Unix milliseconds. Accepts a duration before `now_ms` (`10m`), a
/// local time (`2026-12-19 14:00` or `2026-12-19`), or Unix milliseconds.
Result<int64_t> moment_from(std::string_view name, std::string_view text, int64_t now_ms);

}  // namespace ptwop::ctl
