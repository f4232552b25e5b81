// What keeps a channel's blocks from Kubo's garbage collection: each daemon pins, recursively, one
// block a channel, {kind, owner, roots, channel, version, manifest}, which links the manifest and
// each list's newest root. `owner` makes it unique to the daemon, so two beside one Kubo cannot
// release each other's, and names nobody: 16 bytes of what only the private key gives. Which one is
// pinned is kept in the store, so that none is left behind.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "engine/blocks/garbage_collector.h"
#include "engine/turn/world.h"

namespace ptwop::engine {

/// The links of a channel's block: the manifest and the roots.
struct PinBlock {
  ipld::Cid manifest;
  std::vector<ipld::Cid> roots;
};
Result<PinBlock> read_pin_block(BytesView block);
/// The block of a channel that is pinned, or is being pinned, as the store has it; none: an empty
/// Cid.
Result<ipld::Cid> stored_pin(const StateStore& store, uint32_t channel);

/// Returns the stored form of the blocks that may be pinned, newest last.
Bytes encode_pins(const std::vector<ipld::Cid>& pins);
/// Searches Kubo's pins for the blocks of `me`, and returns them by channel.
Result<std::multimap<ipld::Cid, Block>> find_own_pins(BlockView& kubo, const access::Identity& me);

class Pins {
 public:
  Pins(World& world, GarbageCollector& replaced) : world_(world), replaced_(replaced) {}
  Result<void> open();
  /// The channel's roots changed, or Kubo may not have its block.
  void wish(uint32_t channel);
  /// Kubo may have lost it: it is pinned anew, with the next root or, if none is to come, at once.
  void again(uint32_t channel, bool at_once);
  void drop_wish(uint32_t channel) {
    if (const auto wished = wished_.extract(channel)) by_due_.erase({wished.mapped(), channel});
  }
  /// Channels whose pin is to be changed.
  size_t count() const;
  /// It is pinned, or will be.
  bool knows(uint32_t channel) const {
    const auto it = pins_.find(channel);
    return it != pins_.end() && (it->second.next || wished_.contains(channel));
  }
  /// The channels to be prepared in this turn, each after a pause…
  std::vector<uint32_t> due() const;
  /// …and when the next one is (mono).
  uint64_t due_ms() const;
  /// Notes in the transaction what will be pinned.
  void prepare(uint32_t channel, const ipld::Cid& manifest, BytesView manifest_block,
               const std::vector<ipld::Cid>& roots);
  void send();    ///< After the commit: what was prepared goes to Kubo…
  void cancel();  ///< …or it failed.
  /// The channel was left: what is pinned of it is released when Kubo is there, also after a
  /// restart.
  void release(uint32_t channel);
  /// Releases what is left of the channels that are not among these.
  template <class Channels>
  void release_others(const Channels& channels) {
    for (auto& [channel, pin] : pins_)
      if (!channels.at(channel)) release(channel);
  }
  void release_left();  ///< In a turn, before the commit.
  void on_stored(uint64_t ticket, bool ok);
  /// Gives a channel that Kubo could not pin twice: it has not got all of its blocks.
  std::optional<uint32_t> on_pinned(const ipld::Cid& cid, bool ok);
  void on_online();

 private:
  struct Pin {
    ipld::Cid next;              ///< Is pinned, or being pinned.
    std::vector<ipld::Cid> old;  ///< May be pinned; released when `next` is.
    bool done = false;
    bool under_way = false;
    bool is_too_large = false;  ///< `next` has too many links, so it is not sent to Kubo.
    uint64_t next_change_ms = 0;
    unsigned failures = 0;
  };
  void fail(uint32_t channel, Pin& pin);
  void wish_at(uint32_t channel, uint64_t at_ms) {
    if (wished_.try_emplace(channel, at_ms).second) by_due_.emplace(at_ms, channel);
  }
  void record(uint32_t channel, const Pin& pin);
  void drop(const ipld::Cid& cid);

  World& world_;
  GarbageCollector& replaced_;
  std::map<uint32_t, Pin> pins_;
  std::map<uint32_t, uint64_t> wished_;  ///< Channels with something to be done, and when (mono).
  std::set<std::pair<uint64_t, uint32_t>> by_due_;   ///< The same, by time.
  std::set<uint32_t> left_;                          ///< Channels that are here no more.
  std::map<uint32_t, std::vector<Block>> prepared_;  ///< To be sent after the commit.
  std::map<uint64_t, uint32_t> puts_;                ///< Channels, by ticket.
  uint64_t paused_until_ms_ = 0;                     ///< A commit failed: not at once again (mono).
};

}  // namespace ptwop::engine
