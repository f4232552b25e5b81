// What all parts of one engine share: ports, identity, counters, and the present turn.
#pragma once
#include "access/identity.h"
#include "engine/ports.h"
#include "engine/stats.h"
#include "engine/turn/turn.h"

namespace ptwop::engine {

struct World {
  World(Ports p, access::Identity identity)
      : ports(std::move(p)), me(std::move(identity)), turn(ports.store) {}

  Ports ports;
  access::Identity me;
  Turn turn;
  EngineStats stats;
  KuboState kubo;
  uint64_t boot = 0;         ///< Rises with every start, and is no less than its time (wall).
  uint64_t restored_ms = 0;  ///< When the store last came from a backup (wall); 0: never.
  const uint64_t started_ms = now_ms();
  /// The part below a millisecond of this start's stamps: random, 1 to 2^14.
  uint64_t stamp_tail = 1;
  uint64_t tickets = 0;   ///< The last one given to BlockStore::put.
  uint64_t refusals = 0;  ///< All kinds together.
  uint32_t next_number = 1;
  bool mended = false;  ///< A damaged node was replaced: what was made of it holds no more.

  /// Under which the rows of a new channel, or of a partition, are to lie.
  uint32_t take_number() {
    Bytes next;
    append_be32(next, next_number + 1);
    turn.txn.put(Table::meta, "n", next);
    turn.sync_with_commit();
    return next_number++;
  }

  uint64_t now_ms() const { return ports.clock.mono_ms(); }
  uint64_t wall_ms() const { return ports.clock.wall_ms(); }
  void refuse(const char* kind) {
    ++stats.refused[kind];
    ++refusals;
  }
};

}  // namespace ptwop::engine
