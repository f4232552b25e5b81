#include "kubo/publisher.h"

#include "base/limits.h"
#include "kubo/client.h"
#include "kubo/wire.h"

namespace ptwop::kubo {
namespace {

constexpr size_t kMessageBytesWaitingMax = 16 << 20;
constexpr size_t kMessagesWaitingMax = 10'000;  ///< Of a topic.
constexpr uint64_t kPublishMs = 10'000;
constexpr unsigned kTriesMax = 3;
constexpr unsigned kRefusedMax = 12;  ///< More in a row than others can overtake.
constexpr const char* kNobodysTopic = "ptwop/1/try";

}  // namespace

bool Publisher::add(const ipld::Cid& channel, Bytes message) {
  if (message.size() > limits::kMessageBytesMax ||
      waiting_bytes_ + message.size() > kMessageBytesWaitingMax)
    return false;
  auto& waiting = waiting_[channel];
  if (waiting.size() >= kMessagesWaitingMax) return false;
  if (waiting.empty()) turns_.push_back(channel);
  waiting_bytes_ += message.size();
  waiting.push_back(std::move(message));
  if (!in_flight_.id) send_next();
  return true;
}

void Publisher::try_it() {
  to_try_ = true;
  if (!in_flight_.id) send_next();
}

void Publisher::send_next() {
  if (std::exchange(to_try_, false)) {
    in_flight_ = {};
    return send();
  }
  if (turns_.empty()) return;
  const auto topic = waiting_.find(turns_.front());
  turns_.pop_front();
  in_flight_ = {topic->first, std::move(topic->second.front())};
  waiting_bytes_ -= in_flight_.message.size();
  topic->second.pop_front();
  if (topic->second.empty())
    waiting_.erase(topic);
  else
    turns_.push_back(in_flight_.channel);
  send();
}

void Publisher::send() {
  const std::string topic = in_flight_.channel ? topic_of(in_flight_.channel) : kNobodysTopic;
  Call call{.path = "pubsub/pub?arg=" + multibase(topic), .timeout_ms = kPublishMs};
  call.parts.push_back({"data", in_flight_.message});
  in_flight_.id = api_.start(std::move(call), std::bind_front(&Publisher::on_sent, this));
}

void Publisher::on_sent(const Result<Bytes>& body) {
  const ipld::Cid channel = in_flight_.channel;
  // Its number is not above all that were seen: another daemon beside this Kubo spoke at the same
  // time, or Kubo's numbers are behind.
  const bool again = error_says(body, "validation ignored");
  if (again && ++in_flight_.tries < (channel ? kTriesMax : kRefusedMax)) return send();
  in_flight_ = {};
  to_try_ |= again && channel;
  send_next();
  if (channel) return told_(channel, body.ok());
  if (body || again) tried_(body.ok());
}

void Publisher::fail_all() {
  const auto waiting = std::exchange(waiting_, {});
  const auto sent = std::exchange(in_flight_, {});
  turns_.clear();
  waiting_bytes_ = 0;
  to_try_ = false;
  if (sent.id) {
    api_.cancel(sent.id);
    if (sent.channel) told_(sent.channel, false);
  }
  for (const auto& [channel, messages] : waiting)
    for (size_t i = 0; i < messages.size(); ++i) told_(channel, false);
}

}  // namespace ptwop::kubo
