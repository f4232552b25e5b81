// One connection to the unix socket: each line is a request or a batch, and so is each answer.
#pragma once
#include <functional>

#include "net/unix_server.h"
#include "net/unix_stream.h"
#include "rpc/framing.h"
#include "rpc/session.h"

namespace ptwop::rpc {

class UnixConnection final : public net::UnixStream {
 public:
  UnixConnection(boost::asio::io_context& loop, int fd, net::Peer who, const SessionPart& part)
      : UnixStream(loop, fd), peer(std::move(who)), session(*this, part) {}

  const net::Peer peer;
  Session session;
  std::function<void()> on_left;  ///< The client will say no more.
  std::function<void()> on_gone;  ///< Once, when it is closed.

 private:
  void on_input() override { on_room(); }
  void on_end() override;
  void on_room() override;
  void on_closed() override;
  void on_hang_up() override;
  bool start_next_line();

  Framing framing_;
  bool ended_ = false;  ///< Nothing more will be sent to us.
};

}  // namespace ptwop::rpc
