#include "ctl/client.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kChunkBytes = 256 << 10;

Error broken(std::string message) { return fail(Code::internal, std::move(message)); }

Error connection_lost(int error) {
  return broken(fmt::format("The connection was lost: {}.", std::strerror(error)));
}

/// A connected, non-blocking socket, or -errno.
int connected(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return -ENAMETOOLONG;
  path.copy(address.sun_path, path.size());
  files::Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd) return -errno;
  // Bounds connecting to a daemon that takes no connections; what follows does not block.
  const timeval limit{5, 0};
  ::setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  // A full backlog blocks here, and a signal interrupts that.
  while (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    if (errno != EINTR) return -errno;
  return ::fcntl(fd.get(), F_SETFL, O_NONBLOCK) == 0 ? fd.release() : -errno;
}

}  // namespace

Result<Answer> read_answer(std::string_view line) {
  auto parsed = json::parse(line, kDepthMax);
  if (!parsed) parsed = json::Value();
  const json::Value* result = parsed->find("result");
  const json::Value* error = parsed->find("error");
  const json::Value* id = parsed->find("id");
  if (!id || !result == !error || (error && !error->is(json::Kind::object)))
    return broken("The server on this socket does not speak JSON-RPC. Check that it is ptwopd.");
  return Answer{*id, result != nullptr, result ? *result : *error};
}

std::string request_line(int64_t id, std::string_view method, std::string_view params) {
  std::string line;
  json::Writer w(line);
  w.object().members("jsonrpc", "2.0", "id", id, "method", method);
  w.key("params").raw(params).end_object();
  return line;
}

std::optional<Client> Client::connect(const std::vector<std::string>& paths,
                                      std::vector<Tried>& tried) {
  tried.clear();
  for (const std::string& path : paths) {
    const int fd = connected(path);
    if (fd >= 0) return Client(fd, path);
    tried.push_back({path, -fd});
  }
  return std::nullopt;
}

void Client::queue(std::string_view line) {
  outgoing_.erase(0, sent_);
  sent_ = 0;
  outgoing_ += line;
  outgoing_ += '\n';
}

Result<void> Client::send_some() {
  while (has_unsent()) {
    const ssize_t count = ::send(fd(), outgoing_.data() + sent_, unsent_bytes(), MSG_NOSIGNAL);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return {};
    // A daemon that refuses and closes has said why: that is still there to read.
    if (count < 0 && (errno == EPIPE || errno == ECONNRESET)) {
      sent_ = outgoing_.size();
      return {};
    }
    if (count < 0) return connection_lost(errno);
    sent_ += static_cast<size_t>(count);
  }
  return {};
}

Result<void> Client::read_some() {
  if (taken_ > 0) {
    incoming_.erase(0, taken_);
    searched_ -= taken_;
    taken_ = 0;
  }
  const size_t before = incoming_.size();
  incoming_.resize(before + kChunkBytes);
  ssize_t count;
  do count = ::recv(fd(), incoming_.data() + before, kChunkBytes, 0);
  while (count < 0 && errno == EINTR);
  const int error = errno;
  incoming_.resize(before + static_cast<size_t>(std::max<ssize_t>(count, 0)));
  if (count == 0) return broken("The daemon closed the connection.");
  if (count < 0 && error != EAGAIN && error != EWOULDBLOCK) return connection_lost(error);
  if (incoming_.size() > kReplyBytesMax && incoming_.find('\n') == std::string::npos)
    return broken(fmt::format("The response is larger than {} MiB.", kReplyBytesMax >> 20));
  return {};
}

std::optional<std::string> Client::next_line() {
  const size_t end = incoming_.find('\n', searched_);
  if (end == std::string::npos) {
    searched_ = incoming_.size();
    return std::nullopt;
  }
  std::string line = incoming_.substr(taken_, end - taken_);
  taken_ = searched_ = end + 1;
  return line;
}

Result<Answer> Client::call(std::string_view method, std::string_view params, Time deadline) {
  const int64_t id = next_id_++;
  queue(request_line(id, method, params));
  for (;;) {
    PTWOP_TRY(Answer answer, receive(deadline));
    // An id of null: the request was refused before its id was read.
    if (answer.id.is(json::Kind::null) ||
        (answer.id.is(json::Kind::integer) && answer.id.integer == id))
      return answer;
  }
}

Result<int64_t> Client::send(std::string_view method, std::string_view params, Time deadline) {
  const int64_t id = next_id_++;
  queue(request_line(id, method, params));
  while (has_unsent()) PTWOP_CHECK(transfer(deadline));
  return id;
}

Result<Answer> Client::receive(Time deadline) {
  for (;;) {
    if (const auto line = next_line()) return read_answer(*line);
    PTWOP_CHECK(transfer(deadline));
  }
}

Result<void> Client::transfer(Time deadline) {
  const int64_t left = ms_until(deadline);
  if (left <= 0) return fail(Code::timed_out, "Timed out waiting for a response.");
  if (stop_ && *stop_) return fail(Code::shutting_down, "Interrupted.");
  pollfd ready{fd(), static_cast<short>(POLLIN | (has_unsent() ? POLLOUT : 0)), 0};
  const int count =
      ::poll(&ready, 1, static_cast<int>(std::min<int64_t>(left, stop_ ? 200 : 60'000)));
  if (count < 0 && errno != EINTR) return connection_lost(errno);
  if (count <= 0) return {};
  if (ready.revents & POLLOUT) PTWOP_CHECK(send_some());
  if (ready.revents & (POLLIN | POLLHUP | POLLERR)) PTWOP_CHECK(read_some());
  return {};
}

}  // namespace ptwop::ctl
