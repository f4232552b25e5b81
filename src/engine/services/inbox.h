// What waits for one channel's next job: clients' requests, and events such as peers' messages.
// Each kind stays in order. Requests may overtake events, but not the reverse.
#pragma once
#include <cstdint>
#include <functional>
#include <list>

namespace ptwop::engine {

class ChannelInbox {
 public:
  struct Task {
    std::function<void()> run;
    size_t message_bytes = 0;  ///< 0 unless it handles a peer's message.
    uint64_t order = 0;
  };

  void add_request(std::function<void()> run) { requests_.push_back({std::move(run), 0, ++last_}); }
  void add_event(std::function<void()> run, size_t message_bytes) {
    events_.push_back({std::move(run), message_bytes, ++last_});
    messages_ += message_bytes > 0;
    bytes_ += message_bytes;
  }

  bool empty() const { return requests_.empty() && events_.empty(); }
  bool has_request() const { return !requests_.empty(); }
  size_t messages() const { return messages_; }
  size_t bytes() const { return bytes_; }

  Task take_request() { return take(requests_); }
  Task take_oldest() {
    const bool is_request =
        events_.empty() || (has_request() && requests_.front().order < events_.front().order);
    return take(is_request ? requests_ : events_);
  }

 private:
  Task take(std::list<Task>& from) {
    Task task = std::move(from.front());
    from.pop_front();
    messages_ -= task.message_bytes > 0;
    bytes_ -= task.message_bytes;
    return task;
  }

  std::list<Task> requests_, events_;
  uint64_t last_ = 0;
  size_t messages_ = 0, bytes_ = 0;
};

}  // namespace ptwop::engine
