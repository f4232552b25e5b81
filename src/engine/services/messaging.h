// Coordinates peer messaging for all channels: which pubsub topics are subscribed, which channels
// are advertised on peer streams, and which channels may have messages to send.
#pragma once
#include <map>
#include <set>

#include "engine/services/channels.h"
#include "engine/talk/transports.h"

namespace ptwop::engine {

class Messaging {
 public:
  Messaging(World& world, Channels& channels, size_t topics_max)
      : transports_(world, topics_max), world_(world), channels_(channels) {}

  Transports& reach() { return transports_; }
  Lane& lane() { return transports_.lane; }
  BlockExchange& blocks() { return transports_.blocks; }

  /// Registers a committed channel. `fresh` is true if it was just created or joined.
  void add(const ipld::Cid& channel, bool fresh);
  void remove(const ipld::Cid& channel);
  /// Subscribes to and unsubscribes from pubsub topics as they become due.
  void update_topics();
  /// Marks the channel as in use by a client, which gives its topic priority for a subscription.
  void use(const Channel& channel) { transports_.topics.use(channel.cid(), world_.now_ms()); }
  /// Asks the channel's peers for their version vectors.
  void ask(Channel& channel);
  /// If all peers have been silent for minutes, asks them to respond and returns the silence.
  std::optional<Silence> ask_if_silent(Channel& channel);

  /// Marks a channel as possibly having messages for the next `publish`.
  void wake(const Channel& channel) { awake_.insert(channel.view()->number); }
  void on_kubo(const KuboState& last);

  /// Call before the commit. Updates the channels advertised to peers. `shown` holds the committed
  /// channels.
  void prepare(const std::map<ipld::Cid, ChannelRef>& shown);
  /// Call after the commit. Sends the messages of the `changed` channels and of those marked by
  /// `wake`.
  void publish(const std::set<uint32_t>& changed);
  /// Monotonic time at which this object next needs a turn.
  uint64_t due_ms() const {
    return std::min({transports_.lane.due_ms(), transports_.blocks.due_ms(), topics_due_ms()});
  }

 private:
  uint64_t topics_due_ms() const;

  Transports transports_;
  World& world_;
  Channels& channels_;
  std::set<uint32_t> awake_;
  std::map<ipld::Cid, uint64_t> asked_ms_;  ///< When silent peers were first asked.
};

}  // namespace ptwop::engine
