#include "ctl/bulk/follow.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "ctl/bulk/json_rows.h"
#include "ctl/bulk/line_splitter.h"
#include "ctl/bulk/operations.h"
#include "ctl/bulk/retrying_sender.h"
#include "ctl/output.h"
#include "ctl/status.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Linux's default limit for the capacity of a pipe, so one read empties it.
constexpr size_t kPipeBytesMax = 1 << 20;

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
    if (!ended) {
      complain(fmt::format("{} Rows written: {}.", ended.error().message, result_.written));
      result_.exit_code = kFailed;
    }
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
          return wrong(fmt::format("Standard input cannot be read: {}.", std::strerror(errno)));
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
    return entry;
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
  bool warned_of_key_ = false;
  FollowResult result_;
};

}  // namespace

FollowResult follow_input(BulkChannel& channel, const LoadOptions& options) {
  return Follower(channel, options).run();
}

}  // namespace ptwop::ctl
