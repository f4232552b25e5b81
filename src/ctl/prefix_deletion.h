// `kv del_prefix`, which takes one request for each 1,000 keys.
#pragma once
#include <cstdint>
#include <optional>

#include "ctl/command.h"
#include "ctl/connection.h"

namespace ptwop::ctl {

/// Adds up the responses to repeated kv.del_prefix requests. It does no I/O.
class PrefixDeletion {
 public:
  /// Returns nothing unless `call` is the command `kv del_prefix`.
  static std::optional<PrefixDeletion> of(const Call& call);

  /// The parameters of the next request.
  json::Value params() const;
  /// Takes the response to that request. Returns false if another request is needed. Otherwise
  /// `answer` then covers all requests: a result has the total, and an error's message says how
  /// many keys were deleted before it.
  bool finishes_with(Result<Answer>& answer);

  /// Sends the requests, and returns the final response.
  Result<Answer> run(Connection& connection);

 private:
  explicit PrefixDeletion(json::Value params) : params_(std::move(params)) {}

  json::Value params_;
  int64_t deleted_ = 0;
  std::optional<json::Value> at_;  ///< Of the last request that deleted keys.
};

}  // namespace ptwop::ctl
