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
  if (ended_ && input().empty() && session.idle()) return finish();
  // A client that closed its socket gets no responses, but every request that it sent is started.
  if (ended_ && input().empty() && session.hung_up() && !session.batch_left()) return close();
  if (ended_ || !ready) watch_for_hang_up();  // no read is pending to detect it
  pause_reading(!ready);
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
