#include "ctl/sync.h"

#include <fmt/format.h>

#include "ctl/output.h"
#include "ctl/values.h"

namespace ptwop::ctl {

int wait_for_peer(const Options& options, Connection& connection, const json::Value& channel,
                  std::string_view token) {
  constexpr uint64_t kSyncDefaultMs = 10'000, kSyncGraceMs = 5'000;
  const uint64_t limit_ms = options.timeout_ms.value_or(kSyncDefaultMs);
  json::Value params = object_value();
  set(params, "channel", channel);
  set(params, "at", text_value(std::string(token)));
  set(params, "timeout_ms", integer_value(static_cast<int64_t>(limit_ms)));
  set(params, "peer", text_value(*options.sync));
  const auto answer =
      connection.client().call("channel.wait", to_json(params), in_ms(limit_ms + kSyncGraceMs));
  if (answer && answer->ok) return kDone;
  const std::string_view whom =
      *options.sync == "any" ? "any other replica" : std::string_view(*options.sync);
  complain(fmt::format(
      "The write is committed locally, but {} did not confirm it within {} s: {}", whom,
      static_cast<double>(limit_ms) / 1000,
      answer ? member_text(answer->body, "message") : std::string_view(answer.error().message)));
  note(
      "It will replicate automatically once the replicas are connected. Run ptwopctl doctor to "
      "check the connection.");
  return answer ? kFailed : kUnreachable;
}

}  // namespace ptwop::ctl
