#include "kubo/subscriptions.h"

#include <utility>

#include "kubo/client.h"

namespace ptwop::kubo {

void Subscriptions::want(const ipld::Cid& channel) {
  const auto [found, is_new] = streams_.try_emplace(channel, loop_, retry_ms_max_);
  if (is_new && ready_) open(channel, found->second);
}

void Subscriptions::unwant(const ipld::Cid& channel) {
  auto found = streams_.find(channel);
  if (found == streams_.end()) return;
  close(found->second);
  streams_.erase(found);
}

void Subscriptions::set_ready(bool ready) {
  if (ready == std::exchange(ready_, ready)) return;
  for (auto& [channel, stream] : streams_) {
    close(stream);
    stream.retry.reset();
    if (ready) open(channel, stream);
  }
}

void Subscriptions::open(const ipld::Cid& channel, Stream& stream) {
  stream.lines = LineSplitter(kLineBytesMax);
  // Silence is not a fault; the client's light check notices a Kubo that hangs.
  Call call{.path = "pubsub/sub?arg=" + multibase(topic_of(channel)), .timeout_ms = 0};
  call.on_data = [this, channel](BytesView data) { on_data(channel, data); };
  stream.in_flight =
      api_.start(std::move(call), [this, channel](const Result<Bytes>&) { on_end(channel); });
}

void Subscriptions::close(Stream& stream) {
  stream.retry.cancel();
  if (stream.in_flight) api_.cancel(std::exchange(stream.in_flight, 0));
}

void Subscriptions::on_data(const ipld::Cid& channel, BytesView data) {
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

void Subscriptions::on_end(const ipld::Cid& channel) {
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

}  // namespace ptwop::kubo
