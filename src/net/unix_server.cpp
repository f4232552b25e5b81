#include "net/unix_server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <cstring>
#include <optional>
#include <vector>

#include "base/files.h"
#include "base/log.h"
#include "net/once_a_minute.h"

namespace ptwop::net {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using Protocol = asio::local::stream_protocol;

constexpr auto kAcceptPause = std::chrono::milliseconds(100);

template <class... Arguments>
Error configuration(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
  return fail(Code::invalid_params, fmt::format(format, std::forward<Arguments>(arguments)...));
}

std::string folder_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

/// Makes the folder, and those above it, where they are missing.
Result<void> make_folders(const std::string& folder) {
  if (mkdir(folder.c_str(), 0700) == 0 || errno == EEXIST) return {};
  if (errno == ENOENT && folder != folder_of(folder)) {
    PTWOP_CHECK(make_folders(folder_of(folder)));
    if (mkdir(folder.c_str(), 0700) == 0 || errno == EEXIST) return {};
  }
  return configuration("Cannot create the socket's folder {}: {}.", folder, strerror(errno));
}

Result<struct stat> checked_folder(const std::string& folder) {
  struct stat info {};
  if (stat(folder.c_str(), &info) != 0)
    return configuration("The socket's folder {} cannot be read: {}.", folder, strerror(errno));
  if (!S_ISDIR(info.st_mode)) return configuration("{} is not a folder.", folder);
  if (info.st_uid != geteuid())
    return configuration(
        "The socket's folder {} belongs to another user (uid {}): choose one of your own.", folder,
        info.st_uid);
  if (info.st_mode & 0027)
    return configuration(
        "The socket's folder {} has mode {:04o}: make it 0700 (or 0750 for a group), or choose "
        "another.",
        folder, info.st_mode & 07777);
  return info;
}

sockaddr_un address_of(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  return address;
}

/// Removes what an ended daemon left behind. Anything but a socket that nobody listens on stays.
Result<void> clear_stale(const std::string& path) {
  struct stat info {};
  if (lstat(path.c_str(), &info) != 0) {
    if (errno == ENOENT) return {};
    return configuration("Cannot stat {}: {}.", path, strerror(errno));
  }
  if (!S_ISSOCK(info.st_mode))
    return configuration("{} exists and is not a socket. It was not changed.", path);
  const files::Fd probe(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const sockaddr_un address = address_of(path);
  // A full backlog (EAGAIN) is somebody alive, too.
  if (connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
      errno == EAGAIN)
    return fail(Code::exists,
                "Another daemon is listening on {}: stop it first, or choose another socket.",
                path);
  if (errno != ECONNREFUSED && errno != ENOENT)
    return configuration("Cannot check whether {} is in use: {}.", path, strerror(errno));
  if (unlink(path.c_str()) != 0 && errno != ENOENT)
    return configuration("The stale socket {} cannot be removed: {}.", path, strerror(errno));
  return {};
}

Result<files::Fd> bind_at(const std::string& path) {
  files::Fd made(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!made) return fail(Code::internal, "Cannot create a socket: {}.", strerror(errno));
  const sockaddr_un address = address_of(path);
  const mode_t before = umask(0177);
  const int bound = bind(made.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address);
  const int why = errno;
  umask(before);
  if (bound != 0 && why == EADDRINUSE)
    return fail(Code::exists, "Another daemon has just taken {}.", path);
  if (bound != 0) return configuration("Cannot create the socket {}: {}.", path, strerror(why));
  if (::listen(made.get(), SOMAXCONN) != 0)
    return fail(Code::internal, "Cannot listen on {}: {}.", path, strerror(errno));
  return made;
}

/// Gives the socket to the folder's group. It mostly is that one's already, and a service may be
/// forbidden to change it.
Result<void> open_to_group(const std::string& path, gid_t group) {
  struct stat info {};
  const bool given = lstat(path.c_str(), &info) == 0 && info.st_gid == group;
  if ((!given && chown(path.c_str(), static_cast<uid_t>(-1), group) != 0) ||
      chmod(path.c_str(), 0660) != 0)
    return configuration("Cannot assign the socket {} to its folder's group: {}.", path,
                         strerror(errno));
  return {};
}

/// Its first group and all others.
std::vector<uint32_t> groups_of(int fd, gid_t first) {
  std::vector<gid_t> groups(64);
  auto size = static_cast<socklen_t>(groups.size() * sizeof(gid_t));
  int got = getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size);
  if (got != 0 && errno == ERANGE) {
    groups.resize(size / sizeof(gid_t));
    got = getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size);
  }
  groups.resize(got == 0 ? size / sizeof(gid_t) : 0);
  groups.push_back(first);
  return groups;
}

Peer peer_of(int fd, std::optional<gid_t> group) {
  ucred credentials{};
  socklen_t size = sizeof credentials;
  if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0)
    return {UINT32_MAX, {}, false, false};
  Peer peer{.uid = credentials.uid, .gids = groups_of(fd, credentials.gid), .pid = credentials.pid};
  peer.own = credentials.uid == geteuid() || credentials.uid == 0;
  peer.of_group = group && std::ranges::find(peer.gids, *group) != peer.gids.end();
  return peer;
}

}  // namespace

struct UnixServer::Impl : std::enable_shared_from_this<Impl> {
  Impl(asio::io_context& loop, OnAccept handler)
      : acceptor(loop), pause(loop), on_accept(std::move(handler)) {}

  Result<void> start(files::Fd socket) {
    error_code error;
    acceptor.assign(Protocol(), socket.get(), error);
    if (error) return fail(Code::internal, "The socket cannot be used: {}.", error.message());
    socket.release();
    accept();
    return {};
  }

  void accept() {
    acceptor.async_accept([self = shared_from_this()](error_code error, Protocol::socket socket) {
      if (!self->acceptor.is_open()) return;
      if (error) return self->accept_failed(error);
      const int fd = socket.release();
      fcntl(fd, F_SETFD, FD_CLOEXEC);
      self->on_accept(fd, peer_of(fd, self->group));
      if (self->acceptor.is_open()) self->accept();
    });
  }

  /// Out of descriptors or memory: the connection waits in the kernel's queue, and asking again at
  /// once would spin.
  void accept_failed(error_code error) {
    if (const auto times = failures.due())
      log::warn("net", "cannot accept connections",
                {{"error", error.message()}, {"times", *times}});
    pause.expires_after(kAcceptPause);
    pause.async_wait([self = shared_from_this()](error_code cancelled) {
      if (!cancelled && self->acceptor.is_open()) self->accept();
    });
  }

  void close() {
    error_code ignored;
    acceptor.close(ignored);
    pause.cancel();
    struct stat info {};
    if (!made_path.empty() && lstat(made_path.c_str(), &info) == 0 && info.st_dev == made.st_dev &&
        info.st_ino == made.st_ino)
      unlink(made_path.c_str());
    made_path.clear();
  }

  Protocol::acceptor acceptor;
  asio::steady_timer pause;
  OnceAMinute failures;
  OnAccept on_accept;
  std::optional<gid_t> group;  ///< Whose members may connect too.
  std::string made_path;       ///< Empty: none of ours.
  struct stat made {};
};

UnixServer::UnixServer(asio::io_context& loop, OnAccept on_accept)
    : impl_(std::make_shared<Impl>(loop, std::move(on_accept))) {}
UnixServer::~UnixServer() { close(); }
void UnixServer::close() { impl_->close(); }

Result<void> UnixServer::listen(const std::string& path) {
  if (path.empty() || path.size() > kSocketPathBytesMax || path.find('\0') != std::string::npos)
    return configuration(
        "A socket path must be 1 to {} bytes long, but {} has {}: choose a shorter one.",
        kSocketPathBytesMax, path, path.size());
  PTWOP_CHECK(make_folders(folder_of(path)));
  PTWOP_CHECK(checked_folder(folder_of(path)));
  PTWOP_CHECK(clear_stale(path));
  PTWOP_TRY(files::Fd socket, bind_at(path));
  impl_->made_path = path;
  lstat(path.c_str(), &impl_->made);
  PTWOP_CHECK(follow_folder());
  return impl_->start(std::move(socket));
}

Result<void> UnixServer::follow_folder() {
  const std::string& path = impl_->made_path;
  if (path.empty()) return {};
  PTWOP_TRY(const struct stat folder, checked_folder(folder_of(path)));
  std::optional<gid_t> group;
  if (folder.st_mode & 0050) {
    PTWOP_CHECK(open_to_group(path, folder.st_gid));
    group = folder.st_gid;
  } else if (chmod(path.c_str(), 0600) != 0) {
    return configuration("Cannot restrict access to the socket {}: {}.", path, strerror(errno));
  }
  impl_->group = group;
  return {};
}

Result<void> UnixServer::adopt(int fd) {
  files::Fd socket(fd);
  sockaddr_un address{};
  socklen_t size = sizeof address;
  int listening = 0;
  socklen_t flag_size = sizeof listening;
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) != 0 ||
      address.sun_family != AF_UNIX ||
      getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listening, &flag_size) != 0 || !listening)
    return configuration("The socket that was passed in is not a listening unix socket.");
  fcntl(fd, F_SETFD, FD_CLOEXEC);
  const std::string path = size > offsetof(sockaddr_un, sun_path) ? address.sun_path : "";
  struct stat folder {
  }, file{};
  if (!path.empty() && stat(folder_of(path).c_str(), &folder) == 0 &&
      stat(path.c_str(), &file) == 0 && (folder.st_mode & 0077) == 0050 && (file.st_mode & 0020))
    impl_->group = file.st_gid;
  return impl_->start(std::move(socket));
}

}  // namespace ptwop::net
