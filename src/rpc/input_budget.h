// Bounds the memory that the requests of all socket connections take together, from their first
// byte until their response. It delays only the connections that send large requests.
#pragma once
#include <algorithm>
#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <list>
#include <memory>
#include <utility>
#include <vector>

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
  bool may_read(Client& client, const Use& use) {
    const size_t before = std::exchange(client.buffered_, use.buffered);
    buffered_ += use.buffered - before;
    const size_t started = state->started;
    if (started < kInputBytesMax) full_ = {};
    state->is_exhausted = full_ >= kExhaustedAfter;
    if (!use.wants_more || use.buffered + use.started <= kFreeBytes ||
        buffered_ + started < kInputBytesMax) {
      stop_waiting(client);
      return use.wants_more;
    }
    if (use.buffered < before) stop_waiting(client);  // it has completed a request: others go first
    if (!std::exchange(client.waits_, true)) waiting_.push_back(&client);
    schedule_retry();
    if (finishing_ != &client) return false;
    const bool room = started < kInputBytesMax * (state->is_exhausted ? 2 : 1);
    if (use.buffered > before || !room) stalled_ = {};
    return room;
  }

  /// Shared with the sessions, which may outlive the budget.
  struct State {
    std::atomic<size_t> started = 0;  ///< Bytes of all requests that have no response yet.
    /// Requests that wait have used up the budget. Reading then continues, so that a request can
    /// end their wait, and sessions refuse further large ones that would wait too.
    bool is_exhausted = false;
  };
  const std::shared_ptr<State> state = std::make_shared<State>();

 private:
  /// Requests release their memory on any thread, so waiting connections are polled.
  static constexpr std::chrono::milliseconds kRetryInterval{2}, kExhaustedAfter{500};

  void stop_waiting(Client& client) {
    if (!std::exchange(client.waits_, false)) return;
    waiting_.remove(&client);
    if (finishing_ == &client) finishing_ = nullptr;
  }
  void schedule_retry() {
    if (std::exchange(scheduled_, true)) return;
    timer_.expires_after(kRetryInterval);
    timer_.async_wait([weak = weak_from_this()](boost::system::error_code) {
      if (const auto self = weak.lock()) self->retry();
    });
  }

  void retry() {
    scheduled_ = false;
    const auto unfinished = [](const Client* client) { return client->buffered_ > 0; };
    stalled_ += kRetryInterval;
    full_ += kRetryInterval;  // may_read() resets it
    if (finishing_ && stalled_ > kStallMax && waiting_.size() > 1) finishing_->on_stalled();
    if (const auto next = std::ranges::find_if(waiting_, unfinished);
        !finishing_ && next != waiting_.end()) {
      finishing_ = *next;
      stalled_ = {};
    }
    // A copy, because a client may stop waiting. It cannot affect other clients.
    for (Client* client : std::vector(waiting_.begin(), waiting_.end())) client->retry_reading();
  }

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
