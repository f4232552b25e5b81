// What runs SQL beside all else: questions, and transactions of `sql` channels.
#pragma once
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <functional>
#include <memory>
#include <semaphore>

#include "query/databases.h"

namespace ptwop::app {

class SqlThreads {
 public:
  explicit SqlThreads(boost::asio::io_context& loop) : loop_(loop) {}

  /// What another daemon asks; once it is open. On the engine's thread.
  void serve(const engine::IncomingRequest& call) const { databases_->serve(call); }
  /// As rpc::Backend::ask.
  bool ask(std::function<void()> question, bool guests);
  /// Transactions on what is in this store. It and the others outlive join().
  query::Databases* open(const Clock& clock, Entropy& entropy, const engine::StateStore& store,
                         std::function<void(std::function<void(engine::Engine&)>)> submit);
  /// What runs gives up by itself; what waits is dropped.
  void join();

 private:
  std::function<void()> unless_ending(std::function<void()> job);

  boost::asio::io_context& loop_;  ///< Has the time.
  std::atomic<bool> ending_ = false;
  boost::asio::thread_pool questions_{8}, served_{2}, transactions_{4};
  /// So many questions run at a time. More may wait for other daemons.
  std::counting_semaphore<> running_{2};
  boost::asio::strand<boost::asio::thread_pool::executor_type> guests_{questions_.get_executor()};
  std::atomic<size_t> guests_waiting_ = 0;
  std::unique_ptr<query::Databases> databases_;
};

}  // namespace ptwop::app
