#include "app/fair_worker.h"

namespace ptwop::app {

void FairWorker::run(const std::string& client, Worker::Job job) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  std::deque<Worker::Job>& own = jobs_[client];
  if (own.empty()) turns_.push_back(client);
  own.push_back(std::move(job));
  worker_.run([this] { take_next()(); });
}

void FairWorker::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  worker_.stop();
}

Worker::Job FairWorker::take_next() {
  const std::lock_guard lock(mutex_);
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

}  // namespace ptwop::app
