// A ForEach that shares the calls between the calling thread and one thread for each other core.
#pragma once
#include <deque>

#include "app/worker.h"
#include "base/for_each.h"

namespace ptwop::app {

class ParallelLoop {
 public:
  explicit ParallelLoop(unsigned cores = std::thread::hardware_concurrency());

  /// The caller never waits for a thread to become free: it makes the remaining calls itself.
  void operator()(size_t count, const IndexedWork& work);

 private:
  std::deque<Worker> helpers_;
};

}  // namespace ptwop::app
