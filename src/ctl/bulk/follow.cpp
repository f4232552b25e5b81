#include "ctl/bulk/follow.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "ctl/bulk/json_rows.h"
#include "ctl/bulk/operations.h"
#include "ctl/decode.h"
#include "ctl/output.h"
#include "ctl/process/child.h"
#include "ctl/status.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Linux's default limit for the capacity of a pipe, so one read empties it.
constexpr size_t kPipeBytesMax = 1 << 20;
constexpr uint64_t kResendDelayMs = 500;

struct StreamLine {
  uint64_t number = 1;
  std::string text;       ///< Without its line end or a UTF-8 byte-order mark.
  bool too_long = false;  ///< It exceeds the request size limit, and `text` is incomplete.

  bool blank() const { return !too_long && text.find_first_not_of(" \t") == std::string::npos; }
};

/// Splits a stream of bytes into lines, with bounded memory. A line ends with LF, CRLF or CR.
class LineSplitter {
 public:
  /// Consumes `bytes` up to the next line end, and returns that line. If there is none, keeps the
  /// bytes as the start of a line.
  std::optional<StreamLine> next(std::string_view& bytes) {
    while (!bytes.empty()) {
      const char c = bytes.front();
      bytes.remove_prefix(1);
      if (std::exchange(previous_, c) == '\r' && c == '\n') continue;
      if (c == '\r' || c == '\n') return take();
      line_.too_long = line_.text.size() == limits::kRequestBytesMax;
      if (!line_.too_long) line_.text += c;
    }
    return std::nullopt;
  }

  /// Removes and returns the current line, although it has not ended.
  StreamLine take() {
    if (line_.text.starts_with(kByteOrderMark)) line_.text.erase(0, kByteOrderMark.size());
    return std::exchange(line_, {line_.number + 1});
  }

 private:
  StreamLine line_;
  char previous_ = 0;
};

/// Sends a batch until the daemon accepts it or refuses it for good. While it exists, a signal is a
/// request to stop, and does not end the process. `channel` must outlive it.
class RetryingSender {
 public:
  explicit RetryingSender(BulkChannel& channel) : channel_(channel) {}

  /// Sends `ops`, a JSON array, with a new idempotency key. Retries after a lost connection or a
  /// retryable error, and reports the outage. After a signal, gives up when --timeout has passed or
  /// a second signal arrives, and returns the last failure.
  Result<Answer> send(std::string_view ops) {
    const std::string params = channel_.batch_params(ops, random_id());
    const auto call = [&] {
      return channel_.connection.client().call(channel_.batch_method(), params,
                                               channel_.deadline());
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
          "{}\n{}", message_of(answer),
          stopping() ? "Retrying until the timeout. A second signal discards the waiting lines."
                     : "Reading is paused until a retry succeeds.");
      if (std::exchange(reported, problem) != problem) warn(problem);
      wait(-1, in_ms(kResendDelayMs));
      if (stopping() && in_ms(0) >= *give_up_at_) return answer;
    }
    if (answer->ok && !reported.empty()) complain("Writing has resumed.");
    return answer;
  }

  /// Replaces the channel's connection with a new one to the same socket. Tries no other default
  /// socket, because another daemon would not know the idempotency key.
  Result<void> reconnect() {
    Client& client = channel_.connection.client();
    std::vector<Tried> tried;
    auto fresh = Client::connect({client.path()}, tried);
    if (!fresh)
      return fail(Code::starting, "Cannot reach ptwopd at {}: {}.", client.path(),
                  std::strerror(tried[0].error));
    client = std::move(*fresh);
    return {};
  }

  /// Waits for input on `fd` (-1: none), a signal or the deadline. Returns whether there is input.
  bool wait(int fd, Time deadline) {
    std::array ready = {pollfd{fd, POLLIN, 0}, pollfd{signals_.fd(), POLLIN, 0}};
    ::poll(ready.data(), ready.size(),
           static_cast<int>(std::clamp<int64_t>(ms_until(deadline), 0, INT_MAX)));
    const bool repeated = stopping();
    while (const auto signal = signals_.next())
      if (signal->ssi_signo != SIGHUP || !QueuedSignals::ignored(SIGHUP))
        give_up_at_ = repeated ? in_ms(0) : channel_.deadline();
    return ready[0].revents != 0;
  }

  /// Whether `send` or `wait` has received a signal.
  bool stopping() const { return give_up_at_.has_value(); }

 private:
  BulkChannel& channel_;
  QueuedSignals signals_;
  std::optional<Time> give_up_at_;
};

/// Whether the daemon refused a batch for its content, and may accept a part of it.
bool is_bad_content(const Result<Answer>& answer) {
  return says(answer, Code::overflow) || says(answer, Code::too_large) ||
         says(answer, Code::invalid_params);
}

class Follower {
 public:
  Follower(BulkChannel& channel, const LoadOptions& options)
      : kind_(channel.kind), options_(options), sender_(channel) {}

  FollowResult run() {
    const auto ended = read_input();
    if (const StreamLine last = lines_.take(); ended && *ended)
      add(last);
    else if (!last.blank())
      reject(last.number, "it was incomplete when reading stopped.");
    flush();
    if (!ended)
      result_.exit_code = complain(
          fmt::format("{} Rows written: {}.", ended.error().message, result_.written), kFailed);
    (void)sender_.reconnect();   // For --sync, if the daemon has restarted since the last batch.
    sender_.wait(-1, in_ms(0));  // A signal that stayed queued would end the process.
    return result_;
  }

 private:
  struct Row {
    uint64_t line;
    std::string op;
  };

  bool failed() const { return result_.exit_code != kDone; }

  /// Returns whether the input has ended. After a signal, it reads once more, because the producer
  /// considers the lines in the pipe delivered.
  Result<bool> read_input() {
    std::string buffer(kPipeBytesMax, '\0');
    for (bool last = false; !last && !failed();) {
      last = sender_.stopping();
      if (sender_.wait(STDIN_FILENO, last ? in_ms(0) : due_)) {
        const ssize_t size = ::read(STDIN_FILENO, buffer.data(), buffer.size());
        if (size == 0) return !sender_.stopping();  // The signal may have cut the producer short.
        if (size > 0)
          add_lines({buffer.data(), static_cast<size_t>(size)});
        else if (errno != EINTR && errno != EAGAIN)
          return wrong("Standard input cannot be read: {}.", std::strerror(errno));
      }
      if (in_ms(0) >= due_) flush();
    }
    return false;
  }

  void add_lines(std::string_view bytes) {
    while (!bytes.empty() && !failed())
      if (const auto line = lines_.next(bytes)) add(*line);
  }

  void add(const StreamLine& line) {
    if (line.blank()) return;
    const auto entry = entry_of(line);
    if (!entry) return reject(line.number, entry.error().message);
    if (entry->expired(unix_now_ms())) {
      ++result_.expired;
      return;
    }
    auto op = operation_text(*entry, kind_);
    if (!op) return reject(line.number, op.error().message);
    if (!fits_in_batch(batch_.size(), batch_bytes_, *op, kind_)) flush();
    if (batch_.empty()) due_ = in_ms(options_.max_delay_ms);
    batch_bytes_ += op->size() + 1;
    batch_.push_back({line.number, std::move(*op)});
  }

  Result<RowEntry> entry_of(const StreamLine& line) {
    if (line.too_long) return wrong("it is longer than 4 MiB.");
    PTWOP_TRY(json::Value row, parse_row_text(line.text, line.number));
    PTWOP_TRY(const RowForm form, choose_row_form(row, options_, kind_));
    if (!form.warning.empty() && !std::exchange(warned_of_key_, true))
      warn(fmt::format("line {}: {}", line.number, form.warning));
    PTWOP_TRY(RowEntry entry, entry_of_row(std::move(row), form));
    PTWOP_CHECK(check_entry(entry, kind_, false));
    PTWOP_CHECK(check_cells(entry, line.number));
    return entry;
  }

  /// Fails if a cell would be changed or dropped. With --force, warns once of each kind instead.
  Result<void> check_cells(const RowEntry& entry, uint64_t line) {
    const auto check = [&](bool& warned, const auto& find) -> Result<void> {
      if (warned) return {};
      CellReport report;
      find(entry, line, report);
      const LoadFindings findings = report.findings("standard input", false);
      if (!options_.force) return check_findings(findings);
      for (const LoadFinding& finding : findings)
        warn(finding.message + " Later lines are not checked for this.");
      warned = !findings.empty();
      return {};
    };
    PTWOP_CHECK(check(warned_of_rounding_, report_rounded));
    return check(warned_of_left_out_, report_left_out);
  }

  void reject(uint64_t line, std::string_view why) {
    ++result_.rejected;
    warn(fmt::format("line {} is not stored: {}", line, why));
  }

  void flush() {
    store(batch_);
    batch_.clear();
    batch_bytes_ = 0;
    due_ = Time::max();
  }

  void store(std::span<const Row> rows) {
    if (rows.empty() || failed()) return;
    std::string ops;
    for (const Row& row : rows) ops.append(ops.empty() ? "[" : ",").append(row.op);
    const auto answer = sender_.send(ops + ']');
    if (answer && answer->ok) {
      result_.written += rows.size();
      result_.position = member_text(answer->body, "at");
    } else if (!is_bad_content(answer)) {
      result_.exit_code = report_failure(answer);
      note(
          fmt::format("Rows written before line {0}: {1}. Lines {0} to {2} are unconfirmed: check "
                      "the channel before you load them again. No later line was written.",
                      rows.front().line, result_.written, rows.back().line));
    } else if (rows.size() == 1) {
      reject(rows[0].line, member_text(answer->body, "message"));
    } else {
      store(rows.first(rows.size() / 2));
      store(rows.subspan(rows.size() / 2));
    }
  }

  ChannelKind kind_;
  const LoadOptions& options_;
  RetryingSender sender_;
  LineSplitter lines_;
  std::vector<Row> batch_;
  size_t batch_bytes_ = 0;
  Time due_ = Time::max();  ///< When `batch_` must be sent.
  bool warned_of_key_ = false, warned_of_rounding_ = false, warned_of_left_out_ = false;
  FollowResult result_;
};

}  // namespace

FollowResult follow_input(BulkChannel& channel, const LoadOptions& options) {
  return Follower(channel, options).run();
}

}  // namespace ptwop::ctl
