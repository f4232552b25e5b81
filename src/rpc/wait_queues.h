// A session's requests that may wait, in one queue for each thing that they wait for. A queue runs
// a few requests at a time and parks the others as text. See README.md.
#pragma once
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/json.h"
#include "rpc/backend.h"
#include "rpc/mailbox.h"
#include "rpc/request.h"

namespace ptwop::rpc {

/// A connection's large responses cannot be counted as unread while they are being produced, so
/// only this many are: in each queue, and among the requests that do not wait.
inline constexpr size_t kLargeInFlightMax = 4;

struct Wait {
  uint64_t queue = 0;  ///< Never 0.
  uint64_t timeout_ms = 0;
  bool ends_wait = false;  ///< Other requests may be waiting for this one.
  int holds = 0;           ///< 1 if it begins a transaction or takes a lock, -1 if it ends one.
};

/// The longest time for which the request is willing to wait.
uint64_t patience_ms(const Method& method, const Bound& bound);

/// Returns nothing if the request never waits, or is invalid.
std::optional<Wait> wait_of(const Backend& backend, const json::Value& request);

class WaitQueues {
 public:
  static constexpr uint64_t kTickMs = 100;

  struct Parked {
    std::string source;
    uint64_t batch = 0;
    Wait wait;
    uint64_t since_ms = 0;
  };

  /// `bytes_of_all` counts the requests of all sessions, and will include the parked ones.
  explicit WaitQueues(std::shared_ptr<std::atomic<size_t>> bytes_of_all)
      : bytes_of_all_(std::move(bytes_of_all)) {}
  ~WaitQueues() { *bytes_of_all_ -= bytes_; }
  WaitQueues(const WaitQueues&) = delete;
  WaitQueues& operator=(const WaitQueues&) = delete;

  size_t size() const { return parked_ + started_; }
  size_t started() const { return started_; }
  /// Whether a request waits for an event, such as a change, instead of for its turn.
  bool waits_for_event() const { return started_ > large_started_; }
  size_t parked() const { return parked_; }
  size_t parked_bytes() const { return bytes_; }
  size_t large_started() const { return large_started_; }

  /// Whether a new request may start at once. `crowded`: the daemon is short of memory.
  bool has_place(const Wait& wait, bool crowded) const;
  void park(std::string_view source, uint64_t batch, const Wait& wait);
  /// Removes a parked request that its queue can run now, and that `has_room` accepts.
  std::optional<Parked> unpark(bool crowded, const std::function<bool(const Parked&)>& has_room);
  void on_started(uint64_t queue, AnswerSize size);
  void on_answer(const Answer& answer);
  /// Advances the time by kTickMs. Removes the requests whose queue has made no progress for the
  /// length of their timeout.
  std::vector<Parked> tick();

 private:
  struct Queue {
    std::deque<Parked> parked;
    size_t started = 0, large_started = 0;
    uint64_t progress_ms = 0;  ///< The time of the last response that was no timeout.
    bool empty() const { return parked.empty() && started == 0; }
  };

  bool has_place(size_t large_in_queue, const Wait& wait, bool crowded) const;
  Parked take(Parked& request);

  std::map<uint64_t, Queue> queues_;
  size_t parked_ = 0, started_ = 0, large_started_ = 0, bytes_ = 0;
  std::shared_ptr<std::atomic<size_t>> bytes_of_all_;
  uint64_t now_ms_ = 0;
};

}  // namespace ptwop::rpc
