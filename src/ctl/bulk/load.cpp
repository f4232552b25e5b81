// `ptwopctl load`: checks a CSV or JSON file, then writes its rows to a channel.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "ctl/bulk/batches.h"
#include "ctl/bulk/follow.h"
#include "ctl/bulk/table_load.h"
#include "ctl/csv/source.h"
#include "ctl/entry_points.h"
#include "ctl/sql/session.h"
#include "ctl/status.h"
#include "ctl/sync.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ipld/cid.h"

namespace ptwop::ctl {
namespace {

/// Whether an earlier request with the same idempotency key has written the batch.
bool is_replayed(const Answer& answer, int64_t sent_ms) {
  return member_integer(answer.body, "time_ms", sent_ms) < sent_ms;
}

/// Writes the checked input to its channel. The arguments must outlive it.
class Loader {
 public:
  Loader(BulkChannel& channel, const LoadOptions& options, const LoadInput& input)
      : channel_(channel), options_(options), input_(input) {}

  /// Reports a failure on standard error, with how to continue. Returns the exit code.
  int run() {
    const Interruptible interruptible;
    bool stopped = false;
    // With two in flight, the daemon parses one while it applies the other. But it may then write a
    // batch after refusing the one before, which only a repeat of puts makes good.
    const size_t window = adds_rows(channel_.kind) ? 1 : 2;
    const auto read = input_.read([&](LoadBatch batch) -> Result<void> {
      stopped = !drain_to(window - 1) || was_interrupted();
      if (stopped) return wrong("Stopped.");
      send(std::move(batch));
      return {};
    });
    const bool acknowledged = drain_to(0);
    status_.erase();
    if (!acknowledged) return report_batch(*failure_);
    if (read) return adds_rows(channel_.kind) && done_ > 0 ? record_completion() : kDone;
    if (stopped)
      complain(fmt::format("Interrupted. {} {}", rows_so_far(), how_to_continue()));
    else
      complain(fmt::format("{} changed during the load. {} {} Check them before you load it again.",
                           options_.file.source.path, read.error().message, rows_so_far()));
    return kFailed;
  }

  /// Rows that an earlier run of the same load had written.
  uint64_t repeated() const { return repeated_; }
  /// The position token of the last batch; empty if there was none.
  const std::string& position() const { return position_; }

 private:
  struct SentBatch {
    std::vector<size_t> lines;
    int64_t sent_ms = 0, id = 0;
    std::optional<Answer> answer;
  };

  /// Depends on all rows, so that files with a common beginning are different loads.
  std::string idempotency_key() const {
    const Bytes load = ipld::sha256(input_.totals().digest + options_.label.value_or(""));
    return fmt::format("load-{}-{}", base64url(load).substr(0, 32), done_);
  }

  void send(LoadBatch batch) {
    // A put needs no key, and must take effect again if the entry has changed since.
    const std::string params = channel_.batch_params(
        '[' + batch.ops + ']', adds_rows(channel_.kind) ? idempotency_key() : "");
    in_flight_.push_back({std::move(batch.lines), unix_now_ms()});
    const auto id =
        channel_.connection.client().send(channel_.batch_method(), params, channel_.deadline());
    if (id)
      in_flight_.back().id = *id;
    else
      failure_ = id.error();
  }

  /// Waits until at most `most` batches are in flight. Returns false once one has failed.
  bool drain_to(size_t most) {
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
        if (is_replayed(*first.answer, first.sent_ms)) repeated_ += first.lines.size();
        position_ = member_text(first.answer->body, "at");
        in_flight_.pop_front();
        status_.show(rows_line(channel_.name, done_, input_.totals().rows));
      }
    }
    return !failure_;
  }

  /// Records, as the idempotency key of an empty batch, that all batches were confirmed. If an
  /// earlier run has recorded that, this run did not continue it: the rows are new ones that equal
  /// the old, or a mistake. Returns the exit code.
  int record_completion() const {
    const int64_t sent_ms = unix_now_ms();
    const auto answer = channel_.connection.client().call(
        channel_.batch_method(), channel_.batch_params("[]", idempotency_key()),
        channel_.deadline());
    if (!answer || !answer->ok) {
      const int code = report_failure(answer);
      note(fmt::format("{} The end of the load is not confirmed. {}", rows_so_far(),
                       how_to_continue()));
      return code;
    }
    if (repeated_ == 0 || !is_replayed(*answer, sent_ms)) return kDone;
    // The keys of the first batches expire before the others.
    const std::string outcome =
        repeated_ == done_ ? "Nothing was written."
                           : fmt::format("Only the first {} were added again.", done_ - repeated_);
    return complain(
        fmt::format("These rows are already stored: a load of the same {} into {} was completed "
                    "within the last day. {} If they are new rows that equal the earlier ones, "
                    "give this load a --label of its own.",
                    counted(done_, "row"), clean(channel_.name), outcome),
        kFailed);
  }

  int report_batch(const Result<Answer>& answer) const {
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
    const std::string uncertain =
        answer && in_flight_.size() == 1
            ? ""
            : fmt::format(" The next {} may have been written too.", sent);
    note(fmt::format("{}{} {}", rows_so_far(), uncertain, how_to_continue()));
    return code;
  }

  std::string rows_so_far() const {
    return fmt::format("{} of {} rows were written{}.", done_, input_.totals().rows,
                       done_ == 0 ? "" : fmt::format(", up to the one on line {}", last_line_));
  }

  std::string_view how_to_continue() const {
    return adds_rows(channel_.kind)
               ? "To continue, repeat the command within a day, with the same rows: none is "
                 "added twice."
               : "To continue, repeat the command.";
  }

  BulkChannel& channel_;
  const LoadOptions& options_;
  const LoadInput& input_;
  StatusLine status_;
  std::deque<SentBatch> in_flight_;
  std::optional<Result<Answer>> failure_;  ///< It concerns the first of `in_flight_`.
  uint64_t done_ = 0, repeated_ = 0;
  size_t last_line_ = 0;
  std::string position_;
};

Result<void> check_flags_fit(const LoadOptions& load, ChannelKind kind) {
  if (load.key && kind == ChannelKind::log)
    return wrong("--key cannot be used with a log channel: its entries get new IDs.");
  if (load.whole_row && kind == ChannelKind::count)
    return wrong("--whole-row cannot be used with a count channel.");
  return {};
}

int refuse_input(const Error& error) {
  return wrong_usage(error.message + " Nothing was written.");
}

void print_load_result(const Options& options, const LoadTotals& totals, uint64_t repeated,
                       std::string_view position, Output& out) {
  const uint64_t written = totals.rows - repeated;
  if (repeated > 0)
    warn(fmt::format(
        "{} of {} rows were not added again, because an interrupted load of the same rows wrote "
        "them. To add all rows once more, give the load a new --label.",
        repeated, totals.rows));
  const uint64_t replaced = totals.duplicates.rows;
  const std::string of_replaced =
      replaced == 0
          ? ""
          : fmt::format(": {} kept, {} replaced by later rows", written - replaced, replaced);
  if (out.terminal() && !options.json)
    return out.line(fmt::format("Loaded {} into {}{}.", counted(written, "row"),
                                clean(options.words[1].text), of_replaced));
  std::string result;
  json::Writer writer(result);
  writer.object().members("written", written, "repeated", repeated);
  if (replaced > 0) writer.members("replaced", replaced);
  writer.members("expired", totals.expired, "at", json::or_null(position)).end_object();
  out.line(result);
}

void print_follow_result(const Options& options, const FollowResult& done, Output& out) {
  if (out.terminal() && !options.json)
    return out.line(fmt::format("Loaded {} into {}; {} rejected, {} expired.",
                                counted(done.written, "row"), clean(options.words[1].text),
                                done.rejected, done.expired));
  out.line(json::object_text("written", done.written, "rejected", done.rejected, "expired",
                             done.expired, "at", json::or_null(done.position)));
}

int finish_load(const Options& options, BulkChannel& channel, std::string_view position,
                Output& out) {
  out.flush();
  if (!options.sync || position.empty()) return kDone;
  return wait_for_peer(options, channel.connection, text_value(channel.name), position);
}

int run_table_load(const Options& options, const LoadOptions& load, Output& out) {
  SqlSession session(options, options.words[1].text, options.partition);
  const TableLoadResult done = load_table(session, load);
  if (done.exit_code != kDone) return complain(done.failure, done.exit_code);
  print_load_result(options, {.rows = done.written, .duplicates = {done.replaced}}, 0,
                    session.position(), out);
  out.flush();
  return session.sync();
}

}  // namespace

int run_load(const Options& given, Output& out) {
  Options options = given;
  const auto table = options.words.size() == 4 ? take_named(options.words, "table") : std::nullopt;
  if (options.words.size() != 3 || table == "")
    return wrong_usage(
        "Usage: ptwopctl load CHANNEL FILE [table=NAME]. Write - for standard input.");
  auto load = parse_load_options(options, table.value_or(""));
  if (!load) return refuse_input(load.error());
  PTWOP_TRY(BulkChannel channel, open_bulk_channel(options, load->file.table, load->follow));
  if (const auto fit = check_flags_fit(*load, channel.kind); !fit) return refuse_input(fit.error());
  if (load->follow) {
    const FollowResult done = follow_input(channel, *load);
    if (done.exit_code != kDone) return done.exit_code;
    print_follow_result(options, done, out);
    const int code = finish_load(options, channel, done.position, out);
    if (done.rejected == 0) return code;
    complain(fmt::format("The load is incomplete: it left out {}, named above, and wrote {}.",
                         counted(done.rejected, "line"), counted(done.written, "row")));
    return code == kDone ? kFailed : code;
  }
  const Word& file = options.words[2];
  const auto copy = spool_if_needed(load->file.source, file.text == "-" && !file.literal);
  if (!copy) return refuse_input(copy.error());
  if (table) return run_table_load(options, *load, out);
  const auto input = LoadInput::check(*load, channel.kind);
  if (!input) return refuse_input(input.error());
  for (const LoadFinding& finding : input->findings()) warn(finding.message);

  Loader loader(channel, *load, *input);
  if (const int code = loader.run(); code != kDone) return code;
  print_load_result(options, input->totals(), loader.repeated(), loader.position(), out);
  return finish_load(options, channel, loader.position(), out);
}

}  // namespace ptwop::ctl
