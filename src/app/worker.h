// A thread that runs what it is given, in order.
#pragma once
#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "base/steady_clock.h"

namespace ptwop::app {

/// Takes all that waits at once, runs it, then calls `after_each_batch`, which says when it wants
/// to be called again at the latest although nothing came (mono ms; 0: never).
class Worker {
 public:
  using Job = std::function<void()>;
  using AfterBatch = std::function<uint64_t()>;

  Worker(const char* name, AfterBatch after_each_batch)
      : after_(std::move(after_each_batch)), thread_([this] { loop(); }) {
    pthread_setname_np(thread_.native_handle(), name);
  }

  ~Worker() { stop(); }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  /// From any thread. After stop() the job is destroyed without being run.
  void run(Job job) {
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return;
      jobs_.push_back(std::move(job));
      if (jobs_.size() > 1) return;  // it was told already
    }
    wake_.notify_one();
  }

  /// Runs what waits, then ends the thread.
  void stop() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    wake_.notify_one();
    if (thread_.joinable()) thread_.join();
  }

 private:
  void loop() {
    uint64_t due_ms = after_ ? steady_ms() : 0;
    std::vector<Job> batch;
    for (;;) {
      {
        std::unique_lock lock(mutex_);
        const auto ready = [this] { return !jobs_.empty() || stopping_; };
        if (due_ms == 0) {
          wake_.wait(lock, ready);
        } else {
          using namespace std::chrono;
          wake_.wait_until(lock, steady_clock::time_point(milliseconds(due_ms)), ready);
        }
        if (jobs_.empty() && stopping_) return;
        batch.swap(jobs_);
      }
      for (Job& job : batch) job();
      batch.clear();
      if (after_) due_ms = after_();
    }
  }

  AfterBatch after_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<Job> jobs_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace ptwop::app
