#include "ctl/prefix_deletion.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/limits.h"
#include "ctl/values.h"

namespace ptwop::ctl {

std::optional<PrefixDeletion> PrefixDeletion::of(const Call& call) {
  if (call.direct || call.method != "kv.del_prefix") return std::nullopt;
  return PrefixDeletion(call.params);
}

json::Value PrefixDeletion::params() const {
  json::Value params = params_;
  if (const json::Value* limit = params_.find("limit"))
    set(params, "limit",
        integer_value(std::min<int64_t>(limit->integer - deleted_, limits::kPageMax)));
  return params;
}

bool PrefixDeletion::finishes_with(Result<Answer>& answer) {
  if (!answer || !answer->ok) {
    if (deleted_ == 0) return true;
    std::string message = fmt::format(
        "{} Before that, {} of the keys were deleted. Repeat the command to delete the rest.",
        message_of(answer), deleted_);
    if (answer)
      set(answer->body, "message", text_value(std::move(message)));
    else
      answer = fail(answer.error().code, std::move(message));
    return true;
  }
  json::Value& result = answer->body;
  deleted_ += member_integer(result, "deleted");
  if (const json::Value* at = result.find("at")) at_ = *at;
  if (member_true(result, "more") && deleted_ < member_integer(params_, "limit", kUnlimited))
    return false;
  set(result, "deleted", integer_value(deleted_));
  if (at_) set(result, "at", *at_);
  return true;
}

Result<Answer> PrefixDeletion::run(Connection& connection) {
  for (;;) {
    auto answer = connection.call("kv.del_prefix", params());
    if (finishes_with(answer)) return answer;
  }
}

}  // namespace ptwop::ctl
