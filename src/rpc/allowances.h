// The rate and byte limits on calls without an access token, and what has been used of them.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/result.h"

namespace ptwop::rpc {

/// Rates are calls per minute, and a minute's worth may come at once. The other limits are bytes,
/// per record or per UTC day. The defaults are in the schema of gateway.open.
struct VisitorLimits {
  uint64_t record_bytes = 0, author_rate = 0, client_rate = 0;
  uint64_t author_bytes = 0, client_bytes = 0, total_bytes = 0;
  uint64_t read_rate = 30'000;  ///< This default is for stored openings that lack the field.
};

/// The limits by name.
inline constexpr std::array<std::pair<std::string_view, uint64_t VisitorLimits::*>, 7>
    kVisitorLimits = {{{"record_bytes", &VisitorLimits::record_bytes},
                       {"author_rate", &VisitorLimits::author_rate},
                       {"client_rate", &VisitorLimits::client_rate},
                       {"author_bytes", &VisitorLimits::author_bytes},
                       {"client_bytes", &VisitorLimits::client_bytes},
                       {"total_bytes", &VisitorLimits::total_bytes},
                       {"read_rate", &VisitorLimits::read_rate}}};

/// Returns a rate_limited error that tells the client to retry after `retry_ms`. `limit` names the
/// setting that was exceeded, if any.
Error rate_limited(std::string_view why, uint64_t retry_ms, std::string_view limit = {});

/// The usage of one open channel. Thread-safe.
class Allowances {
 public:
  /// Bytes stored on one UTC day, counted from 1970.
  struct Daily {
    uint64_t day = 0, bytes = 0;
    uint64_t on(uint64_t today) const { return day == today ? bytes : 0; }
  };
  /// One record, and the client address that it came from.
  struct Cost {
    std::string client, author;
    uint64_t bytes = 0;
    /// It deletes a value, so it may exceed the daily limits. Each stored value allows that once.
    bool deletes = false;
  };
  struct Usage {
    uint64_t bytes = 0;      ///< Stored today.
    bool exhausted = false;  ///< The daily total is used up.
  };
  /// So many authors are remembered at least, and twice as many at most; likewise clients. The
  /// least recently active ones are forgotten, and start again as new ones would.
  static constexpr size_t kRemembered = 32'768;

  /// `saved` is the last value of to_save() before a restart.
  Allowances(const Clock& clock, Daily saved) : clock_(clock), total_(saved), to_save_(saved) {}

  /// Counts one read against the client's rate. Error: rate_limited.
  Result<void> read(const VisitorLimits& limits, const std::string& client);
  /// Counts one attempt against the client's rate, whatever becomes of it. Error: rate_limited.
  Result<void> attempt(const VisitorLimits& limits, const std::string& client);
  /// Checks that the record would fit, and uses up nothing. So its author need not be verified yet.
  /// Errors: too_large, rate_limited.
  Result<void> check(const VisitorLimits& limits, const Cost& cost) {
    const MutexLock lock(mutex_);
    return fits(limits, cost);
  }
  /// Like check(), but uses up the allowances. Call it only for a verified record that is about to
  /// be stored. Returns true if to_save() has changed.
  Result<bool> spend(const VisitorLimits& limits, const Cost& cost);

  Usage usage(const VisitorLimits& limits) const;
  /// The daily total, rounded up so that it rarely changes and a restart never lowers it.
  Daily to_save() const {
    const MutexLock lock(mutex_);
    return to_save_;
  }

 private:
  struct Account {
    double full_at_ms = 0;  ///< Monotonic time at which its rate allowance is whole again.
    Daily stored;
  };
  class Accounts {
   public:
    Account peek(const std::string& name) const {
      for (const auto* accounts : {&recent_, &older_})
        if (const auto found = accounts->find(name); found != accounts->end()) return found->second;
      return {};
    }
    Account& use(const std::string& name) {
      if (const auto found = recent_.find(name); found != recent_.end()) return found->second;
      const Account account = peek(name);
      if (recent_.size() == kRemembered) older_ = std::exchange(recent_, {});
      return recent_[name] = account;
    }

   private:
    std::unordered_map<std::string, Account> recent_, older_;
  };
  Result<void> fits(const VisitorLimits& limits, const Cost& cost) PTWOP_REQUIRES(mutex_);

  const Clock& clock_;
  mutable Mutex mutex_;
  Accounts authors_ PTWOP_GUARDED_BY(mutex_);
  Accounts clients_ PTWOP_GUARDED_BY(mutex_);
  Accounts readers_ PTWOP_GUARDED_BY(mutex_);
  Daily total_ PTWOP_GUARDED_BY(mutex_);
  Daily to_save_ PTWOP_GUARDED_BY(mutex_);
  /// The size of the last record that exceeded the total.
  uint64_t refused_bytes_ PTWOP_GUARDED_BY(mutex_) = 1;
};

}  // namespace ptwop::rpc
