#include "rpc/input_budget.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace ptwop::rpc {
namespace {

/// Requests release their memory on any thread, so waiting connections are polled.
constexpr std::chrono::milliseconds kRetryInterval{2}, kExhaustedAfter{500};

}  // namespace

bool InputBudget::may_read(Client& client, const Use& use) {
  const size_t before = std::exchange(client.buffered_, use.buffered);
  buffered_ += use.buffered - before;
  const size_t started = state->started;
  if (started < kInputBytesMax) full_ = {};
  state->is_exhausted = full_ >= kExhaustedAfter;
  if (!use.wants_more || use.buffered + use.started <= kFreeBytes ||
      buffered_ + started < kInputBytesMax) {
    stop_waiting(client);
    return use.wants_more;
  }
  if (use.buffered < before) stop_waiting(client);  // it has completed a request: others go first
  if (!std::exchange(client.waits_, true)) waiting_.push_back(&client);
  schedule_retry();
  if (finishing_ != &client) return false;
  const bool room = started < kInputBytesMax * (state->is_exhausted ? 2 : 1);
  if (use.buffered > before || !room) stalled_ = {};
  return room;
}

void InputBudget::stop_waiting(Client& client) {
  if (!std::exchange(client.waits_, false)) return;
  waiting_.remove(&client);
  if (finishing_ == &client) finishing_ = nullptr;
}

void InputBudget::schedule_retry() {
  if (std::exchange(scheduled_, true)) return;
  timer_.expires_after(kRetryInterval);
  timer_.async_wait([weak = weak_from_this()](boost::system::error_code) {
    if (const auto self = weak.lock()) self->retry();
  });
}

void InputBudget::retry() {
  scheduled_ = false;
  const auto unfinished = [](const Client* client) { return client->buffered_ > 0; };
  stalled_ += kRetryInterval;
  full_ += kRetryInterval;  // may_read() resets it
  if (finishing_ && stalled_ > kStallMax && waiting_.size() > 1) finishing_->on_stalled();
  if (const auto next = std::ranges::find_if(waiting_, unfinished);
      !finishing_ && next != waiting_.end()) {
    finishing_ = *next;
    stalled_ = {};
  }
  // A copy, because a client may stop waiting. It cannot affect other clients.
  for (Client* client : std::vector(waiting_.begin(), waiting_.end())) client->retry_reading();
}

}  // namespace ptwop::rpc
