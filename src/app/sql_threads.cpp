#include "app/sql_threads.h"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>

namespace ptwop::app {
namespace {

namespace asio = boost::asio;

constexpr size_t kGuestsWaitingMax = 64;

}  // namespace

std::function<void()> SqlThreads::unless_stopping(std::function<void()> job) {
  return [this, job = std::move(job)] {
    if (!stopping_) job();
  };
}

bool SqlThreads::ask(std::function<void()> question, bool guests) {
  auto asked = unless_stopping([this, its = std::move(question)] {
    running_.acquire();
    its();
    running_.release();
  });
  if (!guests) {
    asio::post(queries_, std::move(asked));
    return true;
  }
  if (guests_waiting_ >= kGuestsWaitingMax) return false;
  ++guests_waiting_;
  asio::post(guests_, [this, asked = std::move(asked)] {
    asked();
    --guests_waiting_;
  });
  return true;
}

sqldb::Databases* SqlThreads::open(const Clock& clock, Entropy& entropy,
                                   const engine::StateStore& store,
                                   std::function<void(std::function<void(engine::Engine&)>)> submit,
                                   std::string temp_folder, uint64_t transaction_limit_ms) {
  const auto run = [this](std::function<void()> job) {
    asio::post(transactions_, unless_stopping(std::move(job)));
  };
  const auto serve = [this](std::function<void()> job) {
    asio::post(served_, unless_stopping(std::move(job)));
  };
  const auto wait = [this](bool waits) { waits ? running_.release() : running_.acquire(); };
  const auto after = [this](uint64_t ms, std::function<void()> job) {
    asio::post(loop_, [this, ms, job = unless_stopping(std::move(job))] {
      auto timer = std::make_shared<asio::steady_timer>(loop_, std::chrono::milliseconds(ms));
      timer->async_wait([timer, job](const boost::system::error_code&) { job(); });
    });
  };
  databases_ = std::make_unique<sqldb::Databases>(
      sqldb::Databases::Ports{clock, entropy, store, std::move(submit), run, serve, wait, after,
                              std::move(temp_folder), transaction_limit_ms});
  databases_->start();
  return databases_.get();
}

void SqlThreads::join() {
  stopping_ = true;
  transactions_.join();  // First, because its jobs pass snapshots to queries.
  queries_.join();
  served_.join();
  if (databases_) databases_->release_snapshots();
}

}  // namespace ptwop::app
