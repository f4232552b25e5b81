// `ptwopctl keep`: maintains an ephemeral document while a service is healthy.
#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "ctl/command.h"
#include "ctl/connection.h"
#include "ctl/entry_points.h"
#include "ctl/process/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ipld/dag_json.h"

namespace ptwop::ctl {
namespace {

constexpr Ms kEveryDefault{10'000};
/// Well below the time for which a restarted daemon waits for the owners of its documents.
constexpr Ms kReconnectDelay{250};
/// How often the document is read back, and a failed request is repeated.
constexpr Ms kVerifyEvery{1'000};
/// How often the daemon is asked about its Kubo.
constexpr Ms kKuboEvery{5'000};
/// When a daemon that does not respond is reported, unless --timeout is given.
constexpr uint64_t kSilenceMs = 5'000;

/// Ignores the order of fields and the spelling of numbers, which the daemon does not preserve.
bool same_value(const json::Value& one, const json::Value& other) {
  const auto first = ipld::cbor_from_json(one), second = ipld::cbor_from_json(other);
  return first && second && *first == *second;
}

/// Holds the document on one connection, and reads it back regularly. Neither a check nor a request
/// blocks the other. Only a failed check closes the connection, because that deletes the document.
class Keep {
 public:
  Keep(const Options& options, Call put)
      : options_(options),
        put_(std::move(put)),
        name_(fmt::format("\"{}\"", clean(member_text(put_.params, "id")))),
        every_(options.every_ms ? Ms(*options.every_ms) : kEveryDefault),
        ttl_(member_integer(put_.params, "ttl_ms")),
        healthy_(options.check.empty()),
        check_at_(healthy_ ? kNoDeadline : Ms(0)) {
    // If the first response is lost, the repeated write must not fail because of the first one.
    if (conditional() && !put_.params.find("request"))
      set(put_.params, "request", text_value(random_id()));
  }

  int run() {
    while (!exit_code_) {
      check();
      if (healthy_ && boot_time() >= request_at_) next_request();
      if (!exit_code_) wait();
    }
    return *exit_code_;
  }

 private:
  enum class Pending : uint8_t { nothing, put, get, info };

  bool conditional() const { return put_.params.find("if_version") != nullptr; }

  /// Starts the check when it is due, and acts on its result.
  void check() {
    if (boot_time() >= check_at_) {
      check_.emplace(options_.check, every_);
      check_at_ = kNoDeadline;
    }
    const auto failure = check_ ? check_->result() : std::nullopt;
    if (!failure) return;
    check_.reset();
    check_at_ = boot_time() + every_;
    healthy_ = failure->empty();
    if (healthy_) return;
    disconnect();
    report(fmt::format("{} {}: {} is unregistered until the check succeeds.", options_.check,
                       *failure, name_));
  }

  /// Prints a problem once. The next success is then announced too.
  void report(const std::string& problem) {
    if (problem != problem_) complain(problem);
    problem_ = problem;
    announced_ = false;
  }

  void disconnect() {
    connection_.reset();
    pending_ = Pending::nothing;
    holding_ = false;
    request_at_ = boot_time() + kReconnectDelay;
  }

  void lose_connection(const Error& error) {
    disconnect();
    report(error.message + "\nWaiting for the daemon.");
  }

  void next_request() {
    if (pending_ != Pending::nothing) {
      request_at_ = kNoDeadline;
      return report(fmt::format(
          "ptwopd does not respond, so other machines may unregister {}. Waiting for the daemon.",
          name_));
    }
    if (!connection_) {
      auto opened = Connection::open(options_);
      options_.wait_ms.reset();  // later attempts must not delay a check
      if (!opened && opened.error().code == Code::invalid_params) {
        exit_code_ = wrong_usage(opened.error().message);
        return;
      }
      if (!opened) return lose_connection(opened.error());
      connection_.emplace(std::move(*opened));
    }
    if (!written_) return send(Pending::put, put_.method, put_.params);
    json::Value params = object_value();
    if (holding_ && boot_time() >= info_at_) return send(Pending::info, "system.info", params);
    for (const char* name : {"channel", "id"}) set(params, name, member(put_.params, name));
    send(Pending::get, "doc.get", params);
  }

  void send(Pending request, std::string_view method, const json::Value& params) {
    pending_ = request;
    request_at_ = boot_time() + Ms(options_.timeout_ms.value_or(kSilenceMs));
    connection_->client().queue(request_line(0, method, to_json(params)));
  }

  /// Writes the document again. `version` is the version that it may replace.
  void put_again(int64_t version) {
    json::Value params = put_.params;
    // The original idempotency key would write nothing, and the original condition would fail.
    if (params.find("request")) set(params, "request", text_value(random_id()));
    if (conditional()) set(params, "if_version", integer_value(version));
    value_.clear();
    send(Pending::put, put_.method, params);
  }

  void on_response(const Result<Answer>& answer) {
    if (!answer) return lose_connection(answer.error());
    const Pending request = std::exchange(pending_, Pending::nothing);
    request_at_ = boot_time() + kVerifyEvery;
    if (request == Pending::info) return on_info(member(answer->body, "kubo"));
    if (answer->ok) return request == Pending::put ? on_written() : on_read(answer->body);
    if (request == Pending::get && says(answer, Code::not_found)) {
      if (std::exchange(holding_, false))
        report(fmt::format("{} was deleted: registering it again.", name_));
      return put_again(0);
    }
    if (written_ && says(answer, Code::other_version)) {
      // The document changed or expired after it was read. The next read decides what to do.
      request_at_ = boot_time() + kReconnectDelay;
      return;
    }
    const std::string message = message_of(answer);
    if (is_retryable(answer)) return report(message);
    complain(written_ ? fmt::format("{} is no longer registered. {}", name_, message) : message);
    exit_code_ = error_row(code_of(answer->body)).exit_code;
  }

  void on_written() {
    written_ = holding_ = true;
    // Read the new version at once, but do not spin on a document that expires immediately.
    request_at_ = boot_time() + (ttl_ > Ms(0) && ttl_ < kVerifyEvery ? kReconnectDelay : Ms(0));
    refresh_at_ = ttl_ > Ms(0) ? boot_time() + std::max(ttl_ / 2, kReconnectDelay) : kNoDeadline;
    announce();
  }

  void on_read(const json::Value& document) {
    if (!holding_) return reclaim(document);
    version_ = member_integer(document, "version");
    if (boot_time() >= refresh_at_) return put_again(version_);
    request_at_ = std::min(request_at_, refresh_at_);
    announce();
    // Not written again: two commands with the same id would overwrite each other for ever.
    std::string value = to_json(member(document, "value"));
    if (!value_.empty() && value != value_)
      warn(fmt::format("{} was changed by another client.", name_));
    value_ = std::move(value);
  }

  /// Writes a document that exists, but is not held on this connection. With `if_version`, it must
  /// be unchanged. A write that was never read back has no known version, so its value is compared.
  void reclaim(const json::Value& document) {
    const int64_t version = member_integer(document, "version");
    const bool unchanged =
        version == version_ ||
        (value_.empty() && same_value(member(document, "value"), member(put_.params, "value")));
    if (unchanged || !conditional()) return put_again(version);
    exit_code_ = complain(
        fmt::format("{} is no longer registered: another client has written it. Nothing was "
                    "written. To replace that document, run the command without if_version.",
                    name_),
        error_row(Code::other_version).exit_code);
  }

  /// Without Kubo, the document stays on this machine while the others delete it.
  void on_info(const json::Value& kubo) {
    request_at_ = boot_time();
    info_at_ = boot_time() + kKuboEvery;
    // A daemon reports no trouble if it runs without Kubo, or has only just started.
    const bool offline =
        member_text(kubo, "state") == "offline" && !member_text(kubo, "trouble").empty();
    if (!offline && member_text(kubo, "state") != "connected") return;
    if (std::exchange(kubo_offline_, offline) == offline) return;
    if (!offline) return note("ptwopd is connected to Kubo again.");
    warn(fmt::format(
        "ptwopd cannot reach Kubo, so other machines may unregister {}. Run ptwopctl doctor.",
        name_));
  }

  void announce() {
    problem_.clear();
    if (!std::exchange(announced_, true))
      note(fmt::format("{} is registered while this command runs.", name_));
  }

  /// Sleeps until a check or a request is due or makes progress, and handles a response.
  void wait() {
    std::vector<pollfd> events{{-1, POLLIN, 0}};
    if (connection_) events[0].fd = connection_->client().fd();
    if (connection_ && connection_->client().has_unsent()) events[0].events |= POLLOUT;
    if (check_) std::ranges::copy(check_->events(), std::back_inserter(events));
    const Ms left = std::min(check_at_, healthy_ ? request_at_ : kNoDeadline) - boot_time();
    ::poll(events.data(), events.size(),
           static_cast<int>(std::clamp(left, Ms(0), kVerifyEvery).count()));
    if (!connection_ || !events[0].revents) return;
    Client& client = connection_->client();
    auto progress = client.send_some();
    if (progress) progress = client.read_some();
    if (const auto line = client.next_line()) return on_response(read_answer(*line));
    if (!progress) lose_connection(progress.error());
  }

  Options options_;
  Call put_;
  const std::string name_;
  const Ms every_, ttl_;
  std::optional<int> exit_code_;

  std::optional<ShellCommand> check_;
  bool healthy_;  ///< The last --check succeeded, or there is none.
  Ms check_at_;

  std::optional<Connection> connection_;
  Pending pending_ = Pending::nothing;
  /// When the next request is due, or when the pending one is reported as unanswered.
  Ms request_at_{0};
  Ms refresh_at_ = kNoDeadline;  ///< When a document with a TTL is written again.
  Ms info_at_{0};                ///< When the daemon is next asked about its Kubo.
  bool kubo_offline_ = false;
  bool written_ = false;  ///< The document was written at least once.
  bool holding_ = false;  ///< It was written on the current connection.
  int64_t version_ = 0;   ///< The version when it was last read back.
  std::string value_;     ///< The value when it was last read back; empty after a write.

  std::string problem_;     ///< The last problem that was printed, until the next success.
  bool announced_ = false;  ///< The last message says that the document is registered.
};

}  // namespace

int run_keep(const Options& options, Output&) {
  if (options.words.size() < 4)
    return wrong_usage("Usage: ptwopctl keep CHANNEL ID @FILE [--check CMD] [--every SEC]");
  Options as_put = options;
  as_put.given.clear();  // They were checked for `keep`.
  as_put.words[0].text = "put";
  as_put.words.insert(as_put.words.begin(), Word{"doc"});
  as_put.words.push_back({"held=true"});
  SystemInput input;
  auto put = read_call(as_put, input);
  if (!put) return wrong_usage(put.error().message);
  return Keep(options, std::move(*put)).run();
}

}  // namespace ptwop::ctl
