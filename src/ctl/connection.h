// The connection as the flags want it: which socket, how long to wait.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "ctl/client.h"
#include "ctl/options.h"

namespace ptwop::ctl {

inline constexpr uint64_t kTimeoutDefaultMs = 30'000;

class Connection {
 public:
  /// Connects, with --wait for as long as it takes the daemon to start. Errors: `invalid_params` is
  /// wrong usage; else the message says what was tried and what to do.
  static Result<Connection> open(const Options& options);

  /// `answer_ms`: how long the request itself may take; --timeout counts more. The error says what
  /// became of the request.
  Result<Answer> call(std::string_view method, const json::Value& params, uint64_t answer_ms = 0);
  Client& client() { return client_; }
  /// How long to wait for the answer of a request that may itself take `answer_ms`.
  uint64_t limit_ms(uint64_t answer_ms) const;

 private:
  Connection(Client client, std::optional<uint64_t> timeout_ms)
      : client_(std::move(client)), timeout_ms_(timeout_ms) {}
  Client client_;
  std::optional<uint64_t> timeout_ms_;
};

/// Prints why Connection::open failed, and returns the exit code.
int report_open_failure(const Error& error);

/// Prints why a request failed. Returns kFailed if the daemon responded, and otherwise
/// kUnreachable.
int report_failed_call(const Result<Answer>& answer);

/// The message of the daemon's error, or of the connection's.
std::string message_of(const Result<Answer>& answer);
/// The code in one of the daemon's error objects.
Code code_of(const json::Value& error);
/// The daemon answered with that error.
bool says(const Result<Answer>& answer, Code code);
/// Whether the same request may succeed later.
bool is_retryable(const Result<Answer>& answer);
/// Whether `error` says that the method lacks one of the request's parameters, as an earlier
/// release's may.
bool lacks_parameter(const json::Value& error);
/// Whether `error` says that the request has waited in vain for a channel's first sync.
bool awaits_first_sync(const json::Value& error);
/// Like next_step(), for the error of a request whose parameters ptwopctl knows. An unknown
/// parameter then gets the same advice as an unknown method.
std::string_view next_step_after(const json::Value& error);
/// For a `request` that nobody else gives.
std::string random_id();

}  // namespace ptwop::ctl
