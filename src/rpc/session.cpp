#include "rpc/session.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/json_lazy.h"
#include "base/json_text.h"

namespace ptwop::rpc {
namespace {

// From here on a batch's answers are handed on while the rest is still under way, so that they need
// not all be in memory.
constexpr size_t kStreamBytes = 256 << 10;
/// While too many requests wait, reading pauses. If they may be waiting for a request that is still
/// unread, reading resumes after this long without a response, and the excess is refused.
constexpr uint64_t kStallMs = 500;
/// Parked requests keep starting until this much is held back for batches, because a batch may be
/// waiting for them.
constexpr size_t kHeldBytesMax = 16 << 20;
// A client that leaves at most this much unread is always served, also when the answers of all
// clients together have reached their bound.
constexpr size_t kUnreadFloorBytes = 64 << 10;
/// Requests up to this size are bounded by their number alone.
constexpr size_t kUncountedRequestBytes = 2 << 10;

}  // namespace

/// Counts a request's bytes for as long as it exists. It may be destroyed on any thread.
class Session::StartedRequest {
 public:
  StartedRequest(std::shared_ptr<Session> session, size_t bytes)
      : session_(std::move(session)), bytes_(bytes) {
    session_->started_bytes_ += bytes_;
    session_->part_.input->started += bytes_;
  }
  ~StartedRequest() {
    session_->started_bytes_ -= bytes_;
    session_->part_.input->started -= bytes_;
  }
  StartedRequest(const StartedRequest&) = delete;
  StartedRequest& operator=(const StartedRequest&) = delete;

 private:
  std::shared_ptr<Session> session_;
  size_t bytes_;
};

/// Answers under way keep the connection, of which this is a part.
std::shared_ptr<Caller> Session::caller(size_t request_bytes) {
  std::shared_ptr<Session> self(connection_.shared_from_this(), this);
  if (request_bytes <= kUncountedRequestBytes) return self;
  return {std::make_shared<StartedRequest>(std::move(self), request_bytes), this};
}

void Session::refuse(Code code, std::string message) {
  if (!connection_.open()) return;
  std::string& out = connection_.out();
  if (streaming_ != 0) out += "]\n";
  out += std::exchange(held_, {});
  part_.dispatcher.refuse(code, std::move(message), out);
  out += '\n';
  connection_.finish();
}

bool Session::has_room() const {
  return unread() < limits::kUnreadReplyBytesMax &&
         (connection_.unsent() < kUnreadFloorBytes || !crowded());
}

bool Session::ready() {
  behind_ = !has_room();
  start_parked();
  schedule_tick();
  while (batch_left()) {
    if (!room_for(batches_.rbegin()->second)) return false;
    start_next_of_batch();
  }
  return room_for_document();
}

bool Session::all_in_flight() const {
  return in_flight_ >= limits::kInFlightMax || large_in_flight_ >= kLargeInFlightMax ||
         (large_in_flight_ > 0 && crowded()) || (too_many_wait() && stalled_ms_ < kStallMs) ||
         // Requests that end a wait are never refused, but have a bound too.
         queues_.size() >= 2 * limits::kWaitingMax ||
         (queues_.parked() > 0 && started_bytes() >= 2 * limits::kWaitingBytesMax);
}

/// Waiting requests leave part of the InputBudget free, for the requests that end their wait.
bool Session::too_many_wait() const {
  const size_t bytes = started_bytes();
  return queues_.size() >= limits::kWaitingMax ||
         (queues_.size() > 0 && (bytes >= limits::kWaitingBytesMax ||
                                 (bytes > InputBudget::kFreeBytes &&
                                  part_.input->started >= 2 * limits::kWaitingBytesMax)));
}

bool Session::client_reads() {
  const auto full = [this] {
    const size_t unsent = connection_.unsent();
    return unsent >= limits::kUnreadReplyBytesMax || (unsent >= kUnreadFloorBytes && crowded());
  };
  if (full()) connection_.flush();
  return connection_.open() && !full();
}

bool Session::room_for_document() {
  if (!connection_.open() || all_in_flight()) return false;
  if (has_room()) return true;
  connection_.flush();
  return connection_.open() && has_room();
}

/// Held and kept answers wait for the streaming batch, so they must not keep that one back.
bool Session::room_for(const Batch& batch) {
  if (all_in_flight() || !client_reads()) return false;
  return batch.streaming || held_.size() + kept_ < limits::kUnreadReplyBytesMax;
}

void Session::start(std::string_view source) {
  auto document = json::parse_lazy(source);
  std::string& out = answer_out();
  if (!document.ok()) {
    part_.dispatcher.refuse(document.error().code, document.error().message, out);
    out += '\n';
    return;
  }
  if (document->is(json::Kind::array)) return start_batch(*document, source);
  admit(*document, source, 0);
}

/// Runs, parks or refuses a request.
void Session::admit(const json::Value& request, std::string_view source, uint64_t batch) {
  const auto wait = wait_of(part_.dispatcher.backend(), request);
  if (!wait) return run(request, source, {batch});
  const bool has_place = queues_.has_place(*wait, queues_.large_started() > 0 && crowded());
  const bool is_excess =
      (stalled_ms_ >= kStallMs && too_many_wait()) ||
      (queues_.size() == 0 && *part_.waiting_sessions >= part_.waiting_sessions_max) ||
      (source.size() > kUncountedRequestBytes && part_.input->is_exhausted);
  if (is_excess && !wait->ends_wait)
    return refuse(request, source, batch,
                  fail(Code::overloaded,
                       "Too many requests are waiting. This one was not run. "
                       "Send it again later."));
  holds_ = std::max<int64_t>(0, holds_ + wait->holds);
  has_place ? run(request, source, {batch, wait->queue}) : queues_.park(source, batch, *wait);
  schedule_tick();
}

void Session::run(const json::Value& request, std::string_view source, Tag tag) {
  std::string own;
  std::string& out = tag.batch == 0 ? answer_out() : own;
  const size_t mark = out.size();
  const auto later = part_.dispatcher.start(request, source, caller(source.size()), tag, out);
  if (!later) {
    if (tag.batch != 0) return respond(tag.batch, own);
    if (out.size() > mark) out += '\n';
  } else if (tag.queue != 0) {
    if (queues_.started() == 0) ++*part_.waiting_sessions;
    queues_.on_started(tag.queue, *later);
  } else {
    ++in_flight_;
    if (later == AnswerSize::large) ++large_in_flight_;
  }
}

void Session::refuse(const json::Value& request, std::string_view source, uint64_t batch,
                     const Error& error) {
  std::string answer;
  part_.dispatcher.refuse(request, source, error, answer);
  respond(batch, answer);
}

void Session::start_parked() {
  const auto has_room = [this](const WaitQueues::Parked& request) {
    return (streaming_ != 0 && request.batch == streaming_) || held_.size() + kept_ < kHeldBytesMax;
  };
  while (queues_.parked() > 0 && client_reads()) {
    const auto next = queues_.unpark(crowded(), has_room);
    if (!next) return;
    run(json::outline(next->source), next->source, {next->batch, next->wait.queue});
  }
}

void Session::schedule_tick() {
  if ((queues_.parked() == 0 && !too_many_wait()) || std::exchange(tick_scheduled_, true)) return;
  part_.after_tick([this, weak = connection_.weak_from_this()] {
    if (const auto alive = weak.lock(); alive && alive->open()) tick();
  });
}

/// Time passes only while the client reads its responses.
void Session::tick() {
  tick_scheduled_ = false;
  if (!client_reads()) return schedule_tick();
  if (too_many_wait() && (holds_ > 0 || queues_.waits_for_event()))
    stalled_ms_ += WaitQueues::kTickMs;
  for (const WaitQueues::Parked& request : queues_.tick())
    refuse(json::outline(request.source), request.source, request.batch,
           {Code::timed_out,
            "The request timed out behind earlier ones of this connection, which wait for a lock, "
            "a quorum or a slow query. It was not run.",
            R"("locked":true)"});
  on_answers_end();
}

void Session::start_batch(const json::Value& document, std::string_view source) {
  const size_t size = json::count(document);
  if (size == 0 || size > limits::kBatchRequestsMax) {
    part_.dispatcher.refuse(
        Code::invalid_request,
        fmt::format("A batch must have 1 to {} requests.", limits::kBatchRequestsMax),
        answer_out());
    answer_out() += '\n';
    return;
  }
  ++part_.stats.batches;
  Batch& batch = batches_[++last_batch_];
  for (const std::string_view text : json::element_texts(source)) {
    batch.sources.emplace_back(text);
    unstarted_bytes_ += text.size();
  }
}

void Session::start_next_of_batch() {
  const auto at = std::prev(batches_.end());
  Batch& batch = at->second;
  const std::string source = std::move(batch.sources[batch.next++]);
  unstarted_bytes_ -= source.size();
  ++batch.waiting;
  admit(json::outline(source), source, at->first);
}

void Session::add_to_batch(Batches::iterator at, std::string_view answer) {
  Batch& batch = at->second;
  if (answer.empty()) return;
  if (batch.streaming) {
    connection_.out() += ',';
    connection_.out() += answer;
    return;
  }
  batch.answers += batch.answers.empty() ? '[' : ',';
  batch.answers += answer;
  kept_ += answer.size() + 1;
  if (streaming_ == 0 && batch.answers.size() >= kStreamBytes) stream(at);
}

/// From here on its answers are handed on as they come.
void Session::stream(Batches::iterator at) {
  at->second.streaming = true;
  streaming_ = at->first;
  kept_ -= at->second.answers.size();
  connection_.out() += std::exchange(at->second.answers, {});
}

void Session::end_batch_if_done(Batches::iterator at) {
  Batch& batch = at->second;
  if (!batch.exhausted() || batch.waiting > 0) return;
  const bool streamed = batch.streaming;
  if (streamed) {
    connection_.out() += "]\n";
    streaming_ = 0;
    connection_.out() += std::exchange(held_, {});
  } else if (!batch.answers.empty()) {
    std::string& target = answer_out();
    target += batch.answers;
    target += "]\n";
    kept_ -= batch.answers.size();
  }
  batches_.erase(at);
  if (!streamed) return;
  // Who waited for its turn may have kept so much that nothing more of it is started.
  const auto next = std::ranges::find_if(
      batches_, [](const auto& one) { return one.second.answers.size() >= kStreamBytes; });
  if (next != batches_.end()) stream(next);
}

void Session::on_answer(const Answer& answer) {
  if (answer.tag.queue != 0) {
    queues_.on_answer(answer);
    if (queues_.started() == 0) --*part_.waiting_sessions;
  } else {
    --in_flight_;
    if (answer.size == AnswerSize::large) --large_in_flight_;
  }
  // Once stalled, the session refuses the excess without pausing until its queues are empty.
  if (stalled_ms_ < kStallMs || queues_.size() == 0) stalled_ms_ = 0;
  if (connection_.open()) respond(answer.tag.batch, answer.text);
}

void Session::respond(uint64_t batch, std::string_view answer) {
  if (batch == 0) {
    if (!answer.empty()) answer_out().append(answer) += '\n';
    return;
  }
  const auto at = batches_.find(batch);
  --at->second.waiting;
  add_to_batch(at, answer);
  end_batch_if_done(at);
}

void Session::on_answers_end() {
  if (!connection_.open()) return;
  connection_.on_room();
  connection_.flush();
  behind_ = !has_room();
}

}  // namespace ptwop::rpc
