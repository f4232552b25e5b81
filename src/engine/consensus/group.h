// This replica's part in deciding what is written in a channel of one order (raft/core.h): what is
// asked here goes to the leader, what is decided is applied here, and then answered. All that it
// keeps goes into the turn's transaction, and nothing that promises it leaves before it is durable.
//
// Over streams, else on the channel's topic (sync::Direct), by the first byte (a channel's other
// messages begin with a CBOR map):
//   'r'  raft/message.h
//   'p'  operations that the leader is to put into the order: a node (list/node.h), signed as
//        "order", of whose writer each later one has a later time
//   'm'  strict DAG-CBOR [add, key]: an admin wants somebody to vote, or no longer
//   's'  a snapshot (snapshot.h)      'w'  the sender wants one
//   'P'  one of these, of a partition's order (partitions.h)
#pragma once
#include <map>
#include <optional>

#include "engine/consensus/proposals.h"
#include "engine/consensus/snapshot_transfer.h"
#include "engine/consensus/state_machine.h"
#include "engine/consensus/voters.h"

namespace ptwop::engine {

class Group : GroupPart {
 public:
  Group(ChannelCore& core, GroupLocation& home)
      : GroupPart(core, home),
        decided_(core, home),
        asked_(core, home),
        transfer_(core, home),
        voters_(core, home) {}

  /// A new channel of ours: we are all who vote.
  void begin();
  /// A new order with these voters, of whom the first one leads: whoever holds it says the same.
  /// `forgot`: we may have voted there before.
  void begin_with(const std::vector<list::PublicKey>& voters, bool lost_log);
  Result<void> load();
  /// Who decides alone goes on as `next`, another key of ours, when this store is opened as that.
  /// Others have to let the new one vote.
  void hand_over(const list::PublicKey& next);
  /// The store comes from a backup: what was said since is forgotten.
  void begin_anew();

  /// The others are gone for good: a new group from what is here, in which we decide alone. Who
  /// hears of it leaves the old one.
  Result<void> force_new_group();

  /// What clients ask.
  Proposals& proposals() {
    wake();
    return asked_;
  }
  /// `id` is to vote, or no longer.
  void change(const list::PublicKey& id, bool add, uint64_t timeout_ms, Done<std::string> done);
  /// What we said there about roles gets a place in the order, too: whoever has applied that knows
  /// of it.
  void replicate_roles(const list::At& at, Done<std::string> done);
  /// What others said so, and about partitions, in this turn.
  StateMachine& state_machine() { return decided_; }
  /// A leader's: who has no role any more votes no more, and who cannot read leads only until one
  /// who can has caught up.
  void maintain_voters();
  void replace_lost(const std::function<std::vector<list::PublicKey>()>& by) {
    voters_.replace_lost(*group_, group_ms(), by);
  }
  bool is_leader() const { return group_->role() == raft::Core::Role::leader; }
  GroupStatus status() const;
  const std::vector<list::PublicKey>& voters() const { return group_->members().voters; }
  bool votes(const list::PublicKey& id) const { return group_->votes(id); }
  /// Nothing happens here, and has not for a while.
  bool asleep() const;
  /// How far the order whose rows lie under this number is applied.
  static Result<list::Position> applied_in(const StoreReader& store, uint32_t number);
  /// If we lead, another one is to.
  void resign();
  /// Entries that nobody else has.
  uint64_t only_here() const;
  /// Something is asked for, or about to be.
  void wake();

  static bool is_for(BytesView message) {
    return !message.empty() && BytesView("rpmswP").find(message[0]) != BytesView::npos;
  }
  void on_message(const list::PublicKey& from, BytesView message);
  /// The stream to `peer` ended.
  void on_disconnected(const list::PublicKey& peer);
  SnapshotTransfer& transfer() { return transfer_; }
  void tick();
  uint64_t due_ms() const;
  /// Before the commit…
  void advance();
  /// …after it…
  void show();
  /// …and once it is durable.
  void publish();
  /// What could wait until then: the next turn's commit has it. False: nothing could.
  bool apply_deferred();

  /// Under which a state lies that is still coming.
  std::optional<uint32_t> coming() const { return transfer_.number(); }
  using GroupPart::state_now;
  /// How far the order is applied here.
  list::At applied() const { return {home_.order, decided_.position()}; }
  /// See Channel::reached.
  Result<bool> reached(const list::At& at) const;
  static list::ListId order_of(const ipld::Cid& channel);

 private:
  uint64_t group_ms() const;
  bool idle() const;
  bool has_streams() const;
  uint64_t tick_ms() const;
  uint64_t expiry_due_ms() const;
  void send_to_leader();
  void let_expire();
  void take_node(const list::PublicKey& from, BytesView block);
  void keep(const raft::Output& out);
  void trim();
  void take_snapshot(const list::PublicKey& from, BytesView block);
  void fetch_snapshot();
  void restore(const Snapshot& snapshot);
  void save();
  void apply();
  std::string why_not() const;
  void send(const list::PublicKey& to, char kind, BytesView message);
  Bytes entry_key(uint64_t index) const { return node_key(home_.number, home_.order, index); }

  std::optional<list::PublicKey> next_;
  std::optional<raft::Core> group_;
  uint64_t stored_to_ = 0;        ///< The last index that the store has.
  uint64_t time_seen_ms_ = 0;     ///< The log's last time…
  uint64_t time_seen_at_ms_ = 0;  ///< …and since when it is (mono).
  uint64_t next_tick_ms_ = 0, follow_at_ms_ = 0, announce_at_ms_ = 0;
  uint64_t soon_ms_ = UINT64_MAX;  ///< What can wait a little: another turn may bring it along.
  bool resting_ = false;           ///< Nobody in the group has anything to say.
  uint64_t active_ms_ = 0;         ///< When somebody last had (mono).
  StateMachine decided_;
  Proposals asked_;
  SnapshotTransfer transfer_;
  Voters voters_;
  std::map<list::PublicKey, uint64_t> taken_;  ///< A leader's: the last node of each in this term.
  uint64_t taken_term_ = 0;
  bool restored_ = false;  ///< In this turn: what it erased can still be read.
  Outgoing outgoing_;
  bool alone_ = true;     ///< Nobody else votes.
  bool early_ = false;    ///< These may go before what they say is durable here.
  bool put_off_ = false;  ///< What is committed is applied once the leader has its answer.
};

}  // namespace ptwop::engine
