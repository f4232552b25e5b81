// The transport-independent interface through which request handlers write to a client connection.
#pragma once
#include <atomic>
#include <cstddef>
#include <memory>
#include <string>

namespace ptwop::net {

/// Use on the event loop thread only, except open(). The accessors are non-virtual because every
/// request calls them.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection() = default;
  virtual ~Connection() = default;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  bool open() const { return open_; }  ///< False once finished or closed. Thread-safe.
  std::string& out() { return out_; }  ///< The output buffer, which flush() sends.
  size_t unsent() const { return out_.size() - sent_; }

  virtual void flush() = 0;    ///< Sends what fits now, and the rest asynchronously.
  virtual void finish() = 0;   ///< Sends the remaining output, then closes the connection.
  virtual void on_room() = 0;  ///< Signals free capacity for more output or more requests.

 protected:
  std::atomic<bool> open_ = true;
  std::string out_;
  size_t sent_ = 0;  ///< Bytes of `out_` that were already sent.
};

}  // namespace ptwop::net
