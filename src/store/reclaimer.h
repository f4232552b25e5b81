// The thread on which the space of what was erased comes back, while commits and reads go on.
#pragma once
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>

namespace ptwop::store {

class Reclaimer {
 public:
  explicit Reclaimer(std::function<void()> reclaim) : reclaim_(std::move(reclaim)) {}
  /// Waits for what is under way.
  void stop();
  /// It is done once more, after a rest.
  void wake() { ask(Wish::due); }
  void wake_at_once() { ask(Wish::at_once); }

 private:
  enum class Wish : uint8_t { idle, due, at_once, end };
  void ask(Wish wish);
  void run();

  const std::function<void()> reclaim_;
  std::mutex mutex_;
  std::condition_variable wakes_;
  Wish wish_ = Wish::idle;
  std::thread thread_{[this] { run(); }};  ///< Last: it uses the rest.
};

}  // namespace ptwop::store
