#include "rpc/allowances.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace ptwop::rpc {
namespace {

constexpr uint64_t kUtcDayMs = 24ull * 3600 * 1000;
constexpr double kRateWindowMs = 60'000;
constexpr uint64_t kSavedAheadBytesMax = 1 << 20;

/// Returns an account's `full_at_ms` after one more record (the generic cell rate algorithm).
double after_one_more(double full_at_ms, uint64_t rate, uint64_t mono_ms) {
  return std::max(full_at_ms, static_cast<double>(mono_ms)) +
         kRateWindowMs / static_cast<double>(rate);
}

Result<void> check_rate(double full_at_ms, uint64_t rate, uint64_t mono_ms, std::string_view name,
                        std::string_view what) {
  const double early_ms = std::floor(after_one_more(full_at_ms, rate, mono_ms) - kRateWindowMs -
                                     static_cast<double>(mono_ms));
  if (early_ms < 1) return {};
  return rate_limited(fmt::format("This gateway accepts {} {}.", rate, what),
                      static_cast<uint64_t>(early_ms), name);
}

/// Charges one more request to the account, if the rate allows it.
Result<void> charge_rate(double& full_at_ms, uint64_t rate, uint64_t mono_ms, std::string_view name,
                         std::string_view what) {
  PTWOP_CHECK(check_rate(full_at_ms, rate, mono_ms, name, what));
  full_at_ms = after_one_more(full_at_ms, rate, mono_ms);
  return {};
}

}  // namespace

Error rate_limited(std::string_view why, uint64_t retry_ms, std::string_view limit) {
  Error error = fail(Code::rate_limited, "{} Try again in {} s.", why, (retry_ms + 999) / 1000);
  error.data = fmt::format(R"("retry_ms":{})", retry_ms);
  if (!limit.empty()) error.data += fmt::format(R"(,"limit":"{}")", limit);
  return error;
}

Result<void> Allowances::read(const VisitorLimits& limits, const std::string& client) {
  const MutexLock lock(mutex_);
  return charge_rate(readers_.use(client).full_at_ms, limits.read_rate, clock_.mono_ms(),
                     "read_rate", "reads per minute from one client address");
}

Result<void> Allowances::attempt(const VisitorLimits& limits, const std::string& client) {
  const MutexLock lock(mutex_);
  return charge_rate(clients_.use(client).full_at_ms, limits.client_rate, clock_.mono_ms(),
                     "client_rate",
                     "records per minute from one client address. Nothing was written");
}

Result<void> Allowances::fits(const VisitorLimits& limits, const Cost& cost) {
  for (const auto& [name, limit] : kVisitorLimits) {
    const bool applies = cost.deletes ? name == "record_bytes" : name.ends_with("_bytes");
    if (applies && cost.bytes > limits.*limit)
      return Error{Code::too_large,
                   fmt::format("The record has {} bytes, and this gateway accepts at most {}. "
                               "Nothing was written.",
                               cost.bytes, limits.*limit),
                   fmt::format(R"("limit":"{}")", name)};
  }
  const uint64_t wall_ms = clock_.wall_ms();
  const auto check_daily = [&](Daily used, uint64_t limit, std::string_view name,
                               std::string_view whose) -> Result<void> {
    if (cost.deletes || used.on(wall_ms / kUtcDayMs) + cost.bytes <= limit) return {};
    return rate_limited(fmt::format("This gateway accepts {} bytes per day {}, and they are used "
                                    "up. Nothing was written.",
                                    limit, whose),
                        kUtcDayMs - wall_ms % kUtcDayMs, name);
  };
  if (auto total = check_daily(total_, limits.total_bytes, "total_bytes", "for this channel");
      !total) {
    refused_bytes_ = cost.bytes;
    return total;
  }
  const Account author = authors_.peek(cost.author);
  PTWOP_CHECK(check_daily(author.stored, limits.author_bytes, "author_bytes", "from one author"));
  PTWOP_CHECK(check_daily(clients_.peek(cost.client).stored, limits.client_bytes, "client_bytes",
                          "from one client address"));
  return check_rate(author.full_at_ms, limits.author_rate, clock_.mono_ms(), "author_rate",
                    "records per minute from one author. Nothing was written");
}

Result<bool> Allowances::spend(const VisitorLimits& limits, const Cost& cost) {
  const MutexLock lock(mutex_);
  PTWOP_CHECK(fits(limits, cost));
  const uint64_t today = clock_.wall_ms() / kUtcDayMs;
  Account& author = authors_.use(cost.author);
  author.full_at_ms = after_one_more(author.full_at_ms, limits.author_rate, clock_.mono_ms());
  for (Daily* used : {&total_, &author.stored, &clients_.use(cost.client).stored})
    *used = {today, used->on(today) + cost.bytes};
  if (total_.bytes <= to_save_.on(today)) return false;
  to_save_ = {today, total_.bytes + std::min(limits.total_bytes / 100, kSavedAheadBytesMax)};
  return true;
}

Allowances::Usage Allowances::usage(const VisitorLimits& limits) const {
  const MutexLock lock(mutex_);
  const uint64_t bytes = total_.on(clock_.wall_ms() / kUtcDayMs);
  return {bytes, bytes > 0 && bytes + refused_bytes_ > limits.total_bytes};
}

}  // namespace ptwop::rpc
