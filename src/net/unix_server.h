// The listening end of a unix socket: where it may stand, and who may
// connect (manual/protocol.md, "Finding the socket").
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"

namespace boost::asio {
class io_context;
}

namespace ptwop::net {

/// Longest path of a socket: `sockaddr_un` holds it with a closing zero.
inline constexpr size_t kSocketPathBytesMax = 107;

/// Who is at the other end, as the kernel says.
struct Peer {
  uint32_t uid = 0;
  std::vector<uint32_t> gids;  ///< All its groups.
  bool own = false;            ///< Our own uid, or root.
  /// The socket's folder is open to a group, and this is a member of the socket's group.
  bool of_group = false;
  int pid = 0;  ///< 0 if it is in another PID namespace.
};

/// All on the loop's thread. When descriptors run out it waits a moment and goes on.
class UnixServer {
 public:
  /// Owns `fd` from here on: a connected socket, close-on-exec.
  using OnAccept = std::function<void(int fd, const Peer& peer)>;

  UnixServer(boost::asio::io_context& loop, OnAccept on_accept);
  ~UnixServer();  ///< Closes.
  UnixServer(const UnixServer&) = delete;
  UnixServer& operator=(const UnixServer&) = delete;

  /// Makes the socket and accepts. A missing folder is made 0700; a folder that is not ours or is
  /// looser than 0750 is refused; a stale socket is replaced. Errors: `exists` (somebody answers
  /// there: exit 73), `invalid_params` (path or folder is wrong: exit 78), `internal`.
  Result<void> listen(const std::string& path);

  /// Lets the group of the socket's folder in, or nobody else, as the folder's mode says by now.
  /// Does nothing for a socket that `listen` did not make. Errors as there, without `exists`.
  Result<void> follow_folder();

  /// Accepts on a listening socket that systemd made. Its file is systemd's and stays.
  Result<void> adopt(int fd);

  /// Stops accepting and removes the socket that `listen` made, unless another stands there by now.
  void close();

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace ptwop::net
