// The registry of local channels, indexed by number, name and address, with the time of each one's
// next tick. A channel with damaged data is quarantined so that it does not stop the others. It is
// retried periodically, because the disk error may have been transient.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>

#include "engine/channel/channel.h"

namespace ptwop::engine {

class Channels {
 public:
  explicit Channels(World& world) : world_(world) {}

  auto begin() const { return channels_.begin(); }
  auto end() const { return channels_.end(); }
  size_t size() const { return channels_.size(); }
  /// Finds a channel by number. Returns null if there is none.
  Channel* at(uint32_t number) const;
  /// Finds a channel by name or address. Returns null if there is none.
  Channel* find(std::string_view name) const;
  /// Finds a channel by the CID of its manifest. Returns null if there is none.
  Channel* find(const ipld::Cid& cid) const;

  Channel& add(std::unique_ptr<Channel> channel);
  void remove(const Channel& channel);
  void clear();

  void schedule(const Channel& channel);
  /// Returns the channels whose tick is due. The caller must `schedule` each of them again.
  std::vector<Channel*> take_due();
  /// Monotonic time of the earliest scheduled tick.
  uint64_t due_ms() const { return due_.empty() ? UINT64_MAX : due_.begin()->first; }

  void quarantine(Channel& channel, const Error& why);
  /// Reloads the quarantined channels whose retry time has come, and returns them.
  std::vector<Channel*> try_damaged();
  /// Makes a quarantined channel due for a retry now, because its data may have been repaired.
  void try_soon(const Channel& channel);

 private:
  struct Damage {
    Error error;
    /// Monotonic time of the next retry. UINT64_MAX if the channel is back in use.
    uint64_t again_at_ms = 0;
    uint64_t after_ms = 0;
  };
  void unschedule(uint32_t number);

  World& world_;
  std::map<uint32_t, std::unique_ptr<Channel>> channels_;
  /// Keyed by both name and address.
  std::map<std::string, Channel*, std::less<>> by_name_;
  std::unordered_map<ipld::Cid, Channel*> by_cid_;
  std::map<uint32_t, uint64_t> due_of_;
  /// (Tick time, channel number), earliest first.
  std::set<std::pair<uint64_t, uint32_t>> due_;
  std::map<uint32_t, Damage> damage_;
};

}  // namespace ptwop::engine
