// Remembers the idempotency keys of requests that may still commit. Not thread-safe.
#pragma once
#include <map>

#include "base/mutant.h"
#include "sql/common/attempts.h"

namespace ptwop::sqldb {

class UnknownOutcomes {
 public:
  void add(const std::string& request, uint64_t now_ms) {
    if (!request.empty()) until_ms_[key_family(request)] = now_ms + kRememberedMs;
  }
  void erase(const std::string& request) {
    if (!until_ms_.empty()) until_ms_.erase(key_family(request));
  }
  /// Forgets the old requests, and returns true if none remains.
  bool expire(uint64_t now_ms) {
    std::erase_if(until_ms_, [now_ms](const auto& item) { return now_ms >= item.second; });
    return until_ms_.empty();
  }

  /// Returns `error`, or outcome_unknown if an earlier attempt at the same request may still
  /// commit: the failure of this attempt does not prove that nothing was written.
  Error error_for(const SqlTask& task, const Error& error) const {
    const bool may_commit =
        task.kind == SqlTask::Kind::recall || until_ms_.contains(key_family(task.request));
    if (!may_commit || PTWOP_MUTANT(unsure_is_no)) return error;
    return fail(Code::outcome_unknown,
                "The outcome is unknown: the transaction may still commit. Retry with the same "
                "\"request\" or \"tx\" to find out. Without one, check the data before you retry.");
  }

 private:
  static constexpr uint64_t kRememberedMs = 600'000;
  std::map<std::string, uint64_t> until_ms_;
};

}  // namespace ptwop::sqldb
