#include "ctl/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <random>
#include <thread>

#include "ctl/output.h"
#include "ctl/socket_path.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::chrono::milliseconds kRetryEvery{50};
constexpr uint64_t kReadyAnswerMs = 5'000;

/// Several lines: the paths that were tried, why each failed, and the remedy.
std::string cannot_connect(const std::vector<Tried>& tried) {
  std::string out = "Cannot reach ptwopd: nothing was sent. Tried:";
  bool refused = false;
  for (const Tried& attempt : tried) {
    out += fmt::format("\n  {}: {}", attempt.path, std::strerror(attempt.error));
    refused |= attempt.error == EACCES || attempt.error == EPERM;
  }
  if (refused)
    out +=
        "\nThis user may not use that socket. For the system service: sudo adduser \"$USER\" "
        "ptwop, then log in again.";
  out +=
      "\nStart it with scripts/run (and any --with-kubo), ptwop-start, systemctl start ptwopd or "
      "systemctl --user start ptwopd. If it is still starting, use --wait. If its socket is "
      "elsewhere, use --socket PATH or PTWOP_SOCKET.";
  return out;
}

}  // namespace

int report_open_failure(const Error& error) {
  return complain(error.message, error.code == Code::invalid_params ? kUsage : kUnreachable);
}

int report_failed_call(const Result<Answer>& answer) {
  return complain(message_of(answer), answer ? kFailed : kUnreachable);
}

std::string message_of(const Result<Answer>& answer) {
  return answer ? std::string(member_text(answer->body, "message")) : answer.error().message;
}

Code code_of(const json::Value& error) {
  return static_cast<Code>(member_integer(error, "code", static_cast<int>(Code::internal)));
}

bool says(const Result<Answer>& answer, Code code) {
  return answer && !answer->ok && member_integer(answer->body, "code") == static_cast<int>(code);
}

bool is_retryable(const Result<Answer>& answer) {
  return !answer || (!answer->ok && member_true(member(answer->body, "data"), "retryable"));
}

bool lacks_parameter(const json::Value& error) {
  return code_of(error) == Code::invalid_params &&
         member_text(error, "message").find(" has no parameter \"") != std::string_view::npos;
}

bool awaits_first_sync(const json::Value& error) {
  return code_of(error) == Code::not_reached && member_true(member(error, "data"), "first_sync");
}

std::string_view next_step_after(const json::Value& error) {
  const Code code = code_of(error);
  if (awaits_first_sync(error)) return "For this command, stale=true is the flag --stale.";
  return next_step(lacks_parameter(error) ? Code::method_not_found : code);
}

std::string random_id() {
  std::random_device random;
  return fmt::format("{:x}-{:x}-{:x}-{:x}", random(), random(), random(), random());
}

Result<Connection> Connection::open(const Options& options) {
  PTWOP_TRY(const std::vector<std::string> paths,
            socket_candidates(options.socket, system_environment));
  const Time deadline = in_ms(options.wait_ms.value_or(0));
  std::vector<Tried> tried;
  for (;;) {
    auto client = Client::connect(paths, tried);
    const bool last_try = std::chrono::steady_clock::now() >= deadline;
    // Past the deadline a daemon that is still starting says so itself, in answer to the request.
    while (client && options.wait_ms && !last_try) {
      const auto answer = client->call(
          "system.ready", "{}", std::min(std::max(deadline, in_ms(100)), in_ms(kReadyAnswerMs)));
      if (!answer) {
        client.reset();
      } else if ((answer->ok && member_true(answer->body, "ready")) ||
                 std::chrono::steady_clock::now() >= deadline) {
        break;
      } else {
        std::this_thread::sleep_for(kRetryEvery);
      }
    }
    if (client) return Connection(std::move(*client), options.timeout_ms);
    if (last_try) return fail(Code::starting, cannot_connect(tried));
    std::this_thread::sleep_for(kRetryEvery);
  }
}

uint64_t Connection::limit_ms(uint64_t answer_ms) const {
  constexpr uint64_t kGraceMs = 5'000;
  return timeout_ms_.value_or(std::max(kTimeoutDefaultMs, answer_ms + kGraceMs));
}

Result<Answer> Connection::call(std::string_view method, const json::Value& params,
                                uint64_t answer_ms) {
  const uint64_t limit = limit_ms(answer_ms);
  auto answer = client_.call(method, to_json(params), in_ms(limit));
  if (answer) return answer;
  const bool late = answer.error().code == Code::timed_out;
  std::string message =
      late ? fmt::format("No response within {} s.", static_cast<double>(limit) / 1000)
           : answer.error().message;
  message += " The request may or may not have taken effect";
  message += late ? ". Check before you repeat a write. --timeout sets a longer wait."
                  : ". Check that ptwopd is running, and check the data before you repeat a write.";
  return fail(answer.error().code, message);
}

}  // namespace ptwop::ctl
