#include "sql/common/callbacks.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

namespace ptwop::sqldb {
namespace {

constexpr size_t kContinuationBytes = 16;
constexpr std::chrono::milliseconds kCallbackPoll{25};

Error callback_timeout() {
  return fail(Code::timed_out,
              "The statement timed out while it called user-defined functions. Nothing was "
              "written. Narrow it, or increase \"timeout_ms\".");
}

}  // namespace

void Callbacks::attach(SqlTask& task, std::vector<sql::FunctionSpec> functions,
                       const CursorOwner& owner, std::function<bool()> disconnected) {
  const auto conversation = std::make_shared<Conversation>(
      *this, std::move(functions), owner,
      PendingRequest{std::move(task.done), std::move(task.abandoned), disconnected});
  task.conversation = conversation;
  task.local = true;
  task.abandoned = [conversation] { return conversation->abandoned(); };
  task.client_left = [conversation, disconnected = std::move(disconnected)] {
    return disconnected() || conversation->abandoned();
  };
  task.probe_client = nullptr;  // The conversation may continue on another connection.
  task.done = [conversation](const Result<std::string>& outcome) { conversation->finish(outcome); };
}

void Callbacks::resume(const CursorOwner& owner, const std::string& continuation,
                       Result<json::Value> result, PendingRequest request) {
  MutexLock lock(mutex_);
  const auto found = waiting_.find(continuation);
  if (found == waiting_.end() || found->second->owner_ != owner) {
    lock.unlock();
    return request.respond(
        fail(Code::not_found,
             "No statement is waiting for this continuation. Either it was used before, or the "
             "statement ended without writing because it timed out or its connection closed."));
  }
  Conversation& conversation = *waiting_.extract(found).mapped();
  conversation.all_.mutex_.assume_held();  // It is `mutex_`.
  conversation.request_ = std::move(request);
  conversation.result_ = std::move(result);
  conversation.resumed_ = true;
  conversation.wake_.notify_one();
}

Result<json::Value> Conversation::call(std::string_view calls, const std::function<bool()>& late) {
  if (late()) return callback_timeout();
  const std::string continuation = hex(all_.ports_.entropy.bytes(kContinuationBytes));
  MutexLock lock(all_.mutex_);
  const std::optional<PendingRequest> request = std::exchange(request_, std::nullopt);
  if (!request) return callback_timeout();
  const std::string members = resumed_ ? "" : empty_result_ + ',';
  all_.waiting_[continuation] = this;
  lock.unlock();
  request->respond(fmt::format(R"({{{}"callback":{{"continuation":"{}","calls":{}}}}})", members,
                               continuation, calls));
  if (on_query_thread_) all_.ports_.wait(true);
  auto result = await_result(continuation, [&] { return late() || request->disconnected(); });
  if (on_query_thread_) all_.ports_.wait(false);
  return result;
}

Result<json::Value> Conversation::await_result(const std::string& continuation,
                                               const std::function<bool()>& gone) {
  MutexLock lock(all_.mutex_);
  const auto has_result = [this]() PTWOP_REQUIRES(all_.mutex_) { return result_.has_value(); };
  while (!lock.wait_for(wake_, kCallbackPoll, has_result)) {
    lock.unlock();  // `gone` calls abandoned(), and may take the writer's mutex
    const bool give_up = gone();
    lock.lock();
    if (give_up && all_.waiting_.erase(continuation) > 0) return callback_timeout();
  }
  return *std::exchange(result_, std::nullopt);
}

bool Conversation::abandoned() {
  const MutexLock lock(all_.mutex_);
  return request_ && request_->abandoned();
}

/// If the client has not resumed in time, no request awaits the outcome.
void Conversation::finish(const Result<std::string>& outcome) {
  MutexLock lock(all_.mutex_);
  const std::optional<PendingRequest> request = std::exchange(request_, std::nullopt);
  const bool wrap = resumed_ && outcome;
  lock.unlock();
  if (request) request->respond(wrap ? fmt::format(R"({{"result":{}}})", *outcome) : outcome);
}

}  // namespace ptwop::sqldb
