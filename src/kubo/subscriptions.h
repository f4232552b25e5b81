// Incoming pubsub: one endless answer of Kubo's for each wanted topic, opened again whenever it
// breaks.
#pragma once
#include <functional>
#include <unordered_map>
#include <utility>

#include "ipld/cid.h"
#include "kubo/api.h"
#include "kubo/client.h"
#include "kubo/retry.h"
#include "kubo/wire.h"

namespace ptwop::kubo {

class Subscriptions {
 public:
  struct Hooks {
    std::function<void(const ipld::Cid& channel, std::string_view from, Bytes data)> on_message;
    std::function<void()> on_refused;  ///< A message that makes no sense.
    std::function<void()> on_broken;   ///< Kubo ended or refused a stream: is pubsub still on?
  };
  Subscriptions(boost::asio::io_context& loop, Api& api, uint64_t retry_ms_max, Hooks hooks)
      : loop_(loop), api_(api), retry_ms_max_(retry_ms_max), hooks_(std::move(hooks)) {}

  void want(const ipld::Cid& channel) {
    const auto [found, is_new] = streams_.try_emplace(channel, loop_, retry_ms_max_);
    if (is_new && ready_) open(channel, found->second);
  }

  void unwant(const ipld::Cid& channel) {
    auto found = streams_.find(channel);
    if (found == streams_.end()) return;
    close(found->second);
    streams_.erase(found);
  }

  /// Opens or closes everything that is wanted.
  void set_ready(bool ready) {
    if (ready == std::exchange(ready_, ready)) return;
    for (auto& [channel, stream] : streams_) {
      close(stream);
      stream.retry.reset();
      if (ready) open(channel, stream);
    }
  }

 private:
  struct Stream {
    Stream(boost::asio::io_context& loop, uint64_t retry_ms_max) : retry(loop, 100, retry_ms_max) {}
    net::HttpClient::Id in_flight = 0;
    LineSplitter lines{kLineBytesMax};
    Retry retry;
  };

  void open(const ipld::Cid& channel, Stream& stream) {
    stream.lines = LineSplitter(kLineBytesMax);
    // Silence is not a fault; the client's light check notices a Kubo that hangs.
    Call call{.path = "pubsub/sub?arg=" + multibase(topic_of(channel)), .timeout_ms = 0};
    call.on_data = [this, channel](BytesView data) { on_data(channel, data); };
    stream.in_flight =
        api_.start(std::move(call), [this, channel](const Result<Bytes>&) { on_end(channel); });
  }

  void close(Stream& stream) {
    stream.retry.cancel();
    if (stream.in_flight) api_.cancel(std::exchange(stream.in_flight, 0));
  }

  void on_data(const ipld::Cid& channel, BytesView data) {
    auto found = streams_.find(channel);
    if (found == streams_.end()) return;
    // Kept by its number: a message's receiver may end this very subscription.
    const auto id = found->second.in_flight;
    LineSplitter lines = std::move(found->second.lines);
    const bool bounded = lines.feed(data, [&](std::string_view line) {
      auto message = parse_message(line);
      if (!message) {
        hooks_.on_refused();
        return true;
      }
      hooks_.on_message(channel, message->from, std::move(message->data));
      found = streams_.find(channel);
      return found != streams_.end() && found->second.in_flight == id;
    });
    found = streams_.find(channel);
    if (found == streams_.end() || found->second.in_flight != id) return;
    found->second.retry.reset();
    found->second.lines = std::move(lines);
    if (bounded) return;
    hooks_.on_refused();
    close(found->second);
    on_end(channel);
  }

  void on_end(const ipld::Cid& channel) {
    auto found = streams_.find(channel);
    if (found == streams_.end()) return;
    Stream& stream = found->second;
    stream.in_flight = 0;
    if (ready_) {
      stream.retry.again([this, channel] {
        if (auto wanted = streams_.find(channel); ready_ && wanted != streams_.end())
          open(channel, wanted->second);
      });
    }
    hooks_.on_broken();
  }

  boost::asio::io_context& loop_;
  Api& api_;
  uint64_t retry_ms_max_;
  Hooks hooks_;
  bool ready_ = false;
  std::unordered_map<ipld::Cid, Stream> streams_;
};

}  // namespace ptwop::kubo
