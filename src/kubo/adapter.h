// The engine's ports on top of kubo::Client: takes calls on the engine's thread, makes them on the
// loop's.
#pragma once
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "engine/common/ports.h"
#include "kubo/client.h"

namespace ptwop::kubo {

/// Calls keep their order; a burst of them costs one post. Outcomes are the client's Events.
/// Destroy it where the loop no longer runs, or on its thread; calls that are still waiting are
/// dropped.
class Adapter final : public engine::Gossip,
                      public engine::BlockStore,
                      public engine::PeerStream,
                      public engine::Connections,
                      public engine::LocalBlocks {
 public:
  Adapter(boost::asio::io_context& loop, Client& client)
      : queue_(std::make_shared<Queue>(loop, client)) {}
  ~Adapter() override { queue_->client = nullptr; }

  void subscribe(const ipld::Cid& channel) override { forward(&Client::subscribe, channel); }
  void unsubscribe(const ipld::Cid& channel) override { forward(&Client::unsubscribe, channel); }
  void publish(const ipld::Cid& channel, Bytes message) override {
    forward(&Client::publish, channel, std::move(message));
  }
  void put(uint64_t ticket, std::vector<engine::Block> blocks) override {
    forward(&Client::put, ticket, std::move(blocks));
  }
  void get(const ipld::Cid& cid) override { forward(&Client::get, cid); }
  void read(const ipld::Cid& cid) override { forward(&Client::read, cid); }
  void keep(const ipld::Cid& channel, std::vector<engine::Contact> contacts, bool search) override {
    forward(&Client::keep, channel, std::move(contacts), search);
  }
  void pin(const ipld::Cid& last, const ipld::Cid& next) override {
    forward(&Client::pin, last, next);
  }
  void unpin(const ipld::Cid& cid) override { forward(&Client::unpin, cid); }
  void remove(std::vector<ipld::Cid> cids) override { forward(&Client::remove, std::move(cids)); }
  void want(std::vector<engine::PeerAddress> peers) override {
    forward(&Client::want, std::move(peers));
  }
  void meet(std::vector<ipld::Cid> channels, std::vector<ipld::Cid> sought) override {
    forward(&Client::meet, std::move(channels), std::move(sought));
  }
  void send(const list::PublicKey& to, uint64_t ticket, Bytes message, bool urgent) override {
    forward(&Client::send, to, ticket, std::move(message), urgent);
  }
  void drop(const list::PublicKey& peer) override { forward(&Client::drop, peer); }

  /// See Client::consumed. It need not be said at once: waking the loop costs more.
  void consumed(uint64_t link, size_t message_bytes) {
    enqueue([link, message_bytes](Client& client) { client.consumed(link, message_bytes); },
            message_bytes > kSmallBytes);
  }

 private:
  /// Together far less than lane::kWindowBytes.
  static constexpr size_t kSmallBytes = 4 << 10, kLateMax = 64;

  using Call = std::function<void(Client&)>;
  struct Queue {
    Queue(boost::asio::io_context& io, Client& to) : loop(io), client(&to) {}
    boost::asio::io_context& loop;
    Client* client;  ///< Used on the loop's thread only; null once the adapter is gone.
    std::mutex mutex;
    std::vector<Call> calls;
    bool posted = false;
  };

  void enqueue(Call call, bool soon = true) {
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

  /// Enqueues a call of the client's `method`, which owns its arguments.
  template <class Method, class... Arguments>
  void forward(Method method, Arguments... arguments) {
    enqueue([method, ... owned = std::move(arguments)](Client& client) mutable {
      (client.*method)(std::move(owned)...);
    });
  }
  std::shared_ptr<Queue> queue_;
};

}  // namespace ptwop::kubo
