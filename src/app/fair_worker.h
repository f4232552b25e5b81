// A thread that runs the jobs of several clients in turns, so that no client waits for the whole
// backlog of another. Each client's jobs run in order.
#pragma once
#include <algorithm>
#include <deque>
#include <string>
#include <unordered_map>

#include "app/worker.h"
#include "base/mutex.h"

namespace ptwop::app {

class FairWorker {
 public:
  explicit FairWorker(const char* name) : worker_(name, nullptr) {}

  /// From any thread. After stop() the job is destroyed without being run.
  void run(const std::string& client, Worker::Job job) {
    const MutexLock lock(mutex_);
    if (stopping_) return;
    std::deque<Worker::Job>& own = jobs_[client];
    if (own.empty()) turns_.push_back(client);
    own.push_back(std::move(job));
    worker_.run([this] { take_next()(); });
  }

  /// Runs the waiting jobs, then ends the thread.
  void stop() {
    {
      const MutexLock lock(mutex_);
      stopping_ = true;
    }
    worker_.stop();
  }

 private:
  Worker::Job take_next() {
    const MutexLock lock(mutex_);
    const auto own = jobs_.find(turns_.front());
    turns_.pop_front();
    Worker::Job job = std::move(own->second.front());
    own->second.pop_front();
    if (own->second.empty())
      jobs_.erase(own);
    else
      turns_.push_back(own->first);
    return job;
  }

  Mutex mutex_;
  std::unordered_map<std::string, std::deque<Worker::Job>> jobs_ PTWOP_GUARDED_BY(mutex_);
  /// The keys of `jobs_`, the next client first.
  std::deque<std::string> turns_ PTWOP_GUARDED_BY(mutex_);
  bool stopping_ PTWOP_GUARDED_BY(mutex_) = false;
  Worker worker_;  ///< Last, so that its thread ends before the other members are destroyed.
};

/// Threads for pure computation, such as verifying signatures. Jobs with the same key run in order,
/// and keys take turns. Callers must bound the number of their waiting jobs.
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
