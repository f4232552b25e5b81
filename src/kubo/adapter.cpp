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

void Adapter::subscribe(const ipld::Cid& channel) { forward(&Client::subscribe, channel); }
void Adapter::unsubscribe(const ipld::Cid& channel) { forward(&Client::unsubscribe, channel); }
void Adapter::get(const ipld::Cid& cid) { forward(&Client::get, cid); }
void Adapter::read(const ipld::Cid& cid) { forward(&Client::read, cid); }
void Adapter::unpin(const ipld::Cid& cid) { forward(&Client::unpin, cid); }
void Adapter::remove(std::vector<ipld::Cid> cids) { forward(&Client::remove, std::move(cids)); }
void Adapter::drop(const list::PublicKey& peer) { forward(&Client::drop, peer); }

void Adapter::publish(const ipld::Cid& channel, Bytes message) {
  forward(&Client::publish, channel, std::move(message));
}

void Adapter::put(uint64_t ticket, std::vector<engine::Block> blocks) {
  forward(&Client::put, ticket, std::move(blocks));
}

void Adapter::keep(const ipld::Cid& channel, std::vector<engine::Contact> contacts, bool search) {
  forward(&Client::keep, channel, std::move(contacts), search);
}

void Adapter::pin(const ipld::Cid& last, const ipld::Cid& next) {
  forward(&Client::pin, last, next);
}

void Adapter::want(std::vector<engine::PeerAddress> peers) {
  forward(&Client::want, std::move(peers));
}

void Adapter::meet(std::vector<ipld::Cid> channels, std::vector<ipld::Cid> sought) {
  forward(&Client::meet, std::move(channels), std::move(sought));
}

void Adapter::send(const list::PublicKey& to, uint64_t ticket, Bytes message, bool urgent) {
  forward(&Client::send, to, ticket, std::move(message), urgent);
}
void Adapter::consumed(uint64_t link, size_t message_bytes) {
  enqueue([link, message_bytes](Client& client) { client.consumed(link, message_bytes); },
          message_bytes > kSmallBytes);
}

}  // namespace ptwop::kubo
