#include "kubo/adapter.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <mutex>
#include <utility>

namespace ptwop::kubo {
namespace {

/// Together far less than lane::kWindowBytes.
constexpr size_t kSmallBytes = 4 << 10, kLateMax = 64;

}  // namespace

struct Adapter::Queue {
  Queue(boost::asio::io_context& io, Client& to) : loop(io), client(&to) {}
  boost::asio::io_context& loop;
  Client* client;  ///< Used on the loop's thread only; null once the adapter is gone.
  std::mutex mutex;
  std::vector<Call> calls;
  bool posted = false;
};

Adapter::Adapter(boost::asio::io_context& loop, Client& client)
    : queue_(std::make_shared<Queue>(loop, client)) {}
Adapter::~Adapter() { queue_->client = nullptr; }

void Adapter::enqueue(Call call, bool soon) {
  {
    const std::lock_guard lock(queue_->mutex);
    queue_->calls.push_back(std::move(call));
    if (queue_->posted || (!soon && queue_->calls.size() < kLateMax)) return;
    queue_->posted = true;
  }
  boost::asio::post(queue_->loop, [queue = queue_] {
    std::vector<Call> calls;
    {
      const std::lock_guard lock(queue->mutex);
      calls.swap(queue->calls);
      queue->posted = false;
    }
    for (auto& each : calls) {
      if (queue->client) each(*queue->client);
    }
  });
}

void Adapter::consumed(uint64_t link, size_t message_bytes) {
  enqueue([link, message_bytes](Client& client) { client.consumed(link, message_bytes); },
          message_bytes > kSmallBytes);
}

}  // namespace ptwop::kubo
