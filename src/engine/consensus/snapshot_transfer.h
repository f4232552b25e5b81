// Sends snapshots (snapshot.h) to replicas that need entries the log has dropped, and receives
// snapshots from the leader.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "engine/consensus/kept_snapshot.h"
#include "engine/consensus/lineage.h"
#include "engine/consensus/proposals.h"
#include "engine/consensus/snapshot.h"
#include "raft/core.h"

namespace ptwop::engine {

class SnapshotTransfer : GroupPart {
 public:
  SnapshotTransfer(ChannelCore& core, GroupLocation& home) : GroupPart(core, home) {}

  bool idle() const { return recipients_.empty() && !incoming_; }
  /// True during the download of a state. See also `keeping`.
  bool receiving() const { return incoming_ && !keeping(); }
  bool keeping() const { return incoming_ && incoming_->is_kept; }
  KeptSnapshot& kept() { return kept_; }
  /// True if the next turn should come at once, to continue building or storing a snapshot.
  bool has_work() const { return building() || (incoming_ && incoming_->progressed); }
  /// Returns the index of the outgoing snapshot, if any. The log must keep the entries after it.
  std::optional<uint64_t> outgoing_index() const {
    return maker_ ? std::optional(maker_->snapshot().at.index) : std::nullopt;
  }

  /// Records that replica `id` needs a snapshot.
  void request_for(const list::PublicKey& id) { recipients_.insert(id); }
  /// Starts a snapshot of the stored state, if a replica needs one, Kubo is connected and all
  /// committed entries are applied. Without the read key, starts to pass on the kept snapshot.
  void begin(const raft::Core& core, const list::At& applied);
  /// Builds more chunks and passes them to Kubo. Once Kubo has all of them, queues the descriptor
  /// in `out` for the waiting replicas.
  void send(const raft::Core& core, const list::At& applied, Outgoing& out);
  /// Call when Kubo has stored one batch of chunks.
  void on_stored() { pending_puts_ -= pending_puts_ > 0; }

  /// Starts downloading `snapshot`, unless a download is already in progress.
  void receive(Snapshot snapshot);
  /// Like `receive`, but stores the chunks as they are, in `kept()`.
  void keep(Snapshot snapshot);
  /// A fully downloaded snapshot, and the storage number that holds its rows.
  struct Taken {
    Snapshot snapshot;
    uint32_t number = 0;
    std::optional<uint64_t> fork;  ///< See `find_fork`.
  };
  /// Takes one bounded step of the download, which writes rows under a new storage number. Returns
  /// the snapshot once it is complete; the caller must then `install` it. `applied` is the last log
  /// index in the current state. For `has_diverged`, see `find_fork`.
  std::optional<Taken> fetch(uint64_t applied, bool has_diverged);
  /// Abandons the download if its snapshot is not later than log index `index`.
  void cancel_up_to(uint64_t index);
  /// Makes the downloaded rows the group's state, without copying them. The previous state
  /// stays readable until `erase_unused`. A database that loses writes is kept (databases.h).
  void install(const Taken& taken);
  /// Call after a commit. Deletes replaced states and interrupted downloads with the next one.
  void erase_unused() {
    for (const uint32_t number : std::exchange(unused_, {})) drop(number);
  }
  /// Returns the storage numbers that hold rows besides the state: a download, and unused rows.
  std::set<uint32_t> spare_numbers() const;
  /// Finds the unused rows that a shutdown left behind.
  Result<void> load();
  /// Returns true once if a shutdown interrupted a download. The leader does not notice that, and
  /// would offer its snapshot again only after a long timeout.
  bool take_interrupted() { return std::exchange(interrupted_, false); }
  /// True if `cid` is a chunk that has been requested from Kubo.
  bool wants(const ipld::Cid& cid) const { return incoming_ && incoming_->requested.contains(cid); }
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);

  /// Returns up to `limit` discarded writes whose keys follow `after`.
  Result<DiscardedWrites> discarded_writes(const std::string& after, size_t limit) const;

 private:
  static constexpr size_t kPendingPutsMax = 4;
  bool building() const { return maker_ && !maker_->done() && pending_puts_ < kPendingPutsMax; }
  /// Returns the key of the record that marks the rows under `number` for deletion at a restart.
  Bytes marker_key(uint32_t number) const {
    return row_key(Meta::spare_state, channel_prefix(number));
  }
  void drop(uint32_t number);
  Result<void> store_next_chunk();
  void keep_chunks();
  void request_chunks();
  void save_discarded(uint64_t applied, bool has_diverged);

  struct Incoming {
    Snapshot snapshot;
    uint32_t number = 0;  ///< Unless `is_kept`.
    bool is_kept = false;
    size_t taken = 0;                   ///< Number of chunks written to the store.
    std::map<ipld::Cid, Bytes> blocks;  ///< Chunks fetched but not written yet.
    std::set<ipld::Cid> requested;
    uint64_t retry_at_ms = 0;  ///< Earliest retry after a failed fetch.
    uint64_t until_ms = 0;
    bool progressed = false;  ///< The last step did something, so the next one may too.
    /// The comparison with the current state as of log index `compared_at`, and its results.
    std::optional<DiscardedWriteScan> comparison;
    uint64_t compared_at = 0, discarded = 0;
  };

  KeptSnapshot kept_{core_, home_};
  std::set<list::PublicKey> recipients_;
  std::optional<SnapshotMaker> maker_;
  size_t pending_puts_ = 0;  ///< Batches of chunks that Kubo has not confirmed yet.
  uint64_t made_at_ms_ = 0, offered_ms_ = 0;
  std::optional<Incoming> incoming_;
  std::set<uint32_t> unused_;
  bool interrupted_ = false;
};

}  // namespace ptwop::engine
