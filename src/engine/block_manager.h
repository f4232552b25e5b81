// What lies in Kubo of our channels: their packs and roots (outbox.h), one pin for each channel
// (pins.h), and, for an hour, what newer blocks took the place of (garbage_collector.h).
#pragma once
#include <set>

#include "engine/blocks/garbage_collector.h"
#include "engine/blocks/outbox.h"
#include "engine/blocks/pins.h"
#include "engine/channels.h"

namespace ptwop::engine {

class BlockManager {
 public:
  BlockManager(World& world, Channels& channels) : world_(world), channels_(channels) {}

  Outbox& outbox() { return outbox_; }
  Bulk::Totals& bulk() { return bulk_; }

  /// Reads what Kubo has, before the channels are read…
  Result<void> open();
  /// …and shows it to them.
  void show();

  /// What is new of this channel, as committed, goes there when it is due.
  void take(Channel& channel);
  /// Before a commit: notes in the transaction what will be put and pinned…
  void prepare();
  void cancel() { pins_.cancel(); }  ///< …it failed…
  void send();                       ///< …or is durable: Kubo is given it.
  /// When a turn is wanted (mono).
  uint64_t due_ms() const {
    return std::min({outbox_.due_ms(), pins_.due_ms(), replaced_.due_ms()});
  }

  /// The channel was left, in this turn…
  void forget(uint32_t channel) { outbox_.forget(channel); }
  /// …and that is durable.
  void release(uint32_t channel) { pins_.release(channel); }
  /// Kubo may have lost blocks of these lists; none: only of the pin.
  void put_again(uint32_t channel, const std::set<list::ListId>& lists);
  /// The store comes from a backup: what Kubo had then it may not have now.
  void start_over();

  // What Kubo says.
  void on_state(bool was_connected);
  /// Gives the channels that are to name large nodes.
  std::set<uint32_t> on_stored(uint64_t ticket, bool ok);
  void on_pinned(const ipld::Cid& cid, bool ok);
  void on_removed(const std::vector<ipld::Cid>& gone) { replaced_.on_removed(gone); }
  void on_fetched(const ipld::Cid& cid) { outbox_.on_fetched(cid); }
  void add_to(EngineStats& stats) const;

 private:
  void name_roots(const std::vector<Rooted>& roots);

  World& world_;
  Channels& channels_;
  GarbageCollector replaced_{world_};
  Outbox outbox_{world_, replaced_};
  Pins pins_{world_, replaced_};
  Bulk::Totals bulk_;
  std::vector<Rooted> opened_;  ///< Until `show`.
};

}  // namespace ptwop::engine
