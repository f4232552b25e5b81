#include "engine/talk/direct_queue.h"

namespace ptwop::engine {

// A replacement keeps its predecessor's place. Otherwise the last recipients would starve.
void DirectQueue::push(Message message) {
  Message* previous = nullptr;
  size_t bytes = message.bytes.size();
  for (Message& one : waiting_) {
    bytes += one.bytes.size();
    if (one.to != message.to || one.series != message.series) continue;
    if (one.bytes == message.bytes) return;
    previous = &one;
  }
  if (previous && previous->is_status && message.is_status)
    *previous = std::move(message);
  else if (waiting_.size() < kMessagesMax && bytes <= kBytesMax)
    waiting_.push_back(std::move(message));
}

DirectQueue::Message DirectQueue::pop() {
  Message first = std::move(waiting_.front());
  waiting_.pop_front();
  return first;
}

}  // namespace ptwop::engine
