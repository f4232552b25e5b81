// When each member last wrote data to a CRDT channel. manual/reference/health.md states the rule.
#pragma once
#include <map>

#include "engine/channel/core.h"

namespace ptwop::engine {

/// Stores nothing: a list's record outlasts its nodes, and has the time of the last one.
class LastWrites : ChannelReader {
 public:
  explicit LastWrites(const ChannelCore& core) : ChannelReader(core) {}

  /// Returns a Unix time by the writer's clock, or 0 if no write has arrived. Takes one pass over
  /// the writer's lists. Requires the manifest.
  uint64_t time_ms(const list::PublicKey& writer) { return last_write_of(writer) >> 16; }

 private:
  struct Inspected {
    list::ListId list;
    list::Position head;
    uint64_t data_time = 0;
  };

  uint64_t last_write_of(const list::PublicKey& writer);
  /// Returns the timestamp of the list's newest data, or 0. Stops at the position `known`.
  uint64_t inspect(const list::ListId& id, const ListRecord& list, const Inspected& known) const;
  /// Returns the timestamp of the node's newest data, or 0 if the daemon wrote it by itself.
  uint64_t data_time(const list::Node& node) const;

  /// The newest list of each writer, so that an unchanged one is not read again.
  std::map<list::PublicKey, Inspected> inspected_;
};

}  // namespace ptwop::engine
