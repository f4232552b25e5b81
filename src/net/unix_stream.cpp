#include "net/unix_stream.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cassert>
#include <cstring>

namespace ptwop::net {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using AnyStream = asio::generic::stream_protocol;
// Of the one loop that there is: for any executor it costs more at each read.
using Socket = asio::basic_stream_socket<AnyStream, asio::io_context::executor_type>;

constexpr size_t kInputBytesStart = 16 << 10;
constexpr size_t kInputBytesKept = 64 << 10;  ///< A bigger buffer is given back when it is empty.
constexpr size_t kOutputBytesKept = 256 << 10;
// After the last answer: what the other side is still sending is thrown away for a moment, since
// closing with unread input would reset the connection under its hands.
constexpr size_t kLingerBytesMax = 16 << 20;
constexpr auto kLingerTime = std::chrono::seconds(1);

}  // namespace

struct UnixStream::Io {
  Io(UnixStream& owner, asio::io_context& loop, int fd)
      : stream(owner), socket(loop), linger(loop) {
    error_code error;
    socket.assign(AnyStream(AF_UNSPEC, SOCK_STREAM), fd, error);
    if (!error) socket.non_blocking(true, error);
    closed = bool(error);
    stream.open_ = !closed;
  }

  void make_room() {
    if (begin == end) begin = end = 0;
    if (capacity - end >= kInputBytesStart / 2) return;
    if (begin > 0) {
      std::memmove(in.get(), in.get() + begin, end - begin);
      end -= std::exchange(begin, 0);
    }
    if (capacity - end < kInputBytesStart / 2) reallocate(std::max(kInputBytesStart, capacity * 2));
  }

  /// Releases the memory of a large request once it has been consumed.
  void shrink() {
    if (capacity <= kInputBytesKept || end - begin > capacity / 4 || (begin == 0 && end > 0))
      return;
    reallocate(std::max(kInputBytesStart, 2 * (end - begin)));
  }

  void reallocate(size_t size) {
    auto next = std::make_unique_for_overwrite<char[]>(size);
    if (end > begin) std::memcpy(next.get(), in.get() + begin, end - begin);
    end -= std::exchange(begin, 0);
    in = std::move(next);
    capacity = size;
  }

  void read() {
    if (reading || ended || closed) return;
    shrink();
    if (paused && stream.open_) return;
    reading = true;
    make_room();
    socket.async_read_some(asio::buffer(in.get() + end, capacity - end),
                           [this, self = stream.shared_from_this()](error_code error, size_t size) {
                             on_read(error, size);
                           });
  }

  void on_read(error_code error, size_t size) {
    reading = false;
    if (closed) return;
    if (error && error != asio::error::eof) return stream.close();
    if (!stream.open_) return discard(error, size);
    end += size;
    if (error) {
      ended = true;
      stream.on_end();
    } else {
      stream.on_input();
    }
    stream.flush();
    read();
  }

  void discard(error_code error, size_t size) {
    lingered += size;
    ended = bool(error);
    if (shut && (ended || lingered > kLingerBytesMax)) return stream.close();
    read();
  }

  void flush() {
    if (closed || waiting) return;
    std::string& out = stream.out_;
    if (hung_up) stream.sent_ = out.size();
    while (stream.unsent() > 0) {
      error_code error;
      stream.sent_ +=
          socket.write_some(asio::buffer(out.data() + stream.sent_, stream.unsent()), error);
      if (error == asio::error::would_block) return wait_for_room();
      if (error) return stream.close();
    }
    stream.sent_ = 0;
    out.clear();
    if (out.capacity() > kOutputBytesKept) out.shrink_to_fit();
    if (!stream.open_) shut_down();
  }

  void wait_for_room() {
    if (stream.sent_ > stream.out_.size() / 2) stream.out_.erase(0, std::exchange(stream.sent_, 0));
    waiting = true;
    socket.async_wait(Socket::wait_write, [this, self = stream.shared_from_this()](error_code) {
      waiting = false;
      flush();
      if (!stream.open_) return;
      stream.on_room();
      flush();
      read();
    });
  }

  /// Whether the socket reports one of `events`, a hang-up or an error.
  bool reports(short events) {
    pollfd one{socket.native_handle(), events, 0};
    return ::poll(&one, 1, 0) > 0;
  }

  void watch_for_hang_up() {
    if (closed || std::exchange(watching, true)) return;
    // This wait also ends on urgent data, which is not a hang-up.
    socket.async_wait(Socket::wait_error, [this, self = stream.shared_from_this()](error_code) {
      if (closed || !reports(0)) return;
      hung_up = true;
      stream.on_hang_up();
    });
  }

  void shut_down() {
    if (shut) return;
    shut = true;
    if (ended) return stream.close();
    error_code ignored;
    if (!kept_open) socket.shutdown(Socket::shutdown_send, ignored);
    linger.expires_after(kLingerTime);
    linger.async_wait([this, self = stream.shared_from_this()](error_code cancelled) {
      if (!cancelled) stream.close();
    });
    read();
  }

  UnixStream& stream;
  Socket socket;
  asio::steady_timer linger;
  std::unique_ptr<char[]> in;
  size_t capacity = 0, begin = 0, end = 0;
  size_t lingered = 0;
  bool reading = false, paused = false, waiting = false;
  bool ended = false, shut = false, closed = false;
  bool watching = false, hung_up = false, kept_open = false;
};

UnixStream::UnixStream(asio::io_context& loop, int fd)
    : io_(std::make_unique<Io>(*this, loop, fd)) {}
UnixStream::~UnixStream() = default;

void UnixStream::start() { io_->read(); }
void UnixStream::flush() { io_->flush(); }
bool UnixStream::closed() const { return io_->closed; }
std::string_view UnixStream::input() const {
  return {io_->in.get() + io_->begin, io_->end - io_->begin};
}

void UnixStream::consume(size_t bytes) {
  assert(bytes <= io_->end - io_->begin);
  io_->begin += bytes;
}

void UnixStream::pause_reading(bool paused) {
  const bool resumed = std::exchange(io_->paused, paused) && !paused;
  if (resumed) io_->read();
}

bool UnixStream::other_side_ended() const { return io_->ended || io_->reports(POLLRDHUP); }
void UnixStream::watch_for_hang_up() { io_->watch_for_hang_up(); }

void UnixStream::keep_open_until_exit() {
  // The duplicate is never closed.
  io_->kept_open = ::fcntl(io_->socket.native_handle(), F_DUPFD_CLOEXEC, 0) >= 0;
}

void UnixStream::finish() {
  if (!open_.exchange(false)) return;
  io_->begin = io_->end = 0;
  io_->flush();
}

void UnixStream::close() {
  if (io_->closed) return;
  io_->closed = true;
  open_ = false;
  error_code ignored;
  io_->socket.close(ignored);
  io_->linger.cancel();
  on_closed();
}

}  // namespace ptwop::net
