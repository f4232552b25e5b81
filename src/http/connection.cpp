#include "http/connection.h"

#include <fmt/format.h>

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "base/limits.h"
#include "base/result.h"
#include "http/fields.h"
#include "http/negotiation.h"
#include "http/unsupported.h"

namespace ptwop::http {
namespace {

namespace beast_http = boost::beast::http;

constexpr uint32_t kHeadBytesMax = 32 << 10;
constexpr size_t kUnsentMax = 1 << 20;       ///< Beyond this no further request is begun.
constexpr size_t kTogetherBytes = 16 << 10;  ///< More than this is sent at once.
constexpr uint64_t kTurnMs = 2;              ///< Then others have theirs.
/// How long a request may take to arrive, a response to be read and a connection to stay idle, and
/// how long a waiting client that has stopped sending goes without a probe.
constexpr uint64_t kComingMs = 30'000, kTakingMs = 60'000, kIdleMs = 120'000, kLeftMs = 1'000;
constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

}  // namespace

void Connection::on_end() {
  ended_ = true;
  since_ms_ = 0;
  go_on();
}

void Connection::on_closed() {
  count();
  // What is under way may hold this for a while; its request may still be read from in this turn.
  boost::asio::post(loop_, [self = shared_from_this(), this] {
    packing_.reset();
    if (parser_) std::string().swap(parser_->message.body);
  });
  if (on_gone) std::exchange(on_gone, nullptr)();
}

void Connection::on_room() {
  if (state_ == State::under_way && exchange_) exchange_->on_room();
  go_on();
}

void Connection::go_on() {
  if (std::exchange(going_on_, true)) return;
  const Clock& clock = *house_->services.backend.clock;
  uint64_t until_ms = 0;
  bool later = false;
  while (open()) {
    if (state_ == State::answered) {
      last_ = std::move(exchange_);
      parser_.reset();
      state_ = State::coming;
      chunked_ = false;
      filler_ = {};
      if (!keep_) finish();
      continue;
    }
    if (state_ == State::under_way && !packing_) break;
    if (unsent() > kUnsentMax) flush();
    if (unsent() > kUnsentMax) break;
    if (!packing_ && !parser_ && input().empty()) break;
    const uint64_t now_ms = clock.mono_ms();
    if (until_ms == 0) until_ms = now_ms + kTurnMs;
    later = now_ms > until_ms;
    if (later) break;
    if (packing_) {
      pack();
      continue;
    }
    if (!read_request()) break;
    if (state_ != State::coming) continue;  // refused
    state_ = State::under_way;
    if (auto refusal = unsupported_headers(parser_->message))
      answer(std::move(*refusal));
    else
      exchange_->start();
  }
  going_on_ = false;
  if (later && !std::exchange(posted_, true))
    boost::asio::post(loop_, [self = shared_from_this(), this] {
      posted_ = false;
      go_on();
    });
  if (open() && ended_ && !later && state_ == State::coming && unsent() <= kUnsentMax) finish();
  flush();
}

/// What many connections are answered in one turn of the loop goes out at its end: who has them is
/// woken once for all, and not for each, which took a sixth of the time for a request.
void Connection::flush() {
  if (going_on_) return UnixStream::flush();
  if (house_->connections < 2 || unsent() == 0 || unsent() > kTogetherBytes) {
    UnixStream::flush();
    return read_on();
  }
  if (std::exchange(to_send_, true)) return;
  pause_reading(true);
  if (house_->to_send.empty()) boost::asio::post(loop_, [house = house_] { send_all(*house); });
  house_->to_send.push_back(std::static_pointer_cast<Connection>(shared_from_this()));
}

void Connection::send_all(House& house) {
  const auto all = std::exchange(house.to_send, {});
  for (const auto& connection : all) connection->UnixStream::flush();
  for (const auto& connection : all) {
    connection->to_send_ = false;
    connection->read_on();
  }
}

void Connection::read_on() {
  pause_reading(open() && (unsent() > kUnsentMax || input().size() > kHeadBytesMax));
  count();
}

void Connection::pack() {
  stream(packing_->next());
  if (!packing_->done()) return;
  packing_.reset();
  end_stream();
}

/// Tells how much memory this one takes: all share what there is.
void Connection::count() {
  size_t bytes = 0;
  if (!closed()) {
    bytes = input().size() + unsent();
    if (parser_) bytes += parser_->message.body.size();
    if (exchange_) bytes += exchange_->held_bytes();
    if (packing_) bytes += packing_->held_bytes();
  }
  house_->held_bytes += bytes - std::exchange(held_bytes_, bytes);
  if (bytes > 0 && house_->held_bytes > limits::kUnreadTotalBytesMax) house_->on_crowded();
}

/// True: it is there whole, or was refused.
bool Connection::read_request() {
  if (!parser_) {
    parser_.emplace();
    parser_->header_limit(kHeadBytesMax);
    parser_->body_limit(limits::kRequestBytesMax);
    since_ms_ = 0;
  }
  while (!parser_->is_done()) {
    const bool had_head = parser_->is_header_done();
    boost::beast::error_code error;
    const std::string_view there = input();
    const size_t taken = there.empty() && had_head
                             ? 0
                             : parser_->put(boost::asio::buffer(there.data(), there.size()), error);
    consume(taken);
    if (error == beast_http::error::need_more || (taken == 0 && !error)) {
      if (input().size() > kHeadBytesMax) return refuse(400, "A chunk has no end."), true;
      return false;
    }
    if (error == beast_http::error::body_limit)
      return refuse(413, fmt::format("A body has at most {} bytes.", limits::kRequestBytesMax)),
             true;
    if (error == beast_http::error::header_limit)
      return refuse(431, "The headers are too long."), true;
    if (error) return refuse(400, "This is no HTTP request: " + error.message() + "."), true;
    if (!had_head && parser_->is_header_done() && !on_head()) return state_ != State::coming;
  }
  return true;
}

/// Before anything of the body is looked at. False: that is not to come.
bool Connection::on_head() {
  const Message& message = parser_->message;
  keep_ = message.keep_alive;
  if (message.version >= 11 && message.count(Field::host) != 1)
    return refuse(400, "A request names its Host, once."), false;
  // Where others read a message to its end, we do.
  if (message.count(Field::transfer_encoding) > 0 &&
      !same_letters(message.list(Field::transfer_encoding), "chunked"))
    return refuse(501, "The only Transfer-Encoding is chunked."), false;
  auto begun = begin(*this, *house_);
  if (auto* refused = std::get_if<Answer>(&begun)) {
    keep_ = keep_ && parser_->is_done();  // else what follows is not known to be the next request
    answer(std::move(*refused));
    return parser_->is_done();
  }
  exchange_ = std::move(std::get<std::unique_ptr<Exchange>>(begun));
  if (!parser_->is_done() && message.version >= 11 &&
      beast_http::token_list(message[Field::expect]).exists("100-continue"))
    out() += kContinue;
  return true;
}

void Connection::refuse(int status, std::string_view why) {
  keep_ = false;
  parser_->message.keep_alive = false;
  answer(problem(fail(Code::invalid_request, std::string(why)), status));
}

void Connection::answer(Answer answer) {
  if (!open() || state_ == State::answered) return;
  Message& message = parser_->message;
  if (!keep_) message.keep_alive = false;
  fit(answer, message);
  answer.headers += house_->guard.headers(message);
  append(out(), answer, message);
  if (!answer.to_pack()) return done();
  state_ = State::under_way;
  chunked_ = true;
  packing_ = std::make_unique<Gzip>(std::move(answer.body));
}

void Connection::begin_stream(std::string_view type, std::string_view filler) {
  const Message& message = parser_->message;
  filler_ = filler;
  chunked_ = message.version >= 11;
  keep_ = keep_ && chunked_;
  append_head(out(), 200);
  out() += "X-Accel-Buffering: no\r\n";  // nginx would hold back the parts otherwise
  out() +=
      fmt::format("Content-Type: {}\r\nCache-Control: no-store\r\n{}{}{}\r\n", type,
                  house_->guard.headers(message), chunked_ ? "Transfer-Encoding: chunked\r\n" : "",
                  keep_ ? "" : "Connection: close\r\n");
}

void Connection::stream(std::string_view part) {
  if (part.empty() || !open()) return;
  if (chunked_) out() += fmt::format("{:x}\r\n", part.size());
  out() += part;
  if (chunked_) out() += "\r\n";
}

void Connection::end_stream() {
  if (chunked_) out() += "0\r\n\r\n";
  done();
}

void Connection::done() {
  state_ = State::answered;
  since_ms_ = 0;
}

void Connection::look(uint64_t now_ms) {
  const bool waits = state_ == State::under_way && unsent() == 0;  // for us
  const bool ended = ended_ || (waits && input().size() > kHeadBytesMax && other_side_ended());
  const bool moved = unsent() != std::exchange(seen_unsent_, unsent());
  if (since_ms_ == 0 || moved || (waits && !ended)) since_ms_ = now_ms;
  const uint64_t most = waits ? kLeftMs : unsent() > 0 ? kTakingMs : parser_ ? kComingMs : kIdleMs;
  if (now_ms - since_ms_ > most) waits ? probe() : close();
}

/// Over TCP a client that closed its socket looks like one that only shut down its sending side,
/// until data is sent to it. This sends data that the second kind ignores (RFC 9110, 15.2).
void Connection::probe() {
  if (packing_) return;  // the response is being sent
  if (!filler_.empty())
    stream(filler_);
  else if (parser_->message.version >= 11)
    out() += kContinue;
  else
    return close();  // HTTP/1.0 has no interim responses
  watch_for_hang_up();
  flush();
}

}  // namespace ptwop::http
