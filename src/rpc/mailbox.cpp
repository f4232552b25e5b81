#include "rpc/mailbox.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <iterator>

namespace ptwop::rpc {
namespace {

thread_local std::vector<Answer>* collected = nullptr;  ///< While `together` runs.

}  // namespace

void Mailbox::put(Answer answer) {
  if (collected) return collected->push_back(std::move(answer));
  std::vector<Answer> one;
  one.push_back(std::move(answer));
  hand_over(std::move(one));
}

void Mailbox::together(const std::function<void()>& answering) {
  std::vector<Answer> answers;
  collected = &answers;
  answering();
  collected = nullptr;
  if (!answers.empty()) hand_over(std::move(answers));
}

void Mailbox::hand_over(std::vector<Answer> answers) {
  const std::lock_guard lock(mutex_);
  if (!loop_) return;
  const bool told = !waiting_.empty();
  std::ranges::move(answers, std::back_inserter(waiting_));
  if (!told) boost::asio::post(*loop_, [self = shared_from_this()] { self->deliver(); });
}

void Mailbox::post(uint64_t delay_ms, std::function<void()> task) {
  const std::lock_guard lock(mutex_);
  if (!loop_) return;
  const auto timer =
      std::make_shared<boost::asio::steady_timer>(*loop_, std::chrono::milliseconds(delay_ms));
  // Only the loop's thread changes `loop_`, so it may read it without the lock.
  timer->async_wait([self = shared_from_this(), timer, task = std::move(task)](const auto&) {
    if (self->loop_) task();
  });
}

void Mailbox::close() {
  std::vector<Answer> dropped;  // destroyed after the lock is gone
  const std::lock_guard lock(mutex_);
  loop_ = nullptr;
  dropped.swap(waiting_);
}

void Mailbox::deliver() {
  std::vector<Answer> answers;
  {
    const std::lock_guard lock(mutex_);
    if (!loop_) return;
    answers.swap(waiting_);
  }
  std::vector<std::shared_ptr<Caller>> callers;
  for (Answer& answer : answers) {
    if (answer.refused) stats_.refuse(*answer.refused);
    --stats_.in_flight;
    if (!std::exchange(answer.caller->answered_, true)) callers.push_back(answer.caller);
    answer.caller->on_answer(answer);
  }
  for (const auto& caller : callers) {
    caller->answered_ = false;
    caller->on_answers_end();
  }
}

}  // namespace ptwop::rpc
