// The daemon's JSON-RPC server on a unix socket.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "rpc/backend.h"
#include "rpc/session.h"

namespace boost::asio {
class io_context;
}

namespace ptwop::rpc {

inline constexpr size_t kConnectionsMax = 512;

/// All on the loop's thread.
class Server {
 public:
  /// `backend` outlives it. Who comes when there are `connections_max` is told so and let go.
  Server(boost::asio::io_context& loop, Backend& backend, size_t connections_max = kConnectionsMax);
  ~Server();  ///< Closes.
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Errors: `exists` (somebody answers there: exit 73), `invalid_params` (wrong path or folder:
  /// exit 78), `internal`.
  Result<void> listen(const std::string& path);
  /// Lets in whom the socket's folder is open to by now. Errors as above, without `exists`.
  Result<void> follow_folder();
  /// A listening socket that systemd made.
  Result<void> adopt(int fd);

  /// For who is connected too: a request that has not begun needs the new role, and who has none
  /// any more is cut off.
  void set_clients(Clients clients);

  /// Runs what answers many requests on another thread: the answers come to the loop at once.
  void together(const std::function<void()>& answering);

  /// Takes no new connections and removes the socket.
  void stop_listening();
  /// Call before `close` if the process is about to exit. The clients that have requested the stop
  /// then stay connected until the exit, which tells them that the data folder is free.
  void keep_stop_requesters_connected();
  /// Ends every connection once what was answered is sent, within a second: who has not read it by
  /// then is cut off. Answers that come later are dropped.
  void close();
  /// For sessions that come another way; good as long as the server is.
  SessionPart part() const;
  size_t connections() const;

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace ptwop::rpc
