// The snapshot that a voter without the read key keeps, still encrypted. Such a voter cannot build
// one. It fetches a reader's before it compacts its log, and passes that on when it leads.
#pragma once
#include <map>
#include <optional>
#include <set>

#include "engine/consensus/group_part.h"
#include "engine/consensus/snapshot.h"
#include "raft/core.h"

namespace ptwop::engine {

class KeptSnapshot : GroupPart {
 public:
  KeptSnapshot(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}
  /// A descriptor that this daemon signed under an earlier identity is ignored, and fetched again.
  Result<void> load() {
    const Bytes prefix = row_key(Meta::kept_snapshot);
    const auto read = [&](BytesView key, BytesView value) {
      if (key == prefix) {
        if (auto stored = snapshot_from(core_, world_.me.key(), value))
          snapshot_ = std::move(*stored);
      } else if (const auto cid = ipld::Cid::from_bytes(key.substr(prefix.size()));
                 cid && value.size() == sizeof(uint32_t)) {
        sizes_[*cid] = read_be32(value);
      }
      return true;
    };
    return scan_prefix(world_.ports.store, Table::meta, prefix, read);
  }

  /// Returns the snapshot if it is committed and the log continues it, else null.
  const Snapshot* usable(const raft::Core& core) const {
    const bool fits = snapshot_ && snapshot_->at.index <= core.committed() &&
                      core.log().term(snapshot_->at.index) == snapshot_->at.term;
    return fits ? &*snapshot_ : nullptr;
  }
  /// The size of all stored chunks, including those of an unfinished download.
  size_t bytes() const {
    size_t sum = 0;
    for (const auto& [cid, size] : sizes_) sum += size;
    return sum;
  }
  bool has_chunk(const ipld::Cid& cid) const { return sizes_.contains(cid); }
  void add_chunk(const ipld::Cid& cid, Bytes chunk) {
    sizes_[cid] = chunk.size();
    Bytes size;
    append_be32(size, static_cast<uint32_t>(chunk.size()));
    turn_.txn.put(Table::meta, row_key(Meta::kept_snapshot, cid.bytes()), std::move(size));
    turn_.txn.put(Table::nodes, kept_chunk_key(home_.number, cid), std::move(chunk));
  }
  /// Keeps `snapshot`, whose chunks must all have been added, and erases all other chunks.
  void replace(std::optional<Snapshot> snapshot) {
    std::set<ipld::Cid> needed;
    if (snapshot) {
      needed.insert(snapshot->chunks.begin(), snapshot->chunks.end());
      turn_.txn.put(Table::meta, row_key(Meta::kept_snapshot), sign_snapshot(core_, *snapshot));
    } else if (snapshot_ || !sizes_.empty()) {
      turn_.txn.erase(Table::meta, row_key(Meta::kept_snapshot));
    }
    snapshot_ = std::move(snapshot);
    std::erase_if(sizes_, [&](const auto& chunk) {
      if (needed.contains(chunk.first)) return false;
      turn_.txn.erase(Table::meta, row_key(Meta::kept_snapshot, chunk.first.bytes()));
      turn_.txn.erase(Table::nodes, kept_chunk_key(home_.number, chunk.first));
      return true;
    });
  }

 private:
  std::optional<Snapshot> snapshot_;
  std::map<ipld::Cid, size_t> sizes_;
};

}  // namespace ptwop::engine
