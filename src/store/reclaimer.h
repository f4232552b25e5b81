// A background thread that reclaims the disk space of erased data while commits and reads continue.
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
  /// Waits for the current run, if any, and joins the thread.
  void stop();
  /// Requests another run, after the pause that follows the previous one.
  void wake() { ask(Request::due); }
  void wake_at_once() { ask(Request::at_once); }

 private:
  enum class Request : uint8_t { idle, due, at_once, end };
  void ask(Request request);
  void run();

  const std::function<void()> reclaim_;
  std::mutex mutex_;
  std::condition_variable wakes_;
  Request request_ = Request::idle;
  std::thread thread_{[this] { run(); }};  ///< Declared last: it uses the other members.
};

}  // namespace ptwop::store
