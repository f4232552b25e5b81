// One connection on the loop (a unix socket or a TCP one): bytes in, bytes out, with bounds on
// both.
#pragma once
#include <cstddef>
#include <memory>
#include <string_view>

#include "net/connection.h"

namespace boost::asio {
class io_context;
}

namespace ptwop::net {

/// Derive from it to give the bytes a meaning. All on the loop's thread; kept alive by what is
/// under way on the socket and by whoever holds a shared_ptr. Reading goes on until it is paused:
/// the deriving class bounds what it leaves unconsumed.
class UnixStream : public Connection {
 public:
  UnixStream(boost::asio::io_context& loop, int fd);  ///< Owns the connected socket.
  ~UnixStream() override;

  void start();  ///< Once, when a shared_ptr holds it.
  void flush() override;
  void finish() override;  ///< The other side can still read what was sent.
  void close();            ///< At once.
  bool closed() const;
  /// After this call, the other side sees the end of the stream only when this process exits.
  void keep_open_until_exit();

 protected:
  virtual void on_input() = 0;   ///< More input. A flush follows by itself.
  virtual void on_end() = 0;     ///< The other side will send no more; it may still read.
  virtual void on_closed() = 0;  ///< Once.

  std::string_view input()
      const;  ///< What came and is not consumed: valid until on_… returns or reading resumes.
  void consume(size_t bytes);
  void pause_reading(bool paused);
  /// As `on_end` says it, also while reading is paused.
  bool other_side_ended() const;
  /// Calls `on_hang_up` once the other side can neither send nor read, also while reading is
  /// paused. From then on output is discarded; input that was sent before can still be read.
  /// A unix socket reports this when its peer closes. TCP reports it only after data was sent to a
  /// peer that has closed. Further calls do nothing.
  void watch_for_hang_up();
  virtual void on_hang_up() {}

 private:
  struct Io;
  std::unique_ptr<Io> io_;
};

}  // namespace ptwop::net
