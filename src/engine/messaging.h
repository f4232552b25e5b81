// The channels' conversations: which topics are listened to, what streams are told of them, and
// which channels may have something to say.
#pragma once
#include <map>
#include <set>

#include "engine/channels.h"
#include "engine/talk/transports.h"

namespace ptwop::engine {

class Messaging {
 public:
  Messaging(World& world, Channels& channels, size_t topics_max)
      : reach_(world, topics_max), world_(world), channels_(channels) {}

  Transports& reach() { return reach_; }
  Lane& lane() { return reach_.lane; }

  /// A channel that is here now, as committed; `fresh`: it was not before.
  void add(const ipld::Cid& channel, bool fresh);
  void remove(const ipld::Cid& channel);
  /// Which topics are listened to follows.
  void update_topics();
  /// Somebody waits for this channel, or reads it.
  void use(const Channel& channel) { reach_.topics.use(channel.cid(), world_.now_ms()); }
  /// Its peers are asked for their clocks.
  void ask(Channel& channel);

  /// It may have something to say.
  void wake(const ipld::Cid& channel);
  void wake(const Channel& channel) { awake_.insert(channel.view()->number); }
  void on_kubo(const KuboState& last);

  /// Before the commit: peers are told what has changed. `shown`: the channels, as committed.
  void prepare(const std::map<ipld::Cid, ChannelRef>& shown);
  /// After it: what is to be said by these channels, and by all that are awake.
  void publish(const std::set<uint32_t>& changed);
  /// When a turn is wanted (mono).
  uint64_t due_ms() const { return std::min(reach_.lane.due_ms(), topics_due_ms()); }

 private:
  uint64_t topics_due_ms() const;

  Transports reach_;
  World& world_;
  Channels& channels_;
  std::set<uint32_t> awake_;
};

}  // namespace ptwop::engine
