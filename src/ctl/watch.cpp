// `ptwopctl watch`: prints a channel's changes, and resumes after ptwopctl or the daemon restarts.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/files.h"
#include "ctl/connection.h"
#include "ctl/entry_points.h"
#include "ctl/process/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using std::chrono::seconds;

constexpr int64_t kWaitMs = 60'000;
constexpr seconds kRetryDelayMax{60};
constexpr size_t kStateBytesMax = 8192;

class Watch {
 public:
  Watch(const Options& options, json::Value params, Output& out)
      : options_(options), params_(std::move(params)), out_(out) {}

  int run() {
    if (!options_.state.empty())
      if (const auto read = read_state(); !read) return wrong_usage(read.error().message);
    for (;;) {
      auto connection = Connection::open(options_);
      if (!connection && connection.error().code == Code::invalid_params)
        return wrong_usage(connection.error().message);
      const int done = connection ? follow(*connection) : kUnreachable;
      if (done != kUnreachable) return done;
      if (!std::exchange(outage_reported_, true))
        complain(connection ? "The daemon is unavailable: waiting to reconnect."
                            : connection.error().message + "\nWaiting for the daemon.");
      std::this_thread::sleep_for(seconds(1));
    }
  }

 private:
  Result<void> read_state() {
    auto file = files::Input::open(options_.state);
    if (!file && file.error().code == Code::not_found) return {};  // write_state() creates it
    if (!file) return file.error();
    std::string at(kStateBytesMax, '\0');
    PTWOP_TRY(const size_t size, file->read(at.data(), at.size()));
    at.resize(size);
    at.erase(std::min(at.find_last_not_of(" \t\r\n") + 1, at.size()));
    if (!at.empty()) set(params_, "since", text_value(std::move(at)));
    return {};
  }

  Result<void> write_state(std::string_view at) const {
    PTWOP_TRY(auto file, files::NewFile::make(options_.state));
    PTWOP_CHECK(file.write(at));
    PTWOP_CHECK(file.write("\n"));
    return file.finish();
  }

  /// Prints changes until an error occurs. Returns kUnreachable if the caller should reconnect, and
  /// the exit code otherwise.
  int follow(Connection& connection) {
    // The daemon must answer within --timeout, or a quiet channel looks like a lost connection.
    const int64_t wait_ms =
        std::min(kWaitMs, static_cast<int64_t>(connection.limit_ms(kWaitMs) / 2));
    for (;;) {
      // "now" becomes a position at once. Otherwise a restart or a reconnection would skip changes.
      const bool is_at_now = member_text(params_, "since") == "now";
      set(params_, "wait_ms", integer_value(changed_ || is_at_now ? 0 : wait_ms));
      const auto answer = connection.call("channel.changes", params_, kWaitMs);
      if (answer && !answer->ok && awaits_first_sync(answer->body)) {
        if (!std::exchange(first_sync_reported_, true))
          note("Waiting for the channel's first sync. --stale prints what has arrived so far.");
        std::this_thread::sleep_for(std::chrono::milliseconds(100));  // it may not have waited
        continue;
      }
      // A daemon of 0.7.0 refuses the parameter, and does not wait without it.
      if (answer && !answer->ok && lacks_parameter(answer->body) &&
          std::erase_if(params_.members, [](const auto& one) { return one.name == "stale"; }) > 0)
        continue;
      if (is_retryable(answer)) return kUnreachable;
      if (!answer->ok)
        return complain(message_of(answer), error_row(code_of(answer->body)).exit_code);
      outage_reported_ = false;
      if (member_true(answer->body, "behind"))
        complain(
            "This replica lacks writes that were already printed. If they do not arrive within "
            "five minutes, the feed is reset to its content.");
      if (member_true(answer->body, "anew") && params_.find("since")) {
        out_.line(R"({"anew":true})");
        changed_ = true;
      }
      const auto& changes = member(answer->body, "changes").items;
      for (const json::Value& change : changes) out_.line(clean_json(to_json(change)));
      if (!out_.flush()) return kFailed;
      changed_ |= !changes.empty();
      set(params_, "since", member(answer->body, "at"));
      if (member_true(answer->body, "more")) continue;
      if (changed_ && !options_.exec.empty()) run_command();
      changed_ = false;
      if (!options_.state.empty())
        if (const auto saved = write_state(member_text(answer->body, "at")); !saved)
          return wrong_usage(saved.error().message);
    }
  }

  /// Runs the --exec command, retrying with backoff until it succeeds, so that no change is missed.
  void run_command() {
    for (seconds delay{1};; delay = std::min(2 * delay, kRetryDelayMax)) {
      const std::string failure = shell_fails(options_.exec);
      if (failure.empty()) return;
      complain(fmt::format("{} {}: retrying in {} s.", options_.exec, failure, delay.count()));
      std::this_thread::sleep_for(delay);
    }
  }

  const Options options_;
  json::Value params_;
  Output& out_;
  bool outage_reported_ = false;  ///< The user has been told that the daemon is unavailable.
  bool first_sync_reported_ = false;
  /// There are changes for which --exec has not run yet. Survives a reconnection.
  bool changed_ = false;
};

}  // namespace

int run_watch(const Options& options, Output& out) {
  const auto usage = [](std::string_view what) {
    return wrong_usage(
        fmt::format("{}Usage: ptwopctl watch CHANNEL [prefix=P] [path=P] [since=now] "
                    "[--state FILE] [--exec CMD]",
                    what));
  };
  json::Value params = object_value();
  for (size_t i = 1; i < options.words.size(); ++i) {
    const Word& word = options.words[i];
    const size_t equals = word.literal ? std::string::npos : word.text.find('=');
    const std::string name = equals == std::string::npos ? "channel" : word.text.substr(0, equals);
    if ((name != "channel" && name != "prefix" && name != "path" && name != "since") ||
        params.find(name))
      return usage(fmt::format("watch does not take \"{}\".\n", clean(word.text)));
    set(params, name,
        text_value(equals == std::string::npos ? word.text : word.text.substr(equals + 1)));
  }
  if (!params.find("channel")) return usage("");
  if (options.stale) set(params, "stale", boolean_value(true));
  return Watch(options, std::move(params), out).run();
}

}  // namespace ptwop::ctl
