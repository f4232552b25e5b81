// Applies stored nodes to a channel's state in causal order, and undoes nodes that have become
// invalid. Engine thread only.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>

#include "engine/channel/authorship.h"
#include "engine/channel/conflicts.h"
#include "engine/channel/rescue_guard.h"
#include "engine/channel/roles.h"
#include "engine/channel/stamps.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

class Applier : ChannelPart {
 public:
  Applier(ChannelCore& core, Roles& roles, Stamps& stamps)
      : ChannelPart(core), roles_(roles), stamps_(stamps) {}

  /// Applies all nodes that are ready, from the control lists if `control` is set and otherwise
  /// from the data lists. Returns true if any node was applied.
  bool apply(bool control);
  /// True if the job's share for data nodes is spent, so that the next job must continue applying.
  bool behind() const { return behind_; }
  void set_behind(bool behind) { behind_ = behind; }
  void end_job();
  Result<void> load();
  /// Call after a run of applies and undos. See CrdtType::finish.
  void finish();
  /// True if no row awaits its rebuild, and no document its search for conflicts.
  bool is_settled() const { return !unfinished_ && !conflicts_.is_due(); }
  /// Maintains a Bloom filter of keys while a bulk fetch fills an initially empty state. The filter
  /// avoids store lookups for new keys.
  void watch_keys();

  void apply_ops(const list::Node& node, const std::vector<Bytes>& ops);
  /// Returns the node's operations, or an empty vector if the node is void (invalid, so without
  /// effect). Returns nullopt if its key is missing or this version cannot interpret it.
  std::optional<std::vector<Bytes>> open_ops(const list::Node& node) const;
  /// The channel's state, including this turn's uncommitted changes.
  ChannelState state() const {
    return {turn_.txn, core_.number, keys_.get(), core_.is_derived() ? &journal_ : nullptr};
  }
  /// The documents that have changed since the database of a `tables` channel was derived.
  Journal& journal() { return journal_; }
  Conflicts& conflicts() { return conflicts_; }
  const Conflicts& conflicts() const { return conflicts_; }
  RescueGuard& rescue_guard() { return rescue_guard_; }
  const RescueGuard& rescue_guard() const { return rescue_guard_; }

  /// The data operations that took effect in this turn, local ones included.
  struct Added {
    size_t ops = 0, bytes = 0;
  };
  const Added& added() const { return added_; }
  void note_added(const std::vector<Bytes>& ops);
  /// Tells the change feed of an operation that took effect.
  void note_change(const types::CrdtType& type, const types::OpId& id, BytesView op) const;
  /// Returns the time of the oldest write that has taken effect since the last call.
  uint64_t take_oldest_arrival_ms() { return std::exchange(oldest_arrival_ms_, UINT64_MAX); }
  /// False if nothing in the channel is overwritten, deleted or due to expire.
  bool may_have_dead_data() const;
  /// Returns a reader of accepted nodes, decrypted. It reads from `store`, or from the current turn
  /// if `store` is null.
  std::unique_ptr<types::NodeSource> make_source(std::shared_ptr<const StoreReader> store) const;

  // Fork handling, defined in applier_forks.cpp.
  /// Undoes the list's applied nodes with numbers above `last`, newest first.
  void undo_beyond(const list::ListId& id, ListState& state, uint64_t last);
  /// Returns the nodes that `node` re-appends, except those already included in a compacted sum.
  /// Those in the range of a list's totals are left out, and added to `summed`.
  Result<std::vector<access::Repeated>> repeated(const list::Node& node,
                                                 const std::vector<Bytes>& ops,
                                                 std::vector<list::Node>* summed = nullptr) const;
  /// Like `repeated`, and keeps the copies that it leaves out for `take_summed_copies`.
  Result<std::vector<access::Repeated>> open_carrier(const list::Node& node,
                                                     const std::vector<Bytes>& ops) {
    return repeated(node, ops, &summed_copies_);
  }
  /// Returns the copies that were not applied because totals may include them.
  std::vector<list::Node> take_summed_copies() { return std::exchange(summed_copies_, {}); }
  bool apply_again(const list::Node& node, const std::vector<Bytes>& ops);
  /// Applies the list's applied carriers once more, for the copies that were left out.
  Result<void> apply_carriers_of(const list::ListId& id, const ListRecord& list);
  /// A plain node, or one node in a carrier.
  using Part = OpenedNode;
  /// Returns the parts of a node whose operations are `ops`. Fails with `no_read_key` if one of
  /// them cannot be read.
  Result<std::vector<Part>> parts_of(const list::Node& node, const std::vector<Bytes>& ops) const;

  // Steps for compaction/node_check.h. They tell followers nothing, and the caller must finish the
  // affected rows (CrdtType::finish_row).
  /// Runs `change`, which may alter which node applies at the position of `node`, and updates the
  /// state to match.
  void recount_quietly(const list::Node& node, const std::function<void()>& change);
  /// Replaces an applied plain node with its copy, if any, and calls `erase` to delete it.
  void undo_quietly(const list::Node& node, const std::vector<Bytes>& ops,
                    const std::function<void()>& erase);

  // Changes that the change feed cannot read from the lists, defined in applier_feed.cpp.
  /// Wall-clock time up to which changes may have been dropped with their list, leaving no record
  /// for the change feed. Followers that last read before this time are reset when it changes.
  uint64_t traceless_ms() const { return traceless_ms_; }
  void note_traceless(uint64_t until_ms);
  /// Resets every follower.
  void reset_followers();
  /// Reports a write that is older than a deletion which was dropped without a tombstone.
  void note_late(const list::Node& node);

  /// Stops waiting for a list if the awaited node has been applied or was cut off by a fork.
  void forget_awaited(const list::ListId& id, const ListRecord& record);
  size_t awaited() const { return awaited_.size(); }
  /// True if some node is waiting for a dependency that has not timed out yet.
  bool waits(uint64_t now) const;

 private:
  struct Awaited {
    uint64_t since_ms = 0;  ///< Monotonic time.
    uint64_t number = 0;
  };
  struct Carrier {
    ipld::Cid cid;
    bool by_admin = false;
    Result<std::vector<access::Repeated>> copies;
  };
  /// Like access::read_again, but verifies the same carrier only once in a row.
  Result<std::vector<access::Repeated>> read_carrier(const list::Node& node,
                                                     const std::vector<Bytes>& ops,
                                                     bool by_admin) const;
  void note_arrival(const list::Node& node) {
    oldest_arrival_ms_ = std::min(oldest_arrival_ms_, node.time_ms());
  }
  void save_traceless();
  std::optional<std::vector<Bytes>> decrypt(const list::Node& node) const;
  bool apply_next(const list::ListId& id, ListState& state);
  bool apply_node(const list::Node& node, ListState& state);
  bool dependencies_met(const list::Node& node);
  /// Undoes the node's operations in order.
  void undo_ops(const list::Node& node, const std::vector<Bytes>& ops);
  /// Replaces the effect of `node` with that of `other`, if given. Operations common to both are
  /// left untouched.
  void replace(const list::Node& node, std::vector<Bytes> ops,
               const std::optional<list::Node>& other);
  /// Runs `change`, which may alter which node applies at the position of `node`, and updates the
  /// state to match. Returns true if a different data node applies afterwards.
  bool recount(const list::Node& node, const std::function<void()>& change);
  bool apply_contested(const list::Node& node, ListState& state, const std::vector<Bytes>& ops);
  void undo_again(const list::Node& node, const std::vector<Bytes>& ops);
  /// Runs `apply`, and resets the followers if it changes a value that `ops` touch.
  Result<void> apply_observed(const list::Node& node, const std::vector<Bytes>& ops,
                              const std::function<void()>& apply);
  /// Resets the followers if another branch was re-appended at the position of `node`, which is
  /// about to be dropped. The feed would then mistake that copy for a repetition.
  void note_other_branch(const list::Node& node);

  Roles& roles_;
  Stamps& stamps_;
  RecordChecker records_{core_};
  mutable Journal journal_{turn_.txn, core_.number};
  Conflicts conflicts_{core_, *this};
  RescueGuard rescue_guard_;
  std::vector<list::Node> summed_copies_;
  Added added_;
  uint64_t oldest_arrival_ms_ = UINT64_MAX;
  mutable std::optional<Carrier> last_carrier_;  ///< Of the current turn.
  /// Keys in the state. Set only if the state was empty when the bulk fetch began.
  std::unique_ptr<KeyFilter> keys_;
  bool fetches_ = false;  ///< Whether a bulk fetch was running or being applied in the last turn.
  /// Lists that other nodes depend on, up to positions that are not applied here yet.
  std::map<list::ListId, Awaited> awaited_;
  uint64_t traceless_ms_ = 0;
  uint64_t reset_ms_ = 0;       ///< `traceless_ms_` after the last `reset_followers`.
  std::optional<Share> share_;  ///< For the data nodes of the current job.
  bool behind_ = false;
  bool quiet_ = false;       ///< Followers are not told of the current change.
  bool unfinished_ = false;  ///< `finish` may have work to do.
  const list::Node* undoing_ = nullptr;
};

}  // namespace ptwop::engine
