#include "ctl/times.h"

#include <ctime>
#include <optional>
#include <string>

#include "base/duration.h"
#include "base/parsing.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr uint64_t kAgoDaysMax = 20'000, kSpanDaysMax = 1'000'000;

/// Parses a local date or time into Unix milliseconds. Returns nothing for an unknown format or a
/// date that does not exist.
std::optional<int64_t> parse_local_time(const std::string& text) {
  for (const char* form :
       {"%Y-%m-%d", "%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M", "%Y-%m-%dT%H:%M:%S"}) {
    std::tm parts{};
    const char* const end = ::strptime(text.c_str(), form, &parts);
    if (!end || *end != '\0') continue;
    const int day = parts.tm_mday;
    parts.tm_isdst = -1;
    const std::time_t seconds = std::mktime(&parts);
    if (parts.tm_mday == day && seconds > 0) return int64_t{seconds} * 1000;
  }
  return std::nullopt;
}

}  // namespace

Result<uint64_t> time_span(std::string_view name, std::string_view text, uint64_t most_days) {
  if (const auto ms = parse_duration(text, most_days)) return *ms;
  return wrong("{} takes a time like 30d, 12h, 45m, 90s or 500ms, at most {}d, not \"{}\".", name,
               most_days, text);
}

Result<int64_t> span_from(std::string_view name, std::string_view text) {
  if (const auto ms = parse_integer<int64_t>(text)) return *ms;
  // As for other integers, white space around the number is allowed.
  if (const auto ms = json::parse(text); ms && ms->is(json::Kind::integer)) return ms->integer;
  if (const auto ms = time_span(name, text, kSpanDaysMax)) return static_cast<int64_t>(*ms);
  return wrong(
      "{} takes milliseconds, or a whole number with a unit (500ms, 90s, 10m, 12h, 30d) up to {}d, "
      "not \"{}\".",
      name, kSpanDaysMax, clean(cut(text, 60)));
}

Result<int64_t> moment_from(std::string_view name, std::string_view text, int64_t now_ms) {
  if (const auto ms = parse_integer<int64_t>(text)) return *ms;
  if (const auto ago = time_span(name, text, kAgoDaysMax))
    return now_ms - static_cast<int64_t>(*ago);
  if (const auto then = parse_local_time(std::string(text))) return *then;
  return wrong(
      "{} takes a time ago (10m, 2h, 30d) or a local time (\"2026-12-19 14:00\"), not \"{}\".",
      name, clean(cut(text, 60)));
}

}  // namespace ptwop::ctl
