// The snapshot that a voter without the read key keeps, still encrypted. Such a voter cannot build
// one. It fetches a reader's before it compacts its log, and passes that on when it leads.
#pragma once
#include <map>
#include <optional>

#include "engine/consensus/group_part.h"
#include "engine/consensus/snapshot.h"
#include "raft/core.h"

namespace ptwop::engine {

class KeptSnapshot : GroupPart {
 public:
  KeptSnapshot(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  Result<void> load();

  /// Returns the snapshot if it is committed and the log continues it, else null.
  const Snapshot* usable(const raft::Core& core) const;
  /// The size of all stored chunks, including those of an unfinished download.
  size_t bytes() const;
  bool has_chunk(const ipld::Cid& cid) const { return sizes_.contains(cid); }
  void add_chunk(const ipld::Cid& cid, Bytes chunk);
  /// Keeps `snapshot`, whose chunks must all have been added, and erases all other chunks.
  void replace(std::optional<Snapshot> snapshot);

 private:
  std::optional<Snapshot> snapshot_;
  std::map<ipld::Cid, size_t> sizes_;
};

}  // namespace ptwop::engine
