#include "sql/sqlite/django_values.h"

#include <cctz/time_zone.h>
#include <fmt/format.h>
#include <re2/re2.h>

#include <filesystem>
#include <map>

#include "base/parsing.h"

namespace ptwop::sql::django {
namespace {

constexpr int64_t kSecondMicros = 1'000'000, kDaySeconds = 86'400;
constexpr int64_t kDayMicros = kDaySeconds * kSecondMicros;
constexpr int kYearMax = 9999;

std::string_view trimmed(std::string_view text) {
  const auto is_blank = [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); };
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_blank(text.back())) text.remove_suffix(1);
  return text;
}

std::optional<int> parse_number(std::string_view text, int min, int max) {
  const auto number = parse_integer<int>(trimmed(text));
  return number && *number >= min && *number <= max ? number : std::nullopt;
}

/// Removes "±HH" or "±H:M" from the end of `zone`, and returns it in seconds.
int take_offset(std::string_view& zone) {
  const size_t sign = zone.find_last_of("+-");
  if (sign == std::string_view::npos || zone.size() < sign + 3) return 0;
  std::string_view rest = zone.substr(sign + 1);
  const bool only_hours = rest.size() == 2;
  const auto hours = parse_number(take_until(rest, ':'), 0, 23);
  const auto minutes = only_hours ? 0 : parse_number(rest, 0, 59);
  if (!hours || !minutes) return 0;
  const int seconds = (*hours * 60 + *minutes) * (zone[sign] == '+' ? 60 : -60);
  zone = zone.substr(0, sign);
  return seconds;
}

/// Returns the zone with an untrusted IANA name such as "Europe/Paris", or fails with
/// invalid_params. No name leads to a file outside the system's time zone database. A zone is read
/// once per process. Thread-safe.
Result<cctz::time_zone> find_time_zone(std::string_view name) {
  if (name == "UTC") return cctz::utc_time_zone();
  thread_local std::map<std::string, cctz::time_zone, std::less<>> loaded;
  if (const auto found = loaded.find(name); found != loaded.end()) return found->second;

  // The capital letter excludes "localtime", a link that would reveal this machine's zone.
  static const RE2 kZoneName(R"([A-Z][\w+-]{0,31}(/[\w+-]{1,32}){0,2})");
  // The Python client recognizes the start of these messages.
  if (!RE2::FullMatch({name.data(), name.size()}, kZoneName))
    return fail(Code::invalid_params, "no such time zone: use a name such as Europe/Paris");
  const std::string path = fmt::format("/usr/share/zoneinfo/{}", name);
  cctz::time_zone zone;
  std::error_code ignored;
  // cctz never frees a name that it was given, even if there is no such file.
  if (!std::filesystem::is_regular_file(path, ignored) || !cctz::load_time_zone(path, &zone))
    return fail(Code::invalid_params,
                "no such time zone: {}. Check the name, or update tzdata on the daemon's machine",
                name);
  loaded.emplace(name, zone);
  return zone;
}

std::string fraction_text(int64_t microsecond) {
  return microsecond == 0 ? "" : fmt::format(".{:06}", microsecond);
}

Result<Moment> within_range(const Moment& moment) {
  if (moment.civil.year() >= 1 && moment.civil.year() <= kYearMax) return moment;
  return fail(Code::invalid_params, "the result is outside the years 1 to 9999");
}

}  // namespace

Duration::Duration(int64_t all_micros, int64_t more_days)
    : days(more_days + all_micros / kDayMicros), micros(all_micros % kDayMicros) {
  if (micros >= 0) return;
  micros += kDayMicros;
  --days;
}

std::optional<Moment> parse_time(std::string_view text) {
  const auto hour = parse_number(take_until(text, ':'), 0, 23);
  const auto minute = parse_number(take_until(text, ':'), 0, 59);
  const auto second = parse_number(take_until(text, '.'), 0, 59);
  std::string fraction = "000000";
  text.copy(fraction.data(), fraction.size());
  const auto microsecond = parse_number(fraction, 0, kSecondMicros - 1);
  if (!hour || !minute || !second || !microsecond || text.find(':') != std::string_view::npos)
    return std::nullopt;
  return Moment{.civil = cctz::civil_second(1970, 1, 1, *hour, *minute, *second),
                .microsecond = *microsecond,
                .has_date = false};
}

std::optional<Moment> parse_timestamp(std::string_view text) {
  const bool has_time = text.find(' ') != std::string_view::npos;
  text = trimmed(text);
  const auto year = parse_number(take_until(text, '-'), 1, kYearMax);
  const auto month = parse_number(take_until(text, '-'), 1, 12);
  const auto day = parse_number(take_until(text, ' '), 1, 31);
  text = trimmed(text);
  if (!year || !month || !day || text.find(' ') != std::string_view::npos) return std::nullopt;
  text = take_until(text, '-');
  const auto time = has_time ? parse_time(take_until(text, '+')) : Moment();
  if (!time) return std::nullopt;
  const cctz::civil_second civil(*year, *month, *day, time->civil.hour(), time->civil.minute(),
                                 time->civil.second());
  if (civil.day() != *day) return std::nullopt;  // The month is shorter.
  return Moment{.civil = civil, .microsecond = time->microsecond, .has_time = has_time};
}

std::string to_text(const Moment& moment) {
  const cctz::civil_second& at = moment.civil;
  std::string date =
      moment.has_date ? fmt::format("{:04}-{:02}-{:02}", at.year(), at.month(), at.day()) : "";
  if (!moment.has_time) return date;
  return fmt::format("{}{}{:02}:{:02}:{:02}{}", date, moment.has_date ? " " : "", at.hour(),
                     at.minute(), at.second(), fraction_text(moment.microsecond));
}

std::string to_text(const Duration& duration) {
  const int64_t days = duration.days, seconds = duration.micros / kSecondMicros;
  std::string time = fmt::format("{}:{:02}:{:02}{}", seconds / 3600, seconds / 60 % 60,
                                 seconds % 60, fraction_text(duration.micros % kSecondMicros));
  if (days == 0) return time;
  return fmt::format("{} {}, {}", days, days == 1 || days == -1 ? "day" : "days", time);
}

int64_t micros_between(const Moment& from, const Moment& to) {
  return (to.civil - from.civil) * kSecondMicros + to.microsecond - from.microsecond;
}

Result<Moment> shifted(Moment moment, const Duration& duration, int sign) {
  const Duration step(moment.has_time ? moment.microsecond + sign * duration.micros : 0,
                      sign * duration.days);
  moment.civil += step.days * kDaySeconds + step.micros / kSecondMicros;
  moment.microsecond = step.micros % kSecondMicros;
  return within_range(moment);
}

Result<Moment> converted(Moment moment, std::string_view from, std::string_view to) {
  if (!moment.has_time)
    return fail(Code::invalid_params, "a date without a time cannot have a time zone");
  PTWOP_TRY(const cctz::time_zone source, find_time_zone(from));
  if (to == from) return moment;
  moment.civil += take_offset(to);
  if (!to.empty() && to != from) {
    PTWOP_TRY(const cctz::time_zone target, find_time_zone(to));
    moment.civil = cctz::convert(source.lookup(moment.civil).pre, target);
  }
  return within_range(moment);
}

}  // namespace ptwop::sql::django
