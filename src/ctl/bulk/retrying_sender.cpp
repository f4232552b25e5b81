#include "ctl/bulk/retrying_sender.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstring>
#include <utility>

#include "ctl/output.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr uint64_t kResendDelayMs = 500;

}  // namespace

Result<Answer> RetryingSender::send(std::string_view ops) {
  const std::string method = fmt::format("{}.batch", kind_name(channel_.kind));
  std::string params;
  json::Writer writer(params);
  writer.object().key("channel").string(channel_.name).key("ops").raw(ops);
  writer.key("request").string(random_id()).end_object();
  const auto call = [&] {
    return channel_.connection.client().call(method, params, channel_.deadline());
  };
  const auto retry = [&]() -> Result<Answer> {
    PTWOP_CHECK(reconnect());
    return call();
  };

  auto answer = call();
  // A restart since the last batch has closed the connection, but is not an outage.
  if (!answer && answer.error().code != Code::timed_out) answer = retry();
  std::string reported;
  for (; is_retryable(answer); answer = retry()) {
    const std::string problem = fmt::format(
        "{}\n{}",
        answer ? member_text(answer->body, "message") : std::string_view(answer.error().message),
        stopping() ? "Retrying until the timeout. A second signal discards the waiting lines."
                   : "Reading is paused until a retry succeeds.");
    if (std::exchange(reported, problem) != problem) warn(problem);
    wait(-1, in_ms(kResendDelayMs));
    if (stopping() && in_ms(0) >= *give_up_at_) return answer;
  }
  if (answer->ok && !reported.empty()) complain("Writing has resumed.");
  return answer;
}

bool RetryingSender::wait(int fd, Time deadline) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - in_ms(0));
  std::array ready = {pollfd{fd, POLLIN, 0}, pollfd{signals_.fd(), POLLIN, 0}};
  ::poll(ready.data(), ready.size(),
         static_cast<int>(std::clamp<int64_t>(left.count(), 0, INT_MAX)));
  const bool repeated = stopping();
  while (const auto signal = signals_.next())
    if (signal->ssi_signo != SIGHUP || !QueuedSignals::ignored(SIGHUP))
      give_up_at_ = repeated ? in_ms(0) : channel_.deadline();
  return ready[0].revents != 0;
}

/// Tries no other default socket, because another daemon would not know the idempotency key.
Result<void> RetryingSender::reconnect() {
  Client& client = channel_.connection.client();
  std::vector<Tried> tried;
  auto fresh = Client::connect({client.path()}, tried);
  if (!fresh)
    return fail(Code::starting, fmt::format("Cannot reach ptwopd at {}: {}.", client.path(),
                                            std::strerror(tried[0].error)));
  client = std::move(*fresh);
  return {};
}

}  // namespace ptwop::ctl
