// Calls without an access token: which of them an open channel allows, and how many at a time.
#pragma once
#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/mutex.h"
#include "rpc/request.h"

namespace ptwop::rpc {

/// The sender of one HTTP request without an access token. The request may hold several calls.
struct Visitor {
  std::string client;  ///< The client's network address, in an opaque form.
  /// The request names an open channel, so its response need not look as if nothing were open.
  bool reached = false;
  /// The response is an event stream that has begun. It has counted as one read.
  bool streams = false;
  size_t calls = 0;
  std::atomic<size_t> refused = 0;  ///< Calls that were refused for lack of a token.
  std::optional<Error> reason;      ///< The last error that was passed to refuse().

  /// Counts a call that is refused with `error` before it starts, and returns `error`.
  const Error& refuse(const Error& error) {
    ++refused;
    return reason.emplace(error);
  }
  bool all_refused() const { return calls > 0 && refused == calls; }
};

/// The error for everything that is not open. It does not tell whether a channel exists.
Error token_required();

/// Counts the visitors' calls in progress. Each kind has its own limits, so that waiting clients
/// cannot keep others from reading or writing. Thread-safe.
class VisitorLoad {
 public:
  enum class Kind : uint8_t { read, wait, write };
  /// Error: rate_limited. After a success, call leave() once.
  Result<void> enter(Kind kind, const std::string& client);
  void leave(Kind kind, const std::string& client) {
    const MutexLock lock(mutex_);
    Calls& calls = calls_[static_cast<size_t>(kind)];
    --calls.total;
    if (--calls.by_client[client] == 0) calls.by_client.erase(client);
  }

 private:
  struct Calls {
    size_t total = 0;
    std::unordered_map<std::string, size_t> by_client;
  };
  Mutex mutex_;
  std::array<Calls, 3> calls_ PTWOP_GUARDED_BY(mutex_);
};

/// One permitted call of a visitor. It counts as in progress while this object exists. Thread-safe.
class Visit {
 public:
  /// Returns the opening of the channel that `params` names, if it allows `method`. Error:
  /// not_permitted.
  static Result<OpeningRef> opening_for(const Backend& backend, Visitor& visitor,
                                        const Method& method, const json::Value* params);
  /// Checks the parameters, and all limits that do not need a verified signature. Errors:
  /// not_permitted, rate_limited, too_large, invalid_params.
  static Result<std::shared_ptr<Visit>> begin(Backend& backend, std::shared_ptr<VisitorLoad> load,
                                              std::shared_ptr<Visitor> visitor, OpeningRef opening,
                                              const Method& method, const Bound& bound);

  Visit(Backend& backend, std::shared_ptr<Visitor> visitor, OpeningRef opening)
      : backend_(backend), visitor_(std::move(visitor)), opening_(std::move(opening)) {}
  ~Visit() {
    if (load_) load_->leave(kind_, visitor_->client);
  }
  Visit(const Visit&) = delete;
  Visit& operator=(const Visit&) = delete;

  const std::string& client() const { return visitor_->client; }
  /// The channel has been closed, or opened with other settings.
  bool ended() const { return opening_->state != Opening::State::open; }
  /// Returns the error to respond with: `error` without this machine's details, or why the visit
  /// has ended. Call it once at most.
  Error public_error(Error error) const;
  /// Uses up the allowances for the call's record. Call it once the signature is verified and the
  /// record is about to be stored, so that forged and replayed records cost their author nothing.
  /// `has_value` tells whether the record's key shows a value.
  /// Errors: rate_limited; not_permitted if the visit has ended.
  Result<void> spend(bool has_value) const;

 private:
  Result<void> check_record(std::string_view text);

  Backend& backend_;
  const std::shared_ptr<Visitor> visitor_;
  const OpeningRef opening_;
  std::shared_ptr<VisitorLoad> load_;  ///< Null until the call is counted.
  VisitorLoad::Kind kind_ = VisitorLoad::Kind::read;
  Allowances::Cost cost_;
};

}  // namespace ptwop::rpc
