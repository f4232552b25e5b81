#include "ctl/keep.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <chrono>

#include "ctl/command.h"
#include "ctl/connection.h"
#include "ctl/output.h"
#include "ctl/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::chrono::milliseconds kNoDelay{0}, kRetryDelay{1'000}, kEveryDefault{10'000};

class Keep {
 public:
  Keep(const Options& options, Call put)
      : options_(options),
        put_(std::move(put)),
        name_(fmt::format("\"{}\"", clean(member_text(put_.params, "id")))),
        every_(options.every_ms ? std::chrono::milliseconds(*options.every_ms) : kEveryDefault) {}

  int run() {
    for (;;) {
      if (!options_.check.empty() && Clock::now() >= check_at_) check();
      if (!healthy_) connection_.reset();
      if (healthy_ && !connection_)
        if (const int done = put(); done != kDone) return done;
      wait();
    }
  }

 private:
  using Clock = std::chrono::steady_clock;

  void check() {
    const std::string failure = shell_fails(options_.check, every_);
    if (failure != last_failure_ && !failure.empty())
      complain(fmt::format("{} {}: {} is unregistered until the check succeeds.", options_.check,
                           failure, name_));
    last_failure_ = failure;
    healthy_ = failure.empty();
    check_at_ = Clock::now() + every_;
  }

  /// Connects and writes the document. Returns the exit code after a permanent error, and kDone
  /// otherwise. After a retryable error `connection_` stays empty, so the caller tries again.
  int put() {
    auto connection = Connection::open(options_);
    if (!connection && connection.error().code == Code::invalid_params) {
      complain(connection.error().message);
      return kUsage;
    }
    const auto answer = connection ? connection->call(put_.method, put_.params)
                                   : Result<Answer>(connection.error());
    if (!answer || (!answer->ok && member_true(member(answer->body, "data"), "retryable"))) {
      if (!std::exchange(outage_reported_, true))
        complain(answer ? std::string(member_text(answer->body, "message"))
                        : answer.error().message + "\nWaiting for the daemon.");
      return kDone;
    }
    if (!answer->ok) {
      complain(std::string(member_text(answer->body, "message")));
      return error_row(static_cast<Code>(member_integer(answer->body, "code"))).exit_code;
    }
    outage_reported_ = false;
    note(fmt::format("{} is registered while this command runs.", name_));
    connection_.emplace(std::move(*connection));
    return kDone;
  }

  /// Sleeps until the next check or reconnection attempt is due, or the connection closes. The
  /// daemon sends nothing unsolicited, so a readable socket means that it closed.
  void wait() {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(check_at_ - Clock::now());
    auto limit = options_.check.empty() ? std::chrono::milliseconds(-1) : std::max(left, kNoDelay);
    if (healthy_ && !connection_) limit = kRetryDelay;
    pollfd daemon{connection_ ? connection_->client().fd() : -1, POLLIN, 0};
    if (::poll(&daemon, 1, static_cast<int>(limit.count())) > 0) connection_.reset();
  }

  const Options options_;
  const Call put_;
  const std::string name_;
  const std::chrono::milliseconds every_;
  std::optional<Connection> connection_;
  Clock::time_point check_at_;
  bool healthy_ = true;           ///< The last --check succeeded.
  std::string last_failure_;      ///< Why the last check failed, so that it is reported only once.
  bool outage_reported_ = false;  ///< The user has been told that the daemon is unavailable.
};

}  // namespace

int run_keep(const Options& options) {
  if (options.words.size() < 4) {
    complain("Usage: ptwopctl keep CHANNEL ID @FILE [--check CMD] [--every SEC]");
    return kUsage;
  }
  Options as_put = options;
  as_put.check.clear();
  as_put.every_ms.reset();
  as_put.words[0].text = "put";
  as_put.words.insert(as_put.words.begin(), Word{"doc"});
  as_put.words.push_back({"held=true"});
  SystemInput input;
  auto put = read_call(as_put, input);
  if (!put) {
    complain(put.error().message);
    return kUsage;
  }
  for (const StrayWord& word : put->stray_words) warn(stray_word_warning(word));
  return Keep(options, std::move(*put)).run();
}

}  // namespace ptwop::ctl
