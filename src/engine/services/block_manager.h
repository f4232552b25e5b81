// Manages the blocks that this daemon stores in Kubo: each channel's packs and roots (outbox.h),
// one pin per channel (pins.h), and superseded blocks, which are removed after an hour
// (garbage_collector.h). Engine thread only.
#pragma once
#include <set>

#include "engine/blocks/garbage_collector.h"
#include "engine/blocks/outbox.h"
#include "engine/blocks/pins.h"
#include "engine/services/channels.h"

namespace ptwop::engine {

class BlockManager {
 public:
  BlockManager(World& world, Channels& channels) : world_(world), channels_(channels) {}

  Outbox& outbox() { return outbox_; }
  Bulk::Totals& bulk() { return bulk_; }

  /// Loads the records of which blocks Kubo holds. Call it before loading the channels.
  Result<void> open();
  /// Calls `on_loaded` for all channels, and releases the pins of unknown channels.
  void show();
  /// Passes the stored roots to a channel that was just loaded, and renews its pin.
  void on_loaded(uint32_t channel);

  /// Queues the channel's newly committed nodes for storage in Kubo.
  void take(Channel& channel);
  /// Call before the commit. Records in the transaction which blocks will be stored and pinned.
  void prepare();
  void cancel() { pins_.cancel(); }  ///< Call if the commit failed.
  void send();  ///< Call once the commit is durable. Sends the prepared requests to Kubo.
  /// Monotonic time at which this object next needs a turn.
  uint64_t due_ms() const {
    return std::min({outbox_.due_ms(), pins_.due_ms(), garbage_.due_ms()});
  }

  /// Drops the queued blocks of a channel that this daemon leaves in the current turn.
  void forget(uint32_t channel) { outbox_.forget(channel); }
  /// Unpins a channel. Call it once leaving the channel is durable.
  void release(uint32_t channel) { pins_.release(channel); }
  /// Stores the blocks of `lists` in Kubo again and pins the channel again, because Kubo may have
  /// lost them. If `lists` is empty, only the pin is renewed.
  void put_again(uint32_t channel, const std::set<list::ListId>& lists);
  /// Queues all blocks of all channels again. Used after a restore from a backup, because Kubo may
  /// no longer hold what it held then.
  void start_over();

  // Notifications from Kubo.
  void on_state(bool was_connected);
  /// Handles the result of a put. Returns the channels that now have large nodes to announce.
  std::set<uint32_t> on_stored(uint64_t ticket, bool ok);
  void on_pinned(const ipld::Cid& cid, bool ok);
  void on_removed(const std::vector<ipld::Cid>& gone) { garbage_.on_removed(gone); }
  void on_fetched(const ipld::Cid& cid) { outbox_.on_fetched(cid); }
  void add_to(EngineStats& stats) const;

 private:
  void name_roots(const std::vector<Rooted>& roots);

  World& world_;
  Channels& channels_;
  GarbageCollector garbage_{world_};
  Outbox outbox_{world_, garbage_};
  Pins pins_{world_, garbage_};
  Bulk::Totals bulk_;
};

}  // namespace ptwop::engine
