#include "rpc/server.h"

#include <fmt/format.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <unordered_set>
#include <vector>

#include "engine/engine.h"
#include "rpc/unix_connection.h"

namespace ptwop::rpc {

namespace {

// At the end: how often it is seen who has been sent everything, and how many times before the rest
// is cut off.
constexpr auto kEndCheckTime = std::chrono::milliseconds(50);
constexpr int kEndChecks = 20;
constexpr size_t kPartingMax = 16;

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
void Server::close() { impl_->close(); }
SessionPart Server::part() const {
  return {impl_->dispatcher, impl_->stats, impl_->pending_of_all, impl_->after_tick};
}
size_t Server::connections() const { return impl_->connections.size(); }

}  // namespace ptwop::rpc
