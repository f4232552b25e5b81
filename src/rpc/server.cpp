#include "rpc/server.h"

#include <fmt/format.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <unordered_set>
#include <vector>

#include "engine/engine.h"
#include "net/unix_server.h"
#include "net/unix_stream.h"
#include "rpc/framing.h"

namespace ptwop::rpc {

namespace {

// At the end: how often it is seen who has been sent everything, and how many times before the rest
// is cut off.
constexpr auto kEndCheckTime = std::chrono::milliseconds(50);
constexpr int kEndChecks = 20;
constexpr size_t kPartingMax = 16;
// Flush once this much output is buffered, so that the client can process early responses while
// later requests are still running.
constexpr size_t kEarlyBytes = 4 << 10;

/// A connection on the unix socket. Each request, batch and response is one line.
class UnixConnection final : public net::UnixStream, private InputBudget::Client {
 public:
  UnixConnection(boost::asio::io_context& loop, int fd, net::Peer who, const SessionPart& part,
                 std::weak_ptr<InputBudget> budget)
      : UnixStream(loop, fd),
        peer(std::move(who)),
        session(*this, part),
        budget_(std::move(budget)) {
    session.set_pid(peer.pid);
  }

  const net::Peer peer;
  Session session;
  std::function<void()> on_left;  ///< Called when the client has finished sending.
  std::function<void()> on_gone;  ///< Called once, when the connection is closed.

 private:
  void on_input() override { on_room(); }
  void on_end() override {
    ended_ = true;
    on_room();
    if (on_left) on_left();
  }
  /// Starts as many buffered requests as the session accepts. Applies backpressure by pausing reads
  /// while the session is full.
  void on_room() override {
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

  void on_closed() override {
    may_read(false);
    if (on_gone) std::exchange(on_gone, nullptr)();
  }
  void on_hang_up() override {
    session.hang_up();
    on_room();
  }
  void retry_reading() override {
    const auto self = shared_from_this();
    on_room();
    flush();
  }
  void on_stalled() override {
    const auto self = shared_from_this();
    session.refuse(
        Code::overloaded,
        fmt::format("The rest of a request did not arrive within {} s, while other "
                    "clients waited for memory. It was not run. Connect and send it again.",
                    InputBudget::kStallMax.count()));
    may_read(false);
  }

  bool start_next_line() {
    const Framing::Result next = framing_.next(input(), ended_);
    consume(next.consumed);
    switch (next.found) {
      case Framing::Found::line:
        session.start(next.line);
        return true;
      case Framing::Found::nothing:
        return false;
      case Framing::Found::too_long:
        session.refuse(Code::invalid_request,
                       fmt::format("The request is too large, and was not run. A value may have {} "
                                   "KiB, a SQL row 1 MiB, and a whole request at most {} bytes.",
                                   limits::kValueBytesMax >> 10, limits::kRequestBytesMax));
        return false;
      case Framing::Found::too_deep:
        session.refuse(Code::invalid_request,
                       fmt::format("A request must be nested at most {} brackets deep.",
                                   limits::kRequestDepthMax));
        return false;
    }
    return false;
  }

  /// Reports the connection's memory use to the budget. Returns true if it is `ready` and may read.
  bool may_read(bool ready) {
    const auto budget = budget_.lock();
    if (!budget) return ready;
    if (!open()) return budget->may_read(*this, {});
    return budget->may_read(*this, {.buffered = input().size() + session.unstarted_bytes(),
                                    .started = session.started_bytes(),
                                    .wants_more = ready});
  }

  std::weak_ptr<InputBudget> budget_;  ///< Weak, because a connection may outlive the server.
  Framing framing_;
  bool ended_ = false;  ///< The input has reached end of file.
};

}  // namespace

struct Server::Impl : std::enable_shared_from_this<Impl> {
  Impl(boost::asio::io_context& io_context, Backend& its_backend, size_t most)
      : loop(io_context),
        backend(its_backend),
        connections_max(most),
        end_timer(io_context),
        mailbox(std::make_shared<Mailbox>(io_context, stats)),
        dispatcher(backend, mailbox, stats),
        listener(io_context, [this](int fd, const net::Peer& peer) { accept(fd, peer); }) {}

  void accept(int fd, const net::Peer& peer) {
    auto connection = std::make_shared<UnixConnection>(
        loop, fd, peer, SessionPart{dispatcher, stats, pending_of_all, after_tick, budget->state},
        budget);
    if (!admit(*connection)) return;
    if (connections.size() >= connections_max) return turn_away(*connection);
    UnixConnection* key = connection.get();
    connections.insert(connection);
    stats.connections = connections.size();
    // Weak: a connection may outlive the server while its last answers are sent.
    connection->on_left = [weak = weak_from_this(), key] {
      if (const auto self = weak.lock()) self->let_go(*key);
    };
    connection->on_gone = [weak = weak_from_this(), key] {
      const auto self = weak.lock();
      if (!self) return;
      self->let_go(*key);
      std::erase_if(self->connections, [key](const auto& held) { return held.get() == key; });
      self->stats.connections = self->connections.size();
      if (self->connections.empty()) self->end_timer.cancel();
    };
    connection->start();
  }

  /// What it held is held no more, also while something of it is still to be answered.
  void let_go(UnixConnection& connection) const {
    if (connection.session.end()) backend.submit([](engine::Engine& engine) { engine.on_ended(); });
  }

  /// Most may still send what they are at, to see a clean end. Of a crowd that would take up the
  /// files that the others need.
  void turn_away(UnixConnection& connection) {
    const bool crowd = parting >= kPartingMax;
    ++parting;
    connection.on_gone = [weak = weak_from_this()] {
      if (const auto self = weak.lock()) --self->parting;
    };
    connection.session.refuse(
        Code::overloaded,
        fmt::format("Too many connections ({}). Close some and try again.", connections.size()));
    if (crowd) connection.close();
  }

  /// By the rules as they are now. False: it was refused.
  bool admit(UnixConnection& connection) const {
    const auto role = backend.clients.role_of(connection.peer);
    if (role)
      connection.session.set_role(*role);
    else
      connection.session.refuse(Code::not_permitted,
                                "The user of this process may not use this daemon.");
    return role.has_value();
  }

  void close() {
    listener.close();
    mailbox->close();
    for (const auto& connection : all()) connection->finish();
    end_rest(kEndChecks);
  }

  /// Meanwhile what clients still send is thrown away, so that most of them see a clean end.
  void end_rest(int checks) {
    if (connections.empty()) return;
    end_timer.expires_after(kEndCheckTime);
    end_timer.async_wait([self = shared_from_this(), checks](boost::system::error_code cancelled) {
      if (cancelled) return;
      for (const auto& connection : self->all())
        if (checks == 1 || connection->unsent() == 0) connection->close();
      self->end_rest(checks - 1);
    });
  }

  /// A copy: connections leave the set as they close.
  std::vector<std::shared_ptr<UnixConnection>> all() const {
    return {connections.begin(), connections.end()};
  }

  boost::asio::io_context& loop;
  Backend& backend;
  const size_t connections_max;
  size_t parting = 0;  ///< Who was turned away and is not gone yet.
  boost::asio::steady_timer end_timer;
  Stats stats;
  std::shared_ptr<Mailbox> mailbox;
  Dispatcher dispatcher;
  const std::shared_ptr<InputBudget> budget = std::make_shared<InputBudget>(loop);
  std::unordered_set<std::shared_ptr<UnixConnection>> connections;
  const std::function<size_t()> pending_of_all = [this] {
    size_t sum = 0;
    for (const auto& connection : connections) sum += connection->session.pending();
    return sum;
  };
  const std::function<void(std::function<void()>)> after_tick = [&loop = loop](auto job) {
    const auto timer = std::make_shared<boost::asio::steady_timer>(
        loop, std::chrono::milliseconds(WaitQueues::kTickMs));
    timer->async_wait([timer, job](boost::system::error_code) { job(); });
  };
  net::UnixServer listener;
};

Server::Server(boost::asio::io_context& loop, Backend& backend, size_t connections_max)
    : impl_(std::make_shared<Impl>(loop, backend, connections_max)) {}
Server::~Server() { impl_->close(); }
Result<void> Server::listen(const std::string& path) { return impl_->listener.listen(path); }
Result<void> Server::follow_folder() { return impl_->listener.follow_folder(); }
Result<void> Server::adopt(int fd) { return impl_->listener.adopt(fd); }
void Server::set_clients(Clients clients) {
  impl_->backend.clients = std::move(clients);
  for (const auto& connection : impl_->all()) impl_->admit(*connection);
}
void Server::together(const std::function<void()>& answering) {
  impl_->mailbox->together(answering);
}
void Server::stop_listening() { impl_->listener.close(); }
void Server::keep_stop_requesters_connected() {
  for (const auto& connection : impl_->connections)
    if (connection->session.awaits_exit()) connection->keep_open_until_exit();
}
void Server::close() { impl_->close(); }
SessionPart Server::part() const {
  return {impl_->dispatcher, impl_->stats, impl_->pending_of_all, impl_->after_tick};
}
size_t Server::connections() const { return impl_->connections.size(); }

}  // namespace ptwop::rpc
