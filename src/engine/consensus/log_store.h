// Stores a group's Raft log, and decides how much of it to keep.
#pragma once
#include "engine/consensus/group_record.h"
#include "engine/consensus/proposals.h"
#include "engine/consensus/snapshot_transfer.h"

namespace ptwop::engine {

class LogStore : GroupPart {
 public:
  LogStore(ChannelCore& core, GroupLocation& home, SnapshotTransfer& transfer)
      : GroupPart(core, home), transfer_(transfer) {}

  Result<raft::Log> load(const GroupRecord& record);
  /// Stores the entries from the index `from` on, and erases those that `log` no longer has.
  void save(const raft::Log& log, uint64_t from);
  /// Erases the entries that a snapshot at `at` is about to replace.
  void erase_for_snapshot(const raft::Core& raft, const raft::Point& at);
  /// Stores the fingerprint of the log's base, if it has changed.
  void save_base(const raft::Log& log);
  /// Drops applied entries from a large log, and returns true if it did. A replica without the read
  /// key applies nothing, so it drops committed entries instead.
  bool compact(raft::Core& raft, uint64_t applied);
  /// True for a voter without the read key, which keeps a snapshot in place of the dropped entries.
  bool keeps_snapshot(const raft::Core& raft) const {
    return !membership_->readable() && raft.votes(world_.me.key());
  }
  /// Asks a reader for a snapshot if the kept one does not allow the log to be compacted. The
  /// larger that is, the longer the log may grow, because the reader scans its whole state.
  void renew_kept_snapshot(const raft::Core& raft, Outgoing& outgoing);

 private:
  Bytes entry_key(uint64_t index) const { return node_key(home_.number, home_.order, index); }

  SnapshotTransfer& transfer_;
  uint64_t stored_to_ = 0;  ///< Last log index written to the store.
  Bytes stored_base_;       ///< The row Meta::log_base, or empty.
  uint64_t ask_for_snapshot_at_ms_ = 0;
};

}  // namespace ptwop::engine
