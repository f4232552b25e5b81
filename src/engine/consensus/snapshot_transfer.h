// Sends snapshots (snapshot.h) to replicas that need entries the log has dropped, and receives
// snapshots from the leader.
#pragma once
#include <map>
#include <optional>
#include <set>

#include "engine/consensus/proposals.h"
#include "engine/consensus/snapshot.h"
#include "raft/core.h"

namespace ptwop::engine {

class SnapshotTransfer : GroupPart {
 public:
  SnapshotTransfer(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}

  bool idle() const { return recipients_.empty() && !incoming_; }
  bool receiving() const { return incoming_.has_value(); }
  /// True if the next turn should build more chunks.
  bool building() const { return maker_ && !maker_->done() && pending_puts_ < kPendingPutsMax; }
  /// Returns the index of the outgoing snapshot, if any. The log must keep the entries after it.
  std::optional<uint64_t> outgoing_index() const {
    return maker_ ? std::optional(maker_->snapshot().at.index) : std::nullopt;
  }

  /// Records that replica `id` needs a snapshot.
  void request_for(const list::PublicKey& id) { recipients_.insert(id); }
  /// Starts a snapshot of the stored state, if a replica needs one, Kubo is connected and all
  /// committed entries are applied.
  void begin(const raft::Core& core, const list::At& applied);
  /// Builds more chunks and passes them to Kubo. Once Kubo has all of them, queues the descriptor
  /// in `out` for the waiting replicas.
  void send(const raft::Core& core, const list::At& applied, Outgoing& out);
  /// Call when Kubo has stored one batch of chunks.
  void on_stored() { pending_puts_ -= pending_puts_ > 0; }

  /// Starts downloading `snapshot`, unless a download is already in progress.
  void receive(Snapshot snapshot);
  /// A fully downloaded snapshot, and the storage number that holds its rows.
  struct Taken {
    Snapshot snapshot;
    uint32_t number = 0;
  };
  /// Continues the download, writing rows under a new storage number. Returns the snapshot once it
  /// is complete; the caller must then `keep` or `drop` that number.
  std::optional<Taken> fetch();
  /// Deletes the downloaded rows stored under `number`.
  void drop(uint32_t number);
  /// Marks the rows under `number` as live state, so that a restart does not delete them.
  void keep(uint32_t number);
  std::optional<uint32_t> number() const {
    return incoming_ ? std::optional(incoming_->number) : std::nullopt;
  }
  /// Finds downloads that a shutdown interrupted. The next `fetch` deletes their rows.
  Result<void> load();
  /// True if `cid` is a chunk that has been requested from Kubo.
  bool wants(const ipld::Cid& cid) const { return incoming_ && incoming_->requested.contains(cid); }
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);

  /// Call before replacing the local state with `state`. If `state` comes from a forced new group,
  /// saves the local writes that it discards, for `raft.aside`.
  void save_discarded(const types::StateReader& state);
  /// Returns up to `limit` discarded writes whose keys follow `after`.
  Result<DiscardedWrites> discarded_writes(const std::string& after, size_t limit) const;

 private:
  static constexpr size_t kPendingPutsMax = 4;
  /// Returns the key of the record that marks `number` as an unfinished download.
  Bytes marker_key(uint32_t number) const;

  struct Incoming {
    Snapshot snapshot;
    uint32_t number;
    size_t taken = 0;                   ///< Number of chunks written to the store.
    std::map<ipld::Cid, Bytes> blocks;  ///< Chunks fetched but not written yet.
    std::set<ipld::Cid> requested;
    uint64_t retry_at_ms = 0;  ///< Earliest retry after a failed fetch.
    uint64_t until_ms = 0;
  };

  std::set<list::PublicKey> recipients_;
  std::optional<SnapshotMaker> maker_;
  size_t pending_puts_ = 0;  ///< Batches of chunks that Kubo has not confirmed yet.
  uint64_t made_at_ms_ = 0;
  std::optional<Incoming> incoming_;
  std::vector<uint32_t> left_over_;
};

}  // namespace ptwop::engine
