// Thread pools that run SQL queries and the transactions of `sql` channels in the background.
#pragma once
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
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
  bool ask(std::function<void()> question, bool guests) {
    auto asked = unless_stopping([this, its = std::move(question)] {
      running_.acquire();
      its();
      running_.release();
    });
    if (!guests) {
      boost::asio::post(queries_, std::move(asked));
      return true;
    }
    if (guests_waiting_ >= kGuestsWaitingMax) return false;
    ++guests_waiting_;
    boost::asio::post(guests_, [this, asked = std::move(asked)] {
      asked();
      --guests_waiting_;
    });
    return true;
  }

  /// Creates the transaction manager for `store`. The arguments must stay alive until join()
  /// returns.
  sqldb::Databases* open(const Clock& clock, Entropy& entropy, const engine::StateStore& store,
                         std::function<void(std::function<void(engine::Engine&)>)> submit,
                         std::string temp_folder, uint64_t transaction_limit_ms,
                         size_t stored_cursors_max) {
    const auto run = [this](std::function<void()> job) {
      boost::asio::post(transactions_, unless_stopping(std::move(job)));
    };
    const auto serve = [this](std::function<void()> job) {
      boost::asio::post(served_, unless_stopping(std::move(job)));
    };
    const auto wait = [this](bool waits) { waits ? running_.release() : running_.acquire(); };
    const auto after = [this](uint64_t ms, std::function<void()> job) {
      boost::asio::post(loop_, [this, ms, job = unless_stopping(std::move(job))] {
        auto timer =
            std::make_shared<boost::asio::steady_timer>(loop_, std::chrono::milliseconds(ms));
        timer->async_wait([timer, job](const boost::system::error_code&) { job(); });
      });
    };
    databases_ = std::make_unique<sqldb::Databases>(
        sqldb::Databases::Ports{clock, entropy, store, std::move(submit), run, serve, wait, after,
                                std::move(temp_folder), transaction_limit_ms, stored_cursors_max});
    databases_->start();
    return databases_.get();
  }

  /// Drops queued jobs and waits for running ones. From now on, every SQL statement is interrupted.
  void join() {
    stopping_ = true;
    transactions_.join();  // First, because its jobs pass snapshots to queries.
    queries_.join();
    served_.join();
    if (databases_) databases_->release_snapshots();
  }

 private:
  static constexpr size_t kGuestsWaitingMax = 64;

  std::function<void()> unless_stopping(std::function<void()> job) {
    return [this, job = std::move(job)] {
      if (!stopping_) job();
    };
  }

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
