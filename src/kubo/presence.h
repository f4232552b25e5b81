// Tracks whether our Kubo is connected to the Kubo peers that share our channels. Kubo does not
// report disconnects or reconnects, and pubsub messages sent in between are lost. So this class
// polls `swarm/peers` shortly after we publish, and with backoff while a peer is disconnected.
#pragma once
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "ipld/cid.h"
#include "kubo/api.h"
#include "kubo/retry.h"

namespace ptwop::kubo {

class Presence {
 public:
  /// Called when `peer` reconnects. It may have missed pubsub messages of `channels`.
  using OnBack = std::function<void(const std::string& peer, const std::set<ipld::Cid>& channels)>;
  /// Called after each successful poll. `alone` is true if our Kubo has no connections.
  using OnPoll = std::function<void(bool alone)>;
  Presence(boost::asio::io_context& loop, Api& api, OnBack on_back, OnPoll on_poll)
      : api_(api), on_back_(std::move(on_back)), on_poll_(std::move(on_poll)), clock_(loop, 0, 0) {}

  /// Reports whether our Kubo is available, and its peer id. Known peers are kept across an outage.
  void set_ready(bool ready, const std::string& own_id);
  /// Records that a message from `peer` arrived on the channel's pubsub topic.
  void heard(const ipld::Cid& channel, std::string_view peer);
  /// Reports that we published a pubsub message, which schedules a poll.
  void published();
  /// Reports that a stream to `peer` failed, which schedules a poll.
  void broke(const std::string& peer);

 private:
  struct Peer {
    std::set<ipld::Cid> channels;
    bool direct = false;   ///< Has been connected directly, not only through other peers.
    uint64_t away_ms = 0;  ///< Time of the disconnect; 0 if it is not disconnected.
  };
  void poll_within(uint64_t ms);
  void poll();
  void compare(const std::set<std::string>& there);

  Api& api_;
  OnBack on_back_;
  OnPoll on_poll_;
  Retry clock_;
  bool ready_ = false, polling_ = false;
  std::string own_id_;
  uint64_t last_poll_ms_ = 0, next_poll_ms_ = 0;  ///< Last poll, and next poll (0: none scheduled).
  std::map<std::string, Peer, std::less<>> peers_;
  size_t pairs_ = 0;  ///< Number of (peer, channel) pairs in `peers_`.
};

}  // namespace ptwop::kubo
