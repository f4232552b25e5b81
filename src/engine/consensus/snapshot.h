// The state of a channel of one order as blocks, for who lacks what the log has no more. Rows lie
// in chunks of some 256 KiB whose ends follow from the rows, and which are encrypted so that equal
// ones are equal blocks: of a state that changed a little most of them are there already.
//
// A chunk is a node (list/node.h) of nobody's, whose operations are [space, key, value]. What names
// them is a node too, in clear, signed as "order" by who made it:
//   [term, index, tag, time_ms, voters, joining, [CID bytes…]]
#pragma once
#include <map>
#include <memory>
#include <optional>

#include "engine/channel/core.h"
#include "raft/entry.h"

namespace ptwop::engine {

struct Snapshot {
  raft::Point at;
  uint64_t tag = 0;  ///< Of the entry there.
  uint64_t time_ms = 0;
  raft::Members members;
  std::vector<ipld::Cid> chunks;
};

/// Makes one, a part in each turn.
class SnapshotMaker {
 public:
  /// Of the state as it is committed.
  SnapshotMaker(ChannelCore& core, uint32_t number, Snapshot snapshot)
      : core_(core),
        number_(number),
        snapshot_(std::move(snapshot)),
        store_(core.world.ports.store.as_now()) {}

  /// Goes on, and gives chunks that Kubo is to have. Those end with what names them: then it is
  /// done.
  Result<std::vector<Block>> make();
  bool done() const { return done_; }
  /// What names the chunks.
  const Bytes& block() const { return block_; }
  const Snapshot& snapshot() const { return snapshot_; }

 private:
  Result<Block> seal(const std::vector<Bytes>& rows) const;

  ChannelCore& core_;
  const uint32_t number_;
  Snapshot snapshot_;
  std::shared_ptr<const StoreReader> store_;
  size_t space_ = 0;
  Bytes next_;  ///< The row to go on with.
  bool done_ = false;
  Bytes block_;
};

/// What a block names that `maker` is to have signed.
Result<Snapshot> snapshot_from(const ChannelCore& core, const list::PublicKey& maker,
                               BytesView block);
struct SnapshotRow {
  types::Space space = types::Space::state;
  Bytes key, value;
};
/// Errors: no_read_key, invalid_params.
Result<std::vector<SnapshotRow>> rows_in(const ChannelCore& core, BytesView chunk);

}  // namespace ptwop::engine
