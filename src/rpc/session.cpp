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
// What is being read for a client cannot be counted as unread yet: each may become a page. A few at
// a time hide the way to the reader's thread and back.
constexpr size_t kLargeInFlightMax = 4;
constexpr size_t kWaitingFree = 16;  ///< So many that wait do not count as in flight.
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
    *session_->part_.started_of_all += bytes_;
  }
  ~StartedRequest() {
    session_->started_bytes_ -= bytes_;
    *session_->part_.started_of_all -= bytes_;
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
  while (batch_left()) {
    if (!room_for(batches_.rbegin()->second)) return false;
    start_next_of_batch();
  }
  return room_for_document();
}

/// Only the last document can be a batch of which elements are left to start.
bool Session::batch_left() const {
  return !batches_.empty() && !batches_.rbegin()->second.exhausted();
}

bool Session::crowded() const { return part_.pending_of_all() >= limits::kUnreadTotalBytesMax; }

bool Session::all_in_flight() const {
  const size_t waiting = waiting_ - std::min(waiting_, kWaitingFree);
  return in_flight_ + waiting >= limits::kInFlightMax || large_in_flight_ >= kLargeInFlightMax ||
         (large_in_flight_ > 0 && crowded());
}

bool Session::room_for_document() {
  if (!connection_.open() || all_in_flight()) return false;
  if (has_room()) return true;
  connection_.flush();
  return connection_.open() && has_room();
}

/// Held and kept answers wait for the streaming batch, so they must not keep that one back.
bool Session::room_for(const Batch& batch) {
  if (all_in_flight()) return false;
  const auto full = [this] {
    const size_t unsent = connection_.unsent();
    return unsent >= limits::kUnreadReplyBytesMax || (unsent >= kUnreadFloorBytes && crowded());
  };
  if (full()) connection_.flush();
  if (!connection_.open() || full()) return false;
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
  const size_t mark = out.size();
  if (!took(part_.dispatcher.start(*document, source, caller(source.size()), 0, out)) &&
      out.size() > mark)
    out += '\n';
}

/// Counts what is answered later; false for what was answered at once.
bool Session::took(Dispatcher::Outcome outcome) {
  if (outcome == Dispatcher::Outcome::answered) return false;
  if (outcome == Dispatcher::Outcome::later_waits) {
    ++waiting_;
    return true;
  }
  ++in_flight_;
  if (outcome == Dispatcher::Outcome::later_large) ++large_in_flight_;
  return true;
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
  const json::Value request = json::outline(source);
  std::string answer;
  if (took(part_.dispatcher.start(request, source, caller(source.size()), at->first, answer))) {
    ++batch.waiting;
  } else {
    add_to_batch(at, answer);
    end_batch_if_done(at);
  }
}

/// Where an answer of its own goes: not into the middle of a batch's.
std::string& Session::answer_out() { return streaming_ != 0 ? held_ : connection_.out(); }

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

void Session::on_answer(uint64_t tag, AnswerSize size, std::string text) {
  --(size == AnswerSize::waits ? waiting_ : in_flight_);
  if (size == AnswerSize::large) --large_in_flight_;
  if (!connection_.open()) return;
  if (tag == 0) {
    if (text.empty()) return;
    std::string& target = answer_out();
    target += text;
    target += '\n';
    return;
  }
  const auto at = batches_.find(tag);
  --at->second.waiting;
  add_to_batch(at, text);
  end_batch_if_done(at);
}

void Session::on_answers_end() {
  if (!connection_.open()) return;
  connection_.on_room();
  connection_.flush();
  behind_ = !has_room();
}

}  // namespace ptwop::rpc
