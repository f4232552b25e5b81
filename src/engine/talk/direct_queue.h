// Holds the messages for single members until the channel's topic can take them. Their senders
// repeat lost messages, so a full queue drops new ones.
#pragma once
#include <deque>

#include "list/node.h"

namespace ptwop::engine {

class DirectQueue {
 public:
  struct Message {
    list::PublicKey to;
    Bytes bytes;
    Bytes series = {};  ///< A recipient gets the messages of one series in order.
    /// It replaces the previous message of its series if that is a waiting status too.
    bool is_status = false;
  };
  static constexpr size_t kMessagesMax = 1024, kBytesMax = 8 << 20;

  // A replacement keeps its predecessor's place. Otherwise the last recipients would starve.
  void push(Message message) {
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

  Message pop() {
    Message first = std::move(waiting_.front());
    waiting_.pop_front();
    return first;
  }

  size_t size() const { return waiting_.size(); }

 private:
  std::deque<Message> waiting_;
};

}  // namespace ptwop::engine
