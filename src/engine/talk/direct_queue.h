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

  void push(Message message);
  Message pop();
  size_t size() const { return waiting_.size(); }

 private:
  std::deque<Message> waiting_;
};

}  // namespace ptwop::engine
