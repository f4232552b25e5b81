// The lists of one channel: what is held of each, what waits, and every check a node must pass
// before it is held.
#pragma once
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "access/membership.h"
#include "engine/common/records.h"
#include "engine/lists/list_index.h"
#include "engine/lists/pending_nodes.h"
#include "engine/turn/world.h"
#include "list/node.h"
#include "sync/replicator.h"

namespace ptwop::engine {

struct ListState {
  ListRecord record;
  bool revoked = false;  ///< It is a revocation that limits it.
  bool frozen = false;   ///< Its last nodes are being erased, so it accepts no new ones.
  list::Position saved;  ///< Its `feed_position` when the record was last saved.

  /// The number up to which nodes are held. Of control lists some more than count: they name the
  /// keys of what others wrote before they knew that the role was revoked. Branches that differ
  /// from their first node on may name different grants: others have to hear that both exist.
  uint64_t ceiling() const {
    if (record.limit == UINT64_MAX || !(revoked || record.name.control) || record.cut == 1)
      return UINT64_MAX;
    return std::max(record.compacted.number,
                    record.limit + (record.name.control ? kControlBeyondMax : 0));
  }
  static constexpr uint64_t kControlBeyondMax = 64;
};

/// A change of a list's `feed_position`.
struct ListMove {
  list::ListId list;
  list::Position from, to;
};

class Lists {
 public:
  Lists(World& world, uint32_t channel, const ipld::Cid& cid)
      : world_(world),
        channel_(channel),
        cid_(cid),
        waiting_([this](const list::ListId& id) { return lists_.contains(id); }) {}
  Lists(const Lists&) = delete;
  Lists& operator=(const Lists&) = delete;
  Result<void> load();

  const std::map<list::ListId, ListState>& all() const { return lists_; }
  /// All that are not gone, and those that went in this turn: what each write has to look at.
  const std::set<list::ListId>& present() const { return index_.present(); }
  const ListIndex& index() const { return index_; }
  /// Nodes of all lists that are applied; of data where it cannot be read: that may count.
  uint64_t count(bool readable) const {
    return readable ? index_.totals().applied : index_.totals().unread;
  }
  ListState* find(const list::ListId& list) {
    const auto found = lists_.find(list);
    return found == lists_.end() ? nullptr : &found->second;
  }
  const ListState* find(const list::ListId& list) const {
    const auto found = lists_.find(list);
    return found == lists_.end() ? nullptr : &found->second;
  }
  /// Null if the list is unknown here.
  const ListRecord* record(const list::ListId& list) const {
    const ListState* state = find(list);
    return state ? &state->record : nullptr;
  }
  /// The same, but an unknown list has the record of a list without nodes.
  const ListRecord& record_or_empty(const list::ListId& list) const {
    static const ListRecord kEmpty{};
    const ListState* state = find(list);
    return state ? state->record : kEmpty;
  }
  /// True if exactly this node is stored. `met` also accepts a node of another branch.
  Result<bool> is_stored(const list::At& at) const;
  /// True if the node with this number is or was applied, on whichever branch.
  bool is_reached(const list::At& at) const {
    const ListRecord* list = record(at.list);
    return list && list->applied.number >= at.position.number;
  }
  /// True if a node with this number and CID would prove a fork that is not known here.
  bool would_fork(const list::ListId& id, uint64_t number, const ipld::Cid& cid) const;
  const sync::Holdings& holdings() const { return holdings_; }
  const sync::HoldingsSummary& summary() const { return summary_; }

  /// One of our own nodes, complete and signed, right after the last one. `applied`: already.
  void append_own(const list::Node& node, const Bytes& block, bool applied);

  /// A node from outside. It is held if all checks pass now; it waits (bounded) if something it
  /// needs is not here yet; else it is refused and counted. `more`: the one after it comes next, so
  /// one signature can be checked for both.
  void offer(list::Node node, Bytes block, const access::Membership& membership, bool more = false);
  /// Consecutive nodes of one list, of which one signature may cover many. What cannot be held now,
  /// because more of the list is missing or its grant is, does not wait.
  void offer_run(const list::ListId& id, std::vector<Arrived> run,
                 const access::Membership& membership);
  /// The first node of a list that is not held yet, and the grant that it names is not here.
  bool awaits_grant(const list::Node& first, const access::Membership& membership) const;
  /// Tries what waits again: a grant came, time passed.
  void retry(const access::Membership& membership);

  /// What happened since the last call: for the replicator and for applying.
  struct Events {
    std::set<list::ListId> grown;
    std::set<list::ListId> extended;  ///< Those that have more valid nodes than before.
    std::set<list::ListId> came;      ///< Those that grew by nodes from outside.
    std::vector<list::At> claims;     ///< Positions that must exist somewhere and are not here.
    std::vector<list::At>
        branches;  ///< A fork at or below this number: the other branch is wanted.
    std::set<list::ListId>
        cut;  ///< Less of these counts than did: what was applied from there on must be undone.
    std::vector<list::Node> strays;  ///< Of other branches of our own forked lists.
  };
  Events take_events() { return std::exchange(events_, {}); }
  /// Up to where a list counts: while and as far as the grant counts under which it was opened.
  access::Limit limit(const list::ListId& list, const list::ListName& name,
                      const std::optional<list::At>& grant,
                      const access::Membership& membership) const;
  Result<void> set_limit(const list::ListId& list, const access::Limit& limit);
  /// Lists with nodes held and not applied.
  std::set<list::ListId>& unapplied() { return unapplied_; }

  /// The first node that is left of this list goes, and with it what it says.
  void drop_first(ListState& state, const list::Node& node);
  /// This node goes, and all after it, and the list is frozen. `time`: of the one before it.
  void drop_from(ListState& state, const list::Node& node, uint64_t time);
  /// As if all of it had been here up to where it was compacted. Nothing is left here of that, so
  /// a fork within that range no longer matters.
  /// `counts`: the state has what it comes to.
  void take_compacted(const access::CompactOp& op, const access::Membership& membership,
                      bool counts);

  /// As if it had never been here: who has it tells it anew. `copied`: what counts of it stands
  /// elsewhere, too.
  void forget(const list::ListId& id, bool copied);
  /// About how much of the disk the list's nodes take.
  size_t stored_bytes(const list::ListId& id) const;
  /// Returns the `compact` in a stored control node, valid or not.
  std::optional<access::CompactOp> compact_in(const list::ListId& id, uint64_t number) const;
  /// That node was compacted, and is not here again.
  bool went(const list::ListId& id, uint64_t number) const;

  Result<list::Node> node(const list::ListId& list, uint64_t number) const;
  Result<list::Position> position(const list::ListId& list, const ListState& state,
                                  uint64_t number) const;
  /// Blocks of [from, to], and both of a fork in it; at most about `bytes_max`.
  Result<std::vector<Bytes>> range(const sync::Range& range, size_t bytes_max) const;
  /// Of a node that is held the store has nothing, or something else than the node after it (or the
  /// list's record) names: this is the node that it names, and takes its place. False: it is not,
  /// or nothing is amiss.
  bool mend(const list::Node& node, BytesView block);
  /// Did it take effect here, or never will?
  bool met(const list::At& seen) const;
  void set_applied(ListState& state, const list::ListId& id, list::Position position);
  /// Puts changed records into the transaction. Returns the moves since the last call.
  std::vector<ListMove> save();
  /// Forgets the decoded nodes. If the applier `is_behind`, it keeps some that are not applied yet.
  void end_turn(bool is_behind);
  /// The newest root of a list that is in Kubo.
  void set_root(const list::ListId& id, uint64_t number, const ipld::Cid& root);
  std::vector<ipld::Cid> roots() const;
  /// Lists that grew or were cut, and up to where they may be packed: nodes that may count. Those
  /// that are to be packed `later` stay. A list that was cut and has grown again comes twice, the
  /// lower number first, since its root covers nodes that do not count.
  std::vector<std::pair<list::ListId, uint64_t>> take_packable(
      const std::function<bool(const list::ListId&)>& later);
  /// Nodes that wait, and of how many lists.
  uint64_t waiting() const { return waiting_.nodes(); }
  size_t waiting_lists() const { return waiting_.lists(); }
  bool waits(const list::ListId& list) const { return waiting_.contains(list); }

 private:
  void drain(const list::ListId& id, const access::Membership& membership);
  bool drain_run(const list::ListId& id, const access::Membership& membership);
  /// May this first node open its list, as far as it is known here? See Membership::admits.
  Result<void> admits(const list::Node& first, const access::Membership& membership) const;
  bool open_list(const list::ListId& id, const access::Membership& membership);
  ListState& begin(const list::ListId& id, const list::ListName& name,
                   const std::optional<list::At>& grant, const access::Membership& membership);
  void hold(ListState& state, Arrived arrived);
  void note_changed(const list::ListId& id);
  Result<void> tell(const list::ListId& id, const ListState& state);
  void take_stray(Arrived arrived);
  void compare_with_held(ListState& state, Arrived arrived);
  Result<ipld::Cid> name_of(const ListState& state, const list::ListId& id, uint64_t number) const;
  bool intact(const ListState& state, const list::Node& other, BytesView held) const;
  void fork(ListState& state, const Arrived& other);
  static bool verify(Arrived& arrived);

  World& world_;
  uint32_t channel_;
  ipld::Cid cid_;
  std::map<list::ListId, ListState> lists_;
  ListIndex index_;
  sync::Holdings holdings_;
  sync::HoldingsSummary summary_{holdings_};
  PendingNodes waiting_;
  std::map<list::ListId, uint64_t> begun_anew_;  ///< And up to where they had been compacted.
  std::set<list::ListId> revoked_;  ///< Since retry(): lists of which a revocation leaves nothing.
  std::set<list::ListId> unapplied_;
  std::map<std::pair<list::ListId, uint64_t>, list::Node>
      fresh_;                                 ///< Stored lately, and still decoded.
  std::map<list::ListId, uint64_t> to_pack_;  ///< Since take_packable; the lowest limit since.
  std::set<list::ListId> dirty_;              ///< Records that changed in this turn.
  std::vector<ListMove> moves_;
  Events events_;
};

bool signature_ok(const list::Node& node);

}  // namespace ptwop::engine
