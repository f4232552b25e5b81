// Explains on standard error why a statement is waiting, if its database is unavailable.
#pragma once
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

namespace ptwop::ctl {

/// Create one for the duration of a request. Once it has existed for a second, it polls raft.status
/// over a connection of its own, and prints the first cause that it finds.
class QuorumNotice {
 public:
  /// `partition` is empty for the main database, or "*" for all.
  QuorumNotice(std::string socket, const std::string& channel, const std::string& partition);
  ~QuorumNotice();
  QuorumNotice(const QuorumNotice&) = delete;
  QuorumNotice& operator=(const QuorumNotice&) = delete;

 private:
  void run(const std::string& socket, const std::string& params, bool all_partitions);

  std::mutex mutex_;
  std::condition_variable changed_;
  bool done_ = false;
  std::thread thread_;
};

}  // namespace ptwop::ctl
