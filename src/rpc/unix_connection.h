// A JSON-RPC connection on the unix socket. Each request, batch and response is one line.
#pragma once
#include <functional>

#include "net/unix_server.h"
#include "net/unix_stream.h"
#include "rpc/framing.h"
#include "rpc/input_budget.h"
#include "rpc/session.h"

namespace ptwop::rpc {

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
  void on_end() override;
  void on_room() override;
  void on_closed() override;
  void on_hang_up() override;
  void retry_reading() override;
  void on_stalled() override;
  bool start_next_line();
  bool may_read(bool ready);

  std::weak_ptr<InputBudget> budget_;  ///< Weak, because a connection may outlive the server.
  Framing framing_;
  bool ended_ = false;  ///< The input has reached end of file.
};

}  // namespace ptwop::rpc
