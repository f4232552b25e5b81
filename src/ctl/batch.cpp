#include "ctl/batch.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "ctl/batch_lines.h"
#include "ctl/confirm.h"
#include "ctl/daemon_exit.h"
#include "ctl/prefix_deletion.h"
#include "ctl/remarks.h"
#include "ctl/schemas.h"
#include "ctl/values.h"
#include "rpc/reply.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kReadBytes = 64 << 10;

Error too_long() {
  return fail(Code::too_large, "The request is longer than {} MiB: it was not sent.",
              limits::kRequestBytesMax >> 20);
}

Result<Call> read_object(const json::Value& object) {
  for (const auto& [name, value] : object.members)
    if (name != "method" && name != "params" && name != "id" && name != "jsonrpc")
      return wrong("A request may have only the members method, params and id.");
  const json::Value* method = object.find("method");
  const json::Value* params = object.find("params");
  if (!method || !method->is(json::Kind::string))
    return wrong("A request's method must be a string.");
  if (params && !params->is(json::Kind::object) && !params->is(json::Kind::array))
    return wrong("A request's params must be an object or an array.");
  return Call{method->text, params ? *params : object_value(), true};
}

Result<Call> read_command(std::string_view line, Input& input) {
  PTWOP_TRY(std::vector<std::string> words, split_words(line));
  if (!words.empty() && words.front() == "ptwopctl") words.erase(words.begin());
  PTWOP_TRY(const Options options, parse_options(words));
  const bool other_flags = options.json || options.raw || options.csv || options.all ||
                           options.help || options.version || options.fallback || options.sync ||
                           options.wait_ms || options.timeout_ms || !options.socket.empty();
  if (other_flags)
    return wrong("A batch line accepts only the flags --text, --bytes and --repair.");
  PTWOP_TRY(Call call, read_call(options, input));
  if (asks_first(options, call)) return wrong("In a batch, channel revert needs --yes.");
  return call;
}

/// Requests of one lane may be under way together; each lane starts when all before it were
/// answered. So a line sees what the lines before it did, although the daemon promises an order
/// among data writes only.
enum class Lane : uint8_t { write, read, alone };

Lane lane_of(const std::string& method) {
  const Schemas& schemas = Schemas::get();
  if (schemas.is_write(method) && method != "channel.revert") return Lane::write;
  const bool reads = schemas.is_known(method) && !schemas.can_fail_with(method, "disk_full");
  return reads && method != "channel.wait" && method != "system.stop" ? Lane::read : Lane::alone;
}

/// What is needed to judge a response.
struct Expected {
  std::string method;
  int64_t rows = 0;  ///< rows_wanted()
  std::optional<PrefixDeletion> deletion;
};

struct Pending {
  std::string id;
  Expected expected;
  std::string request;
  uint64_t limit_ms = 0;
  Lane lane = Lane::alone;
};

/// A request under way, or one whose answer waits for its turn to be printed.
struct Slot {
  std::string id;
  Time deadline;
  bool answered = false;
  std::string line;
  Expected expected;
};

class Batch {
 public:
  Batch(Connection& connection, int in, Output& out)
      : connection_(connection), in_(in), out_(out) {}

  int run() {
    const int code = run_lines();
    if (!daemon_exits_) return code;
    out_.flush();
    return std::max(code, wait_for_exit(connection_));
  }

 private:
  int run_lines() {
    for (;;) {
      take_lines();
      print();
      if (lines_.at_end() && slots_.empty() && !pending_) return failed_ ? kFailed : kDone;
      if (!out_.flush()) return kFailed;
      if (may_take() && lines_.ready()) continue;
      if (auto done = turn(); !done) return give_up(done.error());
    }
  }

  bool may_take() const {
    return !pending_ && slots_.size() < limits::kInFlightMax &&
           connection_.client().unsent_bytes() < limits::kUnreadReplyBytesMax;
  }

  /// Starts what has come whole, as far as there is room.
  void take_lines() {
    for (start_pending(); may_take() && lines_.ready(); start_pending()) read(lines_.take());
  }

  void read(const BatchText& line) {
    if (line.state == BatchText::State::too_long)
      return refuse(std::to_string(line.number), too_long());
    if (line.state == BatchText::State::never_closed)
      return refuse(std::to_string(line.number),
                    wrong("Line {} has a quote that is not closed: nothing from there to the end "
                          "of the input was run.",
                          line.number));
    if (is_skipped(line.text)) return;
    BatchLine parsed = read_batch_line(line.text, line.number, input_);
    if (!parsed.call) return refuse(parsed.id, parsed.call.error());
    Call& call = *parsed.call;
    Expected expected{call.method, rows_wanted(call), PrefixDeletion::of(call)};
    if (is_query(call.method) && expected.rows > kResponseRowsMax)
      set(call.params, "limit", integer_value(kResponseRowsMax));
    if (expected.deletion) call.params = expected.deletion->params();
    const Lane lane = expected.deletion ? Lane::alone : lane_of(call.method);
    const int64_t id = static_cast<int64_t>(first_ + slots_.size());
    Pending next{parsed.id, std::move(expected),
                 request_line(id, call.method, to_json(call.params)),
                 connection_.limit_ms(answer_ms(call)), lane};
    if (next.request.size() > limits::kRequestBytesMax) return refuse(next.id, too_long());
    pending_ = std::move(next);
  }

  void start_pending() {
    if (!pending_ || (under_way_ > 0 && (pending_->lane != lane_ || lane_ == Lane::alone))) return;
    lane_ = pending_->lane;
    ++under_way_;
    connection_.client().queue(pending_->request);
    slots_.push_back({.id = std::move(pending_->id),
                      .deadline = in_ms(pending_->limit_ms),
                      .expected = std::move(pending_->expected)});
    pending_.reset();
  }

  void refuse(const std::string& id, const Error& error) {
    failed_ = true;
    slots_.push_back({id, {}, true});
    rpc::append_error(slots_.back().line, id, error);
  }

  void print() {
    for (; !slots_.empty() && slots_.front().answered; ++first_) {
      out_.line(slots_.front().line);
      slots_.pop_front();
    }
  }

  /// Waits for something to happen, and lets it.
  Result<void> turn() {
    Client& client = connection_.client();
    pollfd ready[2] = {
        {client.fd(), static_cast<short>(POLLIN | (client.has_unsent() ? POLLOUT : 0)), 0},
        {end_of_input_ || !may_take() ? -1 : in_, POLLIN, 0}};
    PTWOP_TRY(const int wait_ms, until_deadline());
    const int count = ::poll(ready, 2, wait_ms);
    if (count < 0 && errno != EINTR) return fail(Code::internal, "Waiting for the daemon failed.");
    if (count <= 0) return {};
    if (ready[0].revents & POLLOUT) PTWOP_CHECK(client.send_some());
    if (ready[0].revents & (POLLIN | POLLHUP | POLLERR)) {
      auto read = client.read_some();
      PTWOP_CHECK(take_answers());
      print();
      if (!read) return read;
    }
    if (ready[1].revents) read_input();
    return {};
  }

  Result<int> until_deadline() const {
    std::optional<Time> first;
    for (const Slot& slot : slots_)
      if (!slot.answered && (!first || slot.deadline < *first)) first = slot.deadline;
    if (!first) return -1;
    const int64_t left = ms_until(*first);
    if (left <= 0) return fail(Code::timed_out, "Timed out waiting for a response.");
    return static_cast<int>(std::min<int64_t>(left, 60'000));
  }

  Result<void> take_answers() {
    while (const auto line = connection_.client().next_line()) {
      PTWOP_TRY(Answer answer, read_answer(*line));
      const bool known = answer.id.is(json::Kind::integer) &&
                         answer.id.integer >= static_cast<int64_t>(first_) &&
                         answer.id.integer < static_cast<int64_t>(first_ + slots_.size());
      if (!known) return fail(Code::internal, std::string(member_text(answer.body, "message")));
      Slot& slot = slots_[static_cast<size_t>(answer.id.integer) - first_];
      if (slot.answered)
        return fail(Code::internal, "The daemon sent two responses to one request.");
      take(std::move(answer), slot);
    }
    return {};
  }

  void take(Result<Answer> answer, Slot& slot) {
    Expected& expected = slot.expected;
    if (expected.deletion && !expected.deletion->finishes_with(answer)) {
      connection_.client().queue(
          request_line(answer->id.integer, expected.method, to_json(expected.deletion->params())));
      slot.deadline = in_ms(connection_.limit_ms(0));
      return;
    }
    slot.answered = true;
    --under_way_;
    slot.line = fmt::format(R"({{"jsonrpc":"2.0","id":{},"{}":{}}})", slot.id,
                            answer->ok ? "result" : "error", to_json(answer->body));
    const std::string why = shortfall(expected.method, expected.rows, answer->body);
    if (!why.empty()) complain(fmt::format("request {}: {}", slot.id, why));
    failed_ |= !answer->ok || !why.empty();
    daemon_exits_ |= announces_exit(*answer);
  }

  void read_input() {
    char chunk[kReadBytes];
    ssize_t count;
    do count = ::read(in_, chunk, sizeof chunk);
    while (count < 0 && errno == EINTR);
    const auto taken =
        count > 0 ? lines_.add({chunk, static_cast<size_t>(count)}) : lines_.finish();
    end_of_input_ = count <= 0 || !taken;
    if (count < 0) complain("Standard input cannot be read any further.");
    if (!taken) complain("standard input: " + taken.error().message);
    if (count < 0 || !taken) {
      lines_ = {};  // of the line that it broke off in a part may be there
      (void)lines_.finish();
    }
    failed_ |= count < 0 || !taken;
  }

  int give_up(const Error& error) {
    print();
    return complain(
        fmt::format("{} {} requests got a response. The next {} may or may not have taken effect.",
                    error.message, first_ - 1, slots_.size() + (pending_ ? 1 : 0)),
        kUnreachable);
  }

  Connection& connection_;
  int in_;
  Output& out_;
  BatchInput input_;
  BatchLines lines_;
  bool end_of_input_ = false;
  bool failed_ = false;
  bool daemon_exits_ = false;
  std::optional<Pending> pending_;  ///< Read, and waits for its lane. Its id counts on being next.
  Lane lane_ = Lane::alone;         ///< Of those under way.
  size_t under_way_ = 0;            ///< Sent and not answered.
  size_t first_ = 1;        ///< The daemon's id for the front of `slots_`; the others follow.
  std::deque<Slot> slots_;  ///< In the order of the lines.
};

}  // namespace

bool is_skipped(std::string_view line) {
  const size_t first = line.find_first_not_of(" \t\r");
  return first == std::string_view::npos || line[first] == '#';
}

BatchLine read_batch_line(std::string_view line, uint64_t number, Input& input) {
  const std::string own = std::to_string(number);
  const size_t first = line.find_first_not_of(" \t\r");
  if (first == std::string_view::npos || line[first] != '{')
    return {own, read_command(line, input)};
  auto object = json::parse(line, kDepthMax, number);
  if (!object) return {own, object.error()};
  const json::Value* id = object->find("id");
  const bool usable = id && !id->is(json::Kind::object) && !id->is(json::Kind::array) &&
                      !id->is(json::Kind::boolean);
  if (id && !usable) return {own, wrong("A request's id must be a string, a number or null.")};
  return {id ? to_json(*id) : own, read_object(*object)};
}

int run_batch(Connection& connection, int in, Output& out) {
  return Batch(connection, in, out).run();
}

}  // namespace ptwop::ctl
