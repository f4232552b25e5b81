#include "rpc/unix_connection.h"

#include <fmt/format.h>

namespace ptwop::rpc {
namespace {

// Flush once this much output is buffered, so that the client can process early responses while
// later requests are still running.
constexpr size_t kEarlyBytes = 4 << 10;

}  // namespace

void UnixConnection::on_end() {
  ended_ = true;
  on_room();
  if (on_left) on_left();
}

void UnixConnection::on_closed() {
  may_read(false);
  if (on_gone) std::exchange(on_gone, nullptr)();
}

void UnixConnection::on_hang_up() {
  session.hang_up();
  on_room();
}

/// Starts as many buffered requests as the session accepts. Applies backpressure by pausing reads
/// while the session is full.
void UnixConnection::on_room() {
  bool ready = session.ready();
  while (ready && start_next_line()) {
    if (unsent() >= kEarlyBytes) flush();
    ready = session.ready();
  }
  const bool reads = may_read(ready && !ended_);
  if (ended_ && input().empty() && session.idle()) return finish();
  // A client that closed its socket gets no responses, but every request that it sent is started.
  if (ended_ && input().empty() && session.hung_up() && !session.has_unstarted()) return close();
  if (!reads) watch_for_hang_up();  // no read is pending to detect it
  pause_reading(!reads);
}

/// Reports the connection's memory use to the budget. Returns true if it is `ready` and may read.
bool UnixConnection::may_read(bool ready) {
  const auto budget = budget_.lock();
  if (!budget) return ready;
  if (!open()) return budget->may_read(*this, {});
  return budget->may_read(*this, {.buffered = input().size() + session.unstarted_bytes(),
                                  .started = session.started_bytes(),
                                  .wants_more = ready});
}

void UnixConnection::retry_reading() {
  const auto self = shared_from_this();
  on_room();
  flush();
}

void UnixConnection::on_stalled() {
  const auto self = shared_from_this();
  session.refuse(
      Code::overloaded,
      fmt::format("The rest of a request did not arrive within {} s, while other "
                  "clients waited for memory. It was not run. Connect and send it again.",
                  InputBudget::kStallMax.count()));
  may_read(false);
}

bool UnixConnection::start_next_line() {
  const Framing::Result next = framing_.next(input(), ended_);
  consume(next.consumed);
  switch (next.found) {
    case Framing::Found::line:
      session.start(next.line);
      return true;
    case Framing::Found::nothing:
      return false;
    case Framing::Found::too_long:
      session.refuse(Code::invalid_request, fmt::format("A request line must be at most {} bytes.",
                                                        limits::kRequestBytesMax));
      return false;
    case Framing::Found::too_deep:
      session.refuse(Code::invalid_request,
                     fmt::format("A request must be nested at most {} brackets deep.",
                                 limits::kRequestDepthMax));
      return false;
  }
  return false;
}

}  // namespace ptwop::rpc
