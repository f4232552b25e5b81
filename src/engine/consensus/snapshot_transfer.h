// The state of a channel of one order on its way between replicas (snapshot.h): to those who lack
// what the log has no more, or to us.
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

  bool idle() const { return lacking_.empty() && !incoming_; }
  bool takes() const { return incoming_.has_value(); }
  /// There is a part to be made in the next turn.
  bool makes() const { return maker_ && !maker_->done() && putting_ < kPuttingMax; }
  /// The log has to go on from there.
  std::optional<uint64_t> from() const {
    return maker_ ? std::optional(maker_->snapshot().at.index) : std::nullopt;
  }

  void lacks(const list::PublicKey& id) { lacking_.insert(id); }
  /// If somebody does: of the state as it is committed, which is applied up to there.
  void begin(const raft::Core& order, const list::At& applied);
  /// Kubo gets the blocks, and they what names these.
  void give(const raft::Core& order, const list::At& applied, Outgoing& out);
  /// Kubo has blocks of it.
  void on_stored() { putting_ -= putting_ > 0; }

  void take(Snapshot snapshot);
  /// Goes on: its rows go under a number of their own, chunk by chunk. Gives it once all of them
  /// are there.
  struct Taken {
    Snapshot snapshot;
    uint32_t number = 0;
  };
  std::optional<Taken> fetch();
  /// They are of no use any more.
  void drop(uint32_t number);
  /// They are the state now.
  void keep(uint32_t number);
  std::optional<uint32_t> number() const {
    return incoming_ ? std::optional(incoming_->number) : std::nullopt;
  }
  /// What a stop left half done goes.
  Result<void> load();
  /// A block that is being fetched.
  bool wants(const ipld::Cid& cid) const { return incoming_ && incoming_->asked.contains(cid); }
  void on_block(const ipld::Cid& cid, const Result<Bytes>& block);

  /// What our old group wrote after the one that this is the state of began is in no order any
  /// more.
  void save_discarded(const types::StateReader& state);
  Result<DiscardedWrites> discarded_writes(const std::string& after, size_t limit) const;

 private:
  static constexpr size_t kPuttingMax = 4;
  Bytes note_of(uint32_t number) const;

  struct Incoming {
    Snapshot snapshot;
    uint32_t number;
    size_t taken = 0;                   ///< Chunks whose rows are there.
    std::map<ipld::Cid, Bytes> blocks;  ///< Of the next ones.
    std::set<ipld::Cid> asked;
    uint64_t again_ms = 0;  ///< After Kubo did not find one.
    uint64_t until_ms = 0;
  };

  std::set<list::PublicKey> lacking_;
  std::optional<SnapshotMaker> maker_;
  size_t putting_ = 0;  ///< Lots of its blocks that Kubo was given and has not got yet.
  uint64_t made_at_ms_ = 0;
  std::optional<Incoming> incoming_;
  std::vector<uint32_t> left_over_;
};

}  // namespace ptwop::engine
