// Dates, times and durations in the text forms that Django uses with SQLite.
#pragma once
#include <cctz/civil_time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace ptwop::sql::django {

/// Like Python's timedelta. The sum of two 64-bit counts of microseconds cannot overflow it.
struct Duration {
  /// Carries whole days over, so that `micros` is less than a day and not negative.
  explicit Duration(int64_t all_micros, int64_t more_days = 0);
  int64_t days, micros;
};

/// A date, a time of day, or both. It has no time zone.
struct Moment {
  cctz::civil_second civil;
  int64_t microsecond = 0;
  bool has_date = true, has_time = true;
};

/// Parses "H:M:S[.fraction]".
std::optional<Moment> parse_time(std::string_view text);
/// Parses "Y-M-D[ H:M:S[.fraction]]". Like Django, it ignores a UTC offset at the end.
std::optional<Moment> parse_timestamp(std::string_view text);

/// These return what Python's str() does.
std::string to_text(const Moment& moment);
std::string to_text(const Duration& duration);

int64_t micros_between(const Moment& from, const Moment& to);

/// Adds `duration` times `sign`, which is 1 or -1. A date without a time moves only by `days`.
/// Fails if the year leaves the range 1 to 9999.
Result<Moment> shifted(Moment moment, const Duration& duration, int sign);

/// Converts a wall-clock time between zones. `to` may end with an offset, as in "UTC+05:30". A time
/// that is skipped or repeated in `from` has the offset from before the change.
Result<Moment> converted(Moment moment, std::string_view from, std::string_view to);

}  // namespace ptwop::sql::django
