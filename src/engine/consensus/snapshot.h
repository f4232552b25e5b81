// Snapshots of a Raft group's state, stored as IPFS blocks, for replicas that need entries the log
// has dropped. Rows are split into chunks of about 256 KiB. Chunk boundaries are content-defined
// and encryption is deterministic, so similar states share most of their blocks.
//
// A chunk is an unsigned node (list/node.h) whose operations are [space, key, value]. The
// descriptor that lists the chunks is an unencrypted node, signed by its creator in the "order"
// domain:
//   [term, index, tag, time_ms, voters, learners, [CID bytes…]]
#pragma once
#include <map>
#include <memory>
#include <optional>

#include "engine/channel/core.h"
#include "raft/entry.h"

namespace ptwop::engine {

struct Snapshot {
  raft::Point at;
  uint64_t tag = 0;  ///< Hash tag of the entry at `at`, as used in position tokens.
  uint64_t time_ms = 0;
  raft::Members members;
  std::vector<ipld::Cid> chunks;
  list::PublicKey maker = {};  ///< Set by `snapshot_from`.
};

/// Returns the descriptor of `snapshot`, signed by this daemon.
Bytes sign_snapshot(const ChannelCore& core, const Snapshot& snapshot);
/// Returns the key in Table::nodes of a chunk that the group `number` keeps (kept_snapshot.h).
Bytes kept_chunk_key(uint32_t number, const ipld::Cid& cid);

/// Builds a snapshot incrementally, about 1 MiB per turn.
class SnapshotMaker {
 public:
  /// Captures the committed state stored under `number`. Later writes do not affect the snapshot.
  /// With `is_kept`, reads the chunks that `snapshot` names instead, from the group `number`.
  SnapshotMaker(ChannelCore& core, uint32_t number, Snapshot snapshot, bool is_kept = false)
      : core_(core), number_(number), is_kept_(is_kept), snapshot_(std::move(snapshot)) {}

  /// Returns the next chunks, which the caller must store in Kubo. After the last ones, `done()` is
  /// true and `block()` is valid.
  Result<std::vector<Block>> make();
  bool done() const { return done_; }
  /// The signed descriptor that lists the chunks.
  const Bytes& block() const { return block_; }
  const Snapshot& snapshot() const { return snapshot_; }

 private:
  Result<std::vector<Block>> encode_rows();
  Result<std::vector<Block>> read_kept();
  Result<Block> seal(const std::vector<Bytes>& rows) const;

  ChannelCore& core_;
  const uint32_t number_;
  const bool is_kept_;
  Snapshot snapshot_;
  std::shared_ptr<const StoreReader> store_ = core_.world.ports.store.as_now();
  size_t space_ = 0, kept_read_ = 0;
  Bytes next_;  ///< Key at which the scan resumes.
  bool done_ = false;
  Bytes block_;
};

/// Decodes a snapshot descriptor. Fails unless it belongs to this channel and `maker` signed it.
Result<Snapshot> snapshot_from(const ChannelCore& core, const list::PublicKey& maker,
                               BytesView block);
struct SnapshotRow {
  types::Space space = types::Space::state;
  Bytes key, value;
};
/// Decrypts and decodes a chunk. Errors: no_read_key, invalid_params.
Result<std::vector<SnapshotRow>> rows_in(const ChannelCore& core, BytesView chunk);

}  // namespace ptwop::engine
