#include "sql/tables/writes/present_time.h"

#include <chrono>
#include <cmath>

#include "base/parsing.h"
#include "sql/tables/documents/row_writes.h"

namespace ptwop::tables {
namespace {

constexpr uint64_t kPresentMs = 60'000;
constexpr double kSecondMs = 1'000, kDayMs = 86'400'000, kJulianEpoch = 2'440'587.5;
/// Time zones differ from UTC by a multiple of the first, and at most by the second.
constexpr double kZoneStepMs = 15 * 60'000, kZoneMaxMs = 14 * 3'600'000;

/// Unix milliseconds. The value stands for any time up to `precision_ms` later.
struct Instant {
  double ms, precision_ms;
  bool has_any_zone = false;
};

/// Reads `YYYY-MM-DD HH:MM:SS`, with any separator, fraction and zone.
std::optional<Instant> instant_in(std::string_view text) {
  constexpr std::string_view kShape = "0000-00-00 00:00:00";
  constexpr size_t kRestMax = 40;
  if (text.size() < kShape.size() || text.size() > kShape.size() + kRestMax) return std::nullopt;
  for (size_t i = 0; i < kShape.size(); ++i)
    if (kShape[i] == '0' ? text[i] < '0' || text[i] > '9'
                         : kShape[i] != ' ' && text[i] != kShape[i])
      return std::nullopt;
  const auto part = [text](size_t at, size_t size = 2) {
    return parse_integer<int>(text.substr(at, size)).value_or(0);
  };
  const std::chrono::sys_days day = std::chrono::year(part(0, 4)) / part(5) / part(8);
  Instant out{static_cast<double>(day.time_since_epoch().count()) * kDayMs +
                  ((part(11) * 60 + part(14)) * 60 + part(17)) * kSecondMs,
              kSecondMs};
  std::string_view rest = text.substr(kShape.size());
  // A round time is more likely a constant than the local time of some zone.
  out.has_any_zone = part(17) != 0 || rest.starts_with('.');
  if (!rest.starts_with('.')) return out;
  for (rest.remove_prefix(1); !rest.empty() && rest[0] >= '0' && rest[0] <= '9';
       rest.remove_prefix(1))
    out.ms += (rest[0] - '0') * (out.precision_ms /= 10);
  return out;
}

std::vector<Instant> instants_of(const Value& value) {
  if (value.is_text()) {
    const auto instant = instant_in(value.bytes);
    return instant ? std::vector{*instant} : std::vector<Instant>();
  }
  if (!value.is_number()) return {};
  const double number = value.is_integer() ? static_cast<double>(value.integer) : value.real;
  return {{number * kSecondMs, value.is_integer() ? kSecondMs : 0},
          {number, 1},
          {number / 1e3, 0},
          {number / 1e6, 0},
          {(number - kJulianEpoch) * kDayMs, 1}};
}

}  // namespace

bool PresentTime::is_since(const Value& value, uint64_t from_ms) const {
  const double until = static_cast<double>(clock_.wall_ms()) + kSecondMs;
  return std::ranges::any_of(instants_of(value), [&](Instant instant) {
    const double zone = std::floor((until - instant.ms) / kZoneStepMs) * kZoneStepMs;
    if (instant.has_any_zone && std::abs(zone) <= kZoneMaxMs) instant.ms += zone;
    return instant.ms + instant.precision_ms >= static_cast<double>(from_ms) && instant.ms <= until;
  });
}

// Only a time from just before the migration can be a copy, so the search is rare.
Result<bool> PresentTime::is_present(const Value& value) {
  const uint64_t from_ms = begun_ms_ - std::min(begun_ms_, kPresentMs);
  if (!is_since(value, from_ms)) return false;
  if (is_since(value, begun_ms_)) return true;
  if (!stored_) {
    stored_.emplace();
    PTWOP_TRY(const auto schema, view_.schema());
    const auto add = [&](const RowWrites& row) {
      each_member(row.object, [&](std::string_view, BytesView cell) {
        if (is_since(value_of(cell), from_ms)) stored_->emplace(cell);
      });
      return true;
    };
    for (const auto& [prefix, table] : schema->tables)
      PTWOP_CHECK(each_row_writes(view_.state(), prefix, {}, add));
  }
  return !stored_->contains(encode_cell(value));
}

}  // namespace ptwop::tables
