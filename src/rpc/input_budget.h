// Bounds the memory that the requests of all socket connections take together, from their first
// byte until their response. It delays only the connections that send large requests.
#pragma once
#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <list>
#include <memory>

namespace ptwop::rpc {

/// Use on the event loop thread only.
///
/// A connection that holds at most kFreeBytes may always read. Others may read while all together
/// hold less than kInputBytesMax. Beyond that, unfinished requests are completed one at a time, in
/// arrival order, as earlier requests end.
class InputBudget : public std::enable_shared_from_this<InputBudget> {
 public:
  static constexpr size_t kFreeBytes = 64 << 10, kInputBytesMax = 24 << 20;
  /// A connection that others wait for is closed if it sends nothing for this long.
  static constexpr std::chrono::seconds kStallMax{5};

  class Client {
   public:
    virtual ~Client() = default;
    /// Called repeatedly after may_read() has returned false.
    virtual void retry_reading() = 0;
    /// The client has exceeded kStallMax, and must release its input.
    virtual void on_stalled() = 0;

   private:
    friend class InputBudget;
    size_t buffered_ = 0;
    bool waits_ = false;
  };

  struct Use {
    size_t buffered = 0;      ///< Bytes that were received and are not started yet.
    size_t started = 0;       ///< Bytes of requests that have no response yet.
    bool wants_more = false;  ///< The connection is ready for another request.
  };

  explicit InputBudget(boost::asio::io_context& loop) : timer_(loop) {}

  /// Records what `client` holds now, and returns whether it may read. A client must report an
  /// empty Use before it is destroyed.
  bool may_read(Client& client, const Use& use);

  /// Shared with the sessions, which may outlive the budget.
  struct State {
    std::atomic<size_t> started = 0;  ///< Bytes of all requests that have no response yet.
    /// Requests that wait have used up the budget. Reading then continues, so that a request can
    /// end their wait, and sessions refuse further large ones that would wait too.
    bool is_exhausted = false;
  };
  const std::shared_ptr<State> state = std::make_shared<State>();

 private:
  void stop_waiting(Client& client);
  void schedule_retry();
  void retry();

  boost::asio::steady_timer timer_;
  bool scheduled_ = false;
  size_t buffered_ = 0;
  std::list<Client*> waiting_;   ///< In arrival order.
  Client* finishing_ = nullptr;  ///< The waiting client that may complete its request.
  /// How long that client has sent nothing, counted in retries so that a busy loop adds no time.
  std::chrono::milliseconds stalled_{};
  std::chrono::milliseconds full_{};  ///< How long the started requests have filled the budget.
};

}  // namespace ptwop::rpc
