// Thread pools that run SQL queries and the transactions of `sql` channels in the background.
#pragma once
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <functional>
#include <memory>
#include <semaphore>

#include "sql/databases/databases.h"
#include "sql/sqlite/watchdog.h"

namespace ptwop::app {

class SqlThreads {
 public:
  explicit SqlThreads(boost::asio::io_context& loop) : loop_(loop) {}

  /// Handles a SQL request from another daemon. Call on the engine thread, after open().
  void serve(const engine::IncomingRequest& call) const { databases_->serve(call); }
  /// Queues a query. Queries of guests (clients that are not local users) run one at a time.
  /// Returns false, without queuing, if too many guest queries are waiting.
  bool ask(std::function<void()> question, bool guests);
  /// Creates the transaction manager for `store`. The arguments must stay alive until join()
  /// returns.
  sqldb::Databases* open(const Clock& clock, Entropy& entropy, const engine::StateStore& store,
                         std::function<void(std::function<void(engine::Engine&)>)> submit,
                         std::string temp_folder, uint64_t transaction_limit_ms);
  /// Drops queued jobs and waits for running ones. From now on, every SQL statement is interrupted.
  void join();

 private:
  std::function<void()> unless_stopping(std::function<void()> job);

  boost::asio::io_context& loop_;  ///< Runs the timers.
  std::atomic<bool> stopping_ = false;
  sql::Watchdog watchdog_{stopping_};
  boost::asio::thread_pool queries_{8}, served_{2}, transactions_{4};
  /// Limits how many queries run at once. A query frees its slot while it waits for another daemon.
  std::counting_semaphore<> running_{2};
  boost::asio::strand<boost::asio::thread_pool::executor_type> guests_{queries_.get_executor()};
  std::atomic<size_t> guests_waiting_ = 0;
  std::unique_ptr<sqldb::Databases> databases_;
};

}  // namespace ptwop::app
