// State shared by all parts of an engine: I/O ports, identity, counters and the current turn.
#pragma once
#include <set>

#include "access/identity.h"
#include "engine/common/directory.h"
#include "engine/common/meta_rows.h"
#include "engine/common/ports.h"
#include "engine/common/stats.h"
#include "engine/turn/trusted_clock.h"
#include "engine/turn/turn.h"
#include "engine/turn/twin_detector.h"
#include "engine/turn/voter_reports.h"

namespace ptwop::engine {

struct World {
  World(Ports p, access::Identity identity) : ports(std::move(p)), me(std::move(identity)) {}

  Ports ports;
  access::Identity me;
  Budget budget{ports.clock, ports.share};
  Turn turn{ports.store, budget};
  EngineStats stats;
  KuboState kubo;
  Contact own_contact;  ///< Of our Kubo when it was last available.
  TrustedClock trusted_clock{ports.clock, ports.trust_clock_after_ms};
  std::function<void(const ChannelRef&)> on_journal_news = [](const ChannelRef&) {};
  std::optional<uint64_t> held_trusted_ms;  ///< See `trusted_ms`.
  /// Boot number. Increases with every start, and is at least the start's wall-clock time.
  uint64_t boot = 0;
  uint64_t restored_ms = 0;  ///< Wall-clock time of the last restore from a backup, or 0.
  const uint64_t started_ms = now_ms();
  /// The sub-millisecond part of timestamps. Chosen randomly at each start, from 1 to 2^14.
  uint64_t stamp_tail = 1;
  uint64_t tickets = 0;  ///< The last request ID passed to BlockStore::put.
  uint32_t next_number = 1;
  struct TicketUse {
    list::PublicKey holder;
    ipld::Cid channel;
  };
  /// The single-use tickets that were redeemed in the channels of which this daemon is an admin.
  std::map<list::PublicKey, TicketUse> ticket_uses;
  /// Set when a damaged node was repaired, so that caches derived from it are cleared.
  bool mended = false;
  /// Set while a repair applies stored nodes again. They are not late, no other node can arrive,
  /// and the state is too incomplete to compact.
  bool rebuilding = false;

  // Health (engine/services/health_monitor.h).
  std::optional<Error> failed_commit;  ///< The store's last error, and its monotonic time.
  uint64_t failed_commit_ms = 0;
  std::map<uint32_t, VoterReports> voter_reports;  ///< By channel number.
  std::set<uint32_t> slow_channels;  ///< Channels with a Raft request that is overdue.
  TwinDetector twins{*this};

  /// Allocates the number that prefixes the rows of a new channel or partition in the store.
  uint32_t take_number() {
    Bytes next;
    append_be32(next, next_number + 1);
    turn.txn.put(Table::meta, meta_key(Meta::next_number), std::move(next));
    turn.sync_with_commit();
    return next_number++;
  }

  /// Asks the store to free the space of rows that the current transaction erases or replaces.
  void reclaim(Table table, Bytes prefix) {
    turn.at_commit.emplace_back(
        [this, table, prefix = std::move(prefix)] { ports.store.reclaim(table, prefix); });
  }

  uint64_t random() const { return read_be64(ports.entropy.bytes(8)); }
  uint64_t now_ms() const { return ports.clock.mono_ms(); }
  uint64_t wall_ms() const { return ports.clock.wall_ms(); }
  /// Use this instead of `wall_ms` to decide that something is old enough to be erased. It stands
  /// still while channels apply, so that "not due yet" and "done up to now" mean the same moment.
  uint64_t trusted_ms() const {
    return held_trusted_ms ? *held_trusted_ms : trusted_clock.now_ms();
  }
  void refuse(const char* kind) {
    ++stats.refused[kind];
    ++turn.refusals;
  }
};

}  // namespace ptwop::engine
