// TCP: what Kubo's p2p streams come out of and go into (on 127.0.0.1), and the HTTP server.
// Descriptors for net::UnixStream.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"

namespace boost::asio {
class io_context;
}

namespace ptwop::net {

/// On the loop's thread.
class TcpListener {
 public:
  /// Owns `fd` from here on.
  using OnAccept = std::function<void(int fd)>;
  TcpListener(boost::asio::io_context& loop, OnAccept on_accept);
  ~TcpListener();
  TcpListener(const TcpListener&) = delete;
  TcpListener& operator=(const TcpListener&) = delete;

  /// Port 0: a free one. Errors: exists (somebody listens there); invalid_params (no address of
  /// this machine); internal.
  Result<void> listen(const std::string& address = "127.0.0.1", uint16_t port = 0);
  void close();           ///< Takes no more.
  uint16_t port() const;  ///< 0 until it listens.

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

/// `done` gets the connected descriptor, or kubo_offline (nobody listens there) or timed_out.
void connect_loopback(boost::asio::io_context& loop, uint16_t port, uint64_t timeout_ms,
                      std::function<void(Result<int> fd)> done);

void close_fd(int fd);

/// A port that nobody listens on at the moment; 0 when there is none.
uint16_t free_loopback_port();

}  // namespace ptwop::net
