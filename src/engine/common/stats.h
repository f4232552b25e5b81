// The engine's counters, as reported by `system.stats`.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace ptwop::engine {

/// Counters since the daemon started. They are plain values, so copy them on the engine thread.
struct EngineStats {
  uint64_t writes = 0, nodes_written = 0, nodes_received = 0, turns = 0;
  uint64_t messages_sent = 0, messages_received = 0;
  uint64_t blocks_put = 0, blocks_fetched = 0;
  uint64_t nodes_fetched = 0;  ///< Nodes fetched as part of packs.
  uint64_t bytes_sent = 0, bytes_received = 0;
  /// The number of lists compacted, and the longest time that one channel's compaction took in a
  /// turn.
  uint64_t lists_compacted = 0, compaction_ms_max = 0;
  uint64_t turn_ms_max = 0;  ///< The longest turn, including its commit.
  uint64_t open_jobs = 0, queued_messages = 0;
  uint64_t scheduled_channels = 0;  ///< Those with an open job, or with anything in their inbox.
  /// How often a job has paused, the most steps that jobs took in one turn, and the most turns that
  /// a channel has waited for its place in the rotation (services/scheduler.h).
  uint64_t jobs_paused = 0, turn_steps_max = 0, waited_turns_max = 0;
  uint64_t waiting_nodes = 0, outbox = 0, pins = 0, outgoing = 0, waiters = 0;
  uint64_t outbox_stalled_ms = 0;  ///< See Outbox::stalled_ms.
  /// Bulk fetches in progress, and their blocks that are in flight or not yet processed.
  uint64_t bulk_jobs = 0, bulk_blocks = 0;
  /// The share of the message and byte counters that used peer streams.
  uint64_t stream_messages_sent = 0, stream_messages_received = 0;
  uint64_t stream_bytes_sent = 0, stream_bytes_received = 0;
  /// Current sizes of the bounded replication structures, in order: queued responses, lists with
  /// pending nodes, lists awaited as dependencies, nodes from other branches of own lists,
  /// requested large nodes, requested lists, peers, entries in the largest peer version vector, and
  /// rate-limit accounts.
  uint64_t answers = 0, waiting_lists = 0, awaited = 0, strays = 0, fetching = 0, wanted = 0,
           peers = 0, told = 0, accounts = 0;
  /// An unconfirmed jump of the wall clock (TrustedClock::Jump). Both are 0 if there is none.
  uint64_t clock_ahead_ms = 0, clock_left_ms = 0;
  /// Rejected peer data by kind: "not_canonical", "forged", "replayed", "stranger", …
  std::map<std::string, uint64_t> refused;
};

}  // namespace ptwop::engine
