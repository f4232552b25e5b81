#include "ctl/bulk/loader.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/output.h"
#include "ctl/sql/session.h"
#include "ctl/status.h"
#include "ctl/values.h"
#include "ipld/cid.h"

namespace ptwop::ctl {

int Loader::run() {
  const Interruptible interruptible;
  bool stopped = false;
  // With two in flight, the daemon parses one while it applies the other. But it may then write a
  // batch after refusing the one before, which only a repeat of puts makes good.
  const size_t window = adds() ? 1 : 2;
  const auto read = input_.read([&](LoadBatch batch) -> Result<void> {
    stopped = !drain_to(window - 1) || was_interrupted();
    if (stopped) return wrong("Stopped.");
    send(std::move(batch));
    return {};
  });
  const bool acknowledged = drain_to(0);
  status_.erase();
  if (!acknowledged) return report_batch(*failure_);
  if (read) return kDone;
  if (stopped)
    complain(fmt::format("Interrupted. {} {}", rows_so_far(), how_to_continue()));
  else
    complain(fmt::format("{} changed during the load. {} {} Check them before you load it again.",
                         options_.file.source.path, read.error().message, rows_so_far()));
  return kFailed;
}

bool Loader::adds() const {
  return channel_.kind == ChannelKind::log || channel_.kind == ChannelKind::count;
}

/// Depends on all rows, so that files with a common beginning are different loads.
std::string Loader::idempotency_key() const {
  const Bytes load = ipld::sha256(input_.totals().digest + options_.label.value_or(""));
  return fmt::format("load-{}-{}", base64url(load).substr(0, 32), done_);
}

void Loader::send(LoadBatch batch) {
  std::string params;
  json::Writer writer(params);
  writer.object().key("channel").string(channel_.name).key("ops").raw('[' + batch.ops + ']');
  // A put needs no key, and must take effect again if the entry has changed since.
  if (adds()) writer.key("request").string(idempotency_key());
  writer.end_object();
  in_flight_.push_back({std::move(batch.lines), unix_now_ms()});
  const auto id = channel_.connection.client().send(
      fmt::format("{}.batch", kind_name(channel_.kind)), params, channel_.deadline());
  if (id)
    in_flight_.back().id = *id;
  else
    failure_ = id.error();
}

bool Loader::drain_to(size_t most) {
  while (!failure_ && in_flight_.size() > most) {
    const SentBatch& first = in_flight_.front();
    if (!first.answer) {
      auto answer = channel_.connection.client().receive(channel_.deadline());
      const auto batch =
          std::ranges::find(in_flight_, answer ? answer->id.integer : 0, &SentBatch::id);
      if (batch == in_flight_.end())
        failure_ = std::move(answer);
      else
        batch->answer = std::move(*answer);
    } else if (!first.answer->ok) {
      failure_ = *first.answer;
    } else {
      done_ += first.lines.size();
      last_line_ = first.lines.back();
      if (member_integer(first.answer->body, "time_ms", first.sent_ms) < first.sent_ms)
        repeated_ += first.lines.size();
      position_ = member_text(first.answer->body, "at");
      in_flight_.pop_front();
      status_.show(rows_line(channel_.name, done_, input_.totals().rows));
    }
  }
  return !failure_;
}

int Loader::report_batch(const Result<Answer>& answer) const {
  if (says(answer, Code::overflow)) {
    const std::vector<size_t>& lines = in_flight_.front().lines;
    const auto op = static_cast<size_t>(member_integer(member(answer->body, "data"), "op"));
    complain(input_
                 .row_error(lines[op < lines.size() ? op : 0], options_.skip + done_ + op + 1,
                            "the counter would leave the range of 64-bit integers.")
                 .message);
    note(fmt::format("{} Correct the row, and continue with --skip {}.", rows_so_far(),
                     options_.skip + done_));
    return kFailed;
  }
  const int code = report_failure(answer);
  size_t sent = 0;
  for (const SentBatch& batch : in_flight_) sent += batch.lines.size();
  const std::string uncertain = answer && in_flight_.size() == 1
                                    ? ""
                                    : fmt::format(" The next {} may have been written too.", sent);
  note(fmt::format("{}{} {}", rows_so_far(), uncertain, how_to_continue()));
  return code;
}

std::string Loader::rows_so_far() const {
  return fmt::format("{} of {} rows were written{}.", done_, input_.totals().rows,
                     done_ == 0 ? "" : fmt::format(", up to the one on line {}", last_line_));
}

std::string_view Loader::how_to_continue() const {
  return adds() ? "To continue, repeat the command within a day, with the same rows: none is "
                  "added twice."
                : "To continue, repeat the command.";
}

}  // namespace ptwop::ctl
