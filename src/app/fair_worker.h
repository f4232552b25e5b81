// A thread that runs the jobs of several clients in turns, so that no client waits for the whole
// backlog of another. Each client's jobs run in order.
#pragma once
#include <deque>
#include <mutex>
#include <string>
#include <unordered_map>

#include "app/worker.h"

namespace ptwop::app {

class FairWorker {
 public:
  explicit FairWorker(const char* name) : worker_(name, nullptr) {}

  /// From any thread. After stop() the job is destroyed without being run.
  void run(const std::string& client, Worker::Job job);
  /// Runs the waiting jobs, then ends the thread.
  void stop();

 private:
  Worker::Job take_next();

  std::mutex mutex_;
  std::unordered_map<std::string, std::deque<Worker::Job>> jobs_;
  std::deque<std::string> turns_;  ///< The keys of `jobs_`, the next client first.
  bool stopping_ = false;
  Worker worker_;  ///< Last, so that its thread ends before the other members are destroyed.
};

}  // namespace ptwop::app
