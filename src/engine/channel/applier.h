// Applies stored nodes to a channel's state in causal order, and undoes nodes that have become
// invalid. Engine thread only.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>

#include "engine/channel/roles.h"
#include "engine/channel/stamps.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

/// True if, judging by its number and timestamp, `node` lies in the range that `op` compacted.
inline bool is_covered(const list::Node& node, const access::CompactOp& op) {
  return node.number <= op.number && node.time <= op.time;
}

class Applier : ChannelPart {
 public:
  Applier(ChannelCore& core, Roles& roles, Stamps& stamps)
      : ChannelPart(core), roles_(roles), stamps_(stamps) {}

  /// Fixed cost per node, added to its body size in per-turn byte budgets.
  static constexpr size_t kNodeBytes = 1 << 10;
  /// Applies all nodes that are ready, from the control lists if `control` is set and otherwise
  /// from the data lists. Returns true if any node was applied.
  bool apply(bool control);
  /// True if the turn's budget ran out, so that the next turn must continue applying.
  bool behind() const { return behind_; }
  void set_behind(bool behind) { behind_ = behind; }
  void end_turn() { applied_bytes_ = applied_ops_ = core_.added_ops = core_.added_bytes = 0; }
  /// Call after a run of applies and undos. See CrdtType::finish.
  void finish();
  /// Maintains a Bloom filter of keys while a bulk fetch fills an initially empty state. The filter
  /// avoids store lookups for new keys.
  void watch_keys();

  void apply_ops(const list::Node& node, const std::vector<Bytes>& ops);
  /// Returns the node's operations, or an empty vector if the node is void (invalid, so without
  /// effect). Returns nullopt if its key is missing or this version cannot interpret it.
  std::optional<std::vector<Bytes>> open_ops(const list::Node& node) const;
  /// Progress of `open`, the incremental form of `open_ops`.
  struct Opened {
    ipld::Cid node{};
    std::optional<std::vector<Bytes>> ops{};
    size_t checked = 0;
  };
  /// Decrypts `node` into `opened` and validates up to `most` operations. Returns false if more
  /// remain; call it again to continue.
  bool open(const list::Node& node, Opened& opened, size_t most = kOpenedOps) const;
  /// Adds the node's increments to `sums`, for a type whose rows are sums. Returns false if the
  /// node contains anything other than increments, or if its key is missing.
  Result<bool> add_up(const list::Node& node, Opened& opened, types::State& sums) const;
  /// The channel's state, including this turn's uncommitted changes.
  ChannelState state() const { return {turn_.txn, core_.number, keys_.get()}; }
  /// Returns a reader of accepted nodes, decrypted. It reads from `store`, or from the current turn
  /// if `store` is null.
  std::unique_ptr<types::NodeSource> make_source(std::shared_ptr<const StoreReader> store) const;
  /// One-time migration. Applies operations with explicit timestamps (stamps.h), which an older
  /// version treated as invalid and skipped.
  Result<void> apply_unread();
  /// One-time migration. Builds the state that older versions did not store, and applies the
  /// excerpts that they skipped.
  Result<void> upgrade();

  // Fork handling, defined in applier_forks.cpp.
  /// Undoes the list's applied nodes with numbers above `last`, newest first.
  void undo_beyond(const list::ListId& id, ListState& state, uint64_t last);
  /// Returns the nodes that `node` re-appends, except those already included in a compacted sum.
  Result<std::vector<access::Repeated>> repeated(const list::Node& node,
                                                 const std::vector<Bytes>& ops) const;
  bool apply_again(const list::Node& node, const std::vector<Bytes>& ops);
  /// Undoes an applied node, unless an identical copy was re-appended, then calls `drop` to delete
  /// it from its list. Spends at most `left` operations. Returns false if it must be called again
  /// in the next turn.
  bool forget(const list::Node& node, Opened& opened, size_t& left,
              const std::function<void()>& drop);
  /// Like `forget`, for the orphans of a dropped list: nodes that are still in effect although no
  /// valid node re-appends them.
  bool forget_orphans(const list::ListId& list, size_t& left);
  /// Keeps the effect of `node` after its list is dropped, by storing it as an orphan.
  Result<void> keep(const list::Node& node);
  /// True while a node is partly undone.
  bool is_going() const { return partial_undo_.has_value(); }
  /// Cancels a partial undo by reapplying the operations that were undone.
  void stay();
  Result<void> load();

  // Changes that the change feed cannot read from the lists, defined in applier_feed.cpp.
  /// Wall-clock time up to which changes may have been dropped with their list, leaving no record
  /// for the change feed. Followers that last read before this time are reset when it changes.
  uint64_t traceless_ms() const { return traceless_ms_; }
  void note_traceless(uint64_t until_ms);
  /// Resets every follower.
  void reset_followers() { note_traceless(world_.wall_ms() + 1); }
  /// Call after a run of `forget` and `forget_orphans`, in place of `finish`.
  void finish_drops();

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
  /// Operations that `open` validates per turn.
  static constexpr size_t kOpenedOps = 4'096;
  std::optional<std::vector<Bytes>> decrypt(const list::Node& node) const;
  bool apply_next(const list::ListId& id, ListState& state);
  bool apply_node(const list::Node& node, ListState& state);
  bool dependencies_met(const list::Node& node);
  /// A bitmap over the operations of one node.
  using Indices = Bytes;
  /// Progress of undoing a node over several turns. `next` is the first operation not yet undone,
  /// and `stay` marks the operations to keep.
  struct PartialUndo {
    types::OpId next;
    Indices stay;
  };
  /// Undoes the node's operations in order, except those in `stay`. Spends at most `left`
  /// operations, and returns false if more remain.
  bool undo_ops(const list::Node& node, const std::vector<Bytes>& ops, size_t& left,
                const Indices& stay = {});
  /// Replaces the effect of `node` with that of `other`, if given. Operations common to both are
  /// left untouched. Returns false if `left` ran out, in which case `other` is not applied yet.
  bool replace(const list::Node& node, const std::vector<Bytes>& ops,
               const std::optional<list::Node>& other, size_t& left);
  void set_partial_undo(std::optional<PartialUndo> going);
  /// Reapplies the undone operations of the partly undone node.
  void reapply_undone(const list::Node& node, std::vector<Bytes> ops);
  static bool has(const Indices& indices, size_t index);
  Result<void> apply_unread_excerpts();
  template <class Change>
  bool recount(const list::Node& node, size_t& left, Change change);
  template <class Change>
  void recount(const list::Node& node, Change change) {
    size_t all = SIZE_MAX;
    recount(node, all, change);
  }
  /// True if the node's effect is already included in the sum of its compacted list.
  bool is_summed(const list::Node& node) const;
  bool apply_contested(const list::Node& node, ListState& state, const std::vector<Bytes>& ops);
  bool undo_again(const list::Node& node, const std::vector<Bytes>& ops, size_t& left,
                  bool for_good);
  /// Undoes an operation of a node that is being dropped. Notes any change that clients can see.
  Result<void> undo_dropped(const types::OpContext& at, BytesView op,
                            const types::NodeSource& source);
  /// Resets the followers if another branch was re-appended at the position of `node`, which is
  /// about to be dropped. The feed would then mistake that copy for a repetition.
  void note_other_branch(const list::Node& node);

  Roles& roles_;
  Stamps& stamps_;
  /// Keys in the state. Set only if the state was empty when the bulk fetch began.
  std::unique_ptr<KeyFilter> keys_;
  bool fetches_ = false;  ///< Whether a bulk fetch was running in the last turn.
  /// Lists that other nodes depend on, up to positions that are not applied here yet.
  std::map<list::ListId, Awaited> awaited_;
  uint64_t traceless_ms_ = 0;
  size_t applied_bytes_ = 0, applied_ops_ = 0;  ///< Applied in the current turn.
  bool behind_ = false;
  bool dropping_ = false;  ///< Inside `forget` or `forget_orphans`.
  bool dropped_ = false;   ///< `finish_drops` may have work to do.
  const list::Node* undoing_ = nullptr;
  std::optional<PartialUndo> partial_undo_;
};

}  // namespace ptwop::engine
