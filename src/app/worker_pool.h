// Threads for pure computation, such as verifying signatures. Jobs with the same key run in order,
// and keys take turns. Callers must bound the number of their waiting jobs.
#pragma once
#include <algorithm>
#include <deque>

#include "app/fair_worker.h"

namespace ptwop::app {

class WorkerPool {
 public:
  /// Leaves half of the cores to the event loop, the engine and other programs.
  explicit WorkerPool(const char* name) {
    const unsigned threads = std::clamp(std::thread::hardware_concurrency() / 2, 1U, kThreadsMax);
    while (workers_.size() < threads) workers_.emplace_back(name);
  }

  /// From any thread. After stop() the job is destroyed without being run.
  void run(const std::string& key, Worker::Job job) {
    workers_[std::hash<std::string>()(key) % workers_.size()].run(key, std::move(job));
  }
  /// Runs the waiting jobs, then ends the threads.
  void stop() {
    for (FairWorker& worker : workers_) worker.stop();
  }

 private:
  static constexpr unsigned kThreadsMax = 4;
  std::deque<FairWorker> workers_;
};

}  // namespace ptwop::app
