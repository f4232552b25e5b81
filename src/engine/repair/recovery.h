// The part of a channel that finishes a repair (README.md). It re-appends detached nodes, and
// reports the channel's loss until the other members have made up for it or an operator accepts it.
#pragma once
#include "engine/channel/writer.h"
#include "engine/common/problem.h"

namespace ptwop::engine {

class Recovery : WritingPart {
 public:
  using WritingPart::WritingPart;

  Result<void> load();
  /// Does a bounded part of the work.
  void advance();
  bool is_busy() const { return busy_; }
  bool has_loss() const { return loss_.has_value(); }
  /// Call when no write that was acknowledged can be missing here and exist elsewhere.
  void confirm();

  /// Compares some rows of `old`, starting at `from`, with the current state, and saves the writes
  /// that would bring back the old values. Advances `from`, and returns false after the last row.
  Result<bool> save_lost_values(const types::StateReader& old, Bytes& from);
  /// Stops waiting for the missing nodes, and writes the saved values again.
  void accept_loss();
  /// Reports the loss of rows that existed only here, until an operator accepts it.
  void note_lost_state(Meta kind);
  bool has_lost_state() const { return !lost_state_.empty(); }
  /// Stops reporting those, and the compacted lists that are known to be lost now (LostList).
  void accept_lost_lists_and_state();
  bool is_accepted(const LostList& list) const { return list.seen_ms <= accepted_ms_; }

  /// True if values are saved, and a member that may hold their nodes has not sent them yet. If
  /// those nodes arrived after `accept_loss`, their writes would apply twice.
  bool awaits_members() const;
  /// False without the role, or if the damage has destroyed the channel's key.
  bool can_write() const;
  /// True if no other daemon can hold data of this channel.
  bool is_only_replica() const;
  uint64_t saved_values() const { return loss_ ? loss_->saved_values : 0; }
  std::optional<HealthProblem> problem() const;

 private:
  uint64_t missing_nodes() const;
  bool may_have_missing_nodes(const sync::Peer& peer) const;
  /// These two return true if rows are left.
  Result<bool> adopt_detached();
  Result<bool> write_saved_values();
  Result<std::vector<std::pair<Bytes, Bytes>>> first_rows(Meta kind) const;
  Result<Bytes> hash_of_row(BytesView row) const;
  Result<void> step();
  std::optional<HealthProblem> missing_writes() const;
  void save() { turn_.txn.put(Table::meta, meta_key(Meta::loss, core_.number), encode(*loss_)); }

  std::optional<LossRecord> loss_;
  Bytes lost_state_;  ///< See Meta::lost_state.
  bool has_detached_ = false, busy_ = false;
  uint64_t accepted_ms_ = 0;
};

}  // namespace ptwop::engine
