// The engine's counters, as reported by `system.stats`.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace ptwop::engine {

/// Counters since start. Plain values: copied out on the engine's thread.
struct EngineStats {
  uint64_t writes = 0, nodes_written = 0, nodes_received = 0, turns = 0;
  uint64_t messages_sent = 0, messages_received = 0;
  uint64_t blocks_put = 0, blocks_fetched = 0;
  uint64_t nodes_fetched = 0;  ///< In packs.
  uint64_t bytes_sent = 0, bytes_received = 0;
  /// Lists that went, and the most that a channel's compaction took of one turn.
  uint64_t lists_compacted = 0, compaction_ms_max = 0;
  uint64_t waiting_nodes = 0, outbox = 0, pins = 0, outgoing = 0, waiters = 0;
  /// Lists being fetched by their roots, and blocks of them on their way or not opened yet.
  uint64_t bulk_jobs = 0, bulk_blocks = 0;
  /// Of these, what went over streams.
  uint64_t stream_messages_sent = 0, stream_messages_received = 0;
  uint64_t stream_bytes_sent = 0, stream_bytes_received = 0;
  /// What is kept for others and of them now, each bounded: answers to send, lists of which nodes
  /// wait, lists that nodes had seen, nodes of own forked lists, large nodes asked for, lists asked
  /// for, peers, what the one that said most said that it holds, and who pays for what it sends.
  uint64_t answers = 0, waiting_lists = 0, awaited = 0, strays = 0, fetching = 0, wanted = 0,
           peers = 0, told = 0, accounts = 0;
  std::map<std::string, uint64_t>
      refused;  ///< by kind: "not_canonical", "forged", "replayed", "stranger", …
};

}  // namespace ptwop::engine
