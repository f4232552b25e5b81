// How held nodes become state, once what they had seen is here, and how they are taken back where
// they count no more.
#pragma once
#include <algorithm>
#include <functional>
#include <map>
#include <memory>

#include "engine/channel/roles.h"
#include "engine/channel/stamps.h"
#include "engine/turn/transaction.h"

namespace ptwop::engine {

/// As far as its number and time say, this node of a compacted list is among those that were.
inline bool is_covered(const list::Node& node, const access::CompactOp& op) {
  return node.number <= op.number && node.time <= op.time;
}

class Applier : ChannelPart {
 public:
  Applier(ChannelCore& core, Roles& roles, Stamps& stamps)
      : ChannelPart(core), roles_(roles), stamps_(stamps) {}

  /// That each node counts for beside its body, where a turn takes so many bytes.
  static constexpr size_t kNodeBytes = 1 << 10;
  /// Applies what may count by now of the data lists, or of the control lists. True: something was.
  bool apply(bool control);
  /// There is more than one turn takes: the next one goes on.
  bool behind() const { return behind_; }
  void set_behind(bool behind) { behind_ = behind; }
  void end_turn() { applied_bytes_ = applied_ops_ = core_.added_ops = core_.added_bytes = 0; }
  /// After what was applied and taken back: see CrdtType::finish.
  void finish();
  /// While a long history is fetched into an empty state.
  void watch_keys();

  void apply_ops(const list::Node& node, const std::vector<Bytes>& ops);
  /// The operations of a node; none of a void one. Nothing: its key is not here, or its type is
  /// none of ours.
  std::optional<std::vector<Bytes>> open_ops(const list::Node& node) const;
  /// The same in parts.
  struct Opened {
    ipld::Cid node{};
    std::optional<std::vector<Bytes>> ops{};
    size_t checked = 0;
  };
  /// False: it has more than `most` operations, and goes on when it is called again.
  bool open(const list::Node& node, Opened& opened, size_t most = kOpenedOps) const;
  /// Adds what a node comes to, of a type whose rows are sums. False: it is more than additions, or
  /// its key is not here.
  Result<bool> add_up(const list::Node& node, Opened& opened, types::State& sums) const;
  /// The state as this turn has it.
  ChannelState state() const { return {turn_.txn, core_.number, keys_.get()}; }
  /// The accepted nodes, decrypted, as that store has them, or (null) this turn.
  std::unique_ptr<types::NodeSource> make_source(std::shared_ptr<const StoreReader> store) const;
  /// What a store of a daemon that did not know stamps took for void, and passed over, is applied
  /// once.
  Result<void> apply_unread();
  /// What versions before did not keep of the state, or took for void, is made of what they did.
  Result<void> upgrade();

  // Forks: applier_forks.cpp.
  /// What counted of a list beyond that number counts no more, newest first.
  void undo_beyond(const list::ListId& id, ListState& state, uint64_t last);
  /// The nodes that this one writes again, but for those that are in a sum.
  Result<std::vector<access::Repeated>> repeated(const list::Node& node,
                                                 const std::vector<Bytes>& ops) const;
  bool apply_again(const list::Node& node, const std::vector<Bytes>& ops);
  /// `drop` takes an applied node out of its list for good: what of it was not written again counts
  /// no more. False: it has more than `left` operations, and goes on in the next turn.
  bool forget(const list::Node& node, Opened& opened, size_t& left,
              const std::function<void()>& drop);
  /// The same for what nobody wrote again of a list that is gone.
  bool forget_orphans(const list::ListId& list, size_t& left);
  /// What counts of this node goes on counting when its list is gone.
  Result<void> keep(const list::Node& node);
  /// A node is going, and a part of it went.
  bool is_going() const { return going_.has_value(); }
  /// It stays after all: that part counts again.
  void stay();
  Result<void> load();

  /// What others saw until then (wall) may have gone without a trace, with its list.
  uint64_t traceless_ms() const { return traceless_ms_; }
  void note_traceless(uint64_t until_ms);

  /// What was awaited of this list came, or never will.
  void forget_awaited(const list::ListId& id, const ListRecord& record);
  size_t awaited() const { return awaited_.size(); }
  /// Something is awaited that may still come in time.
  bool waits(uint64_t now) const;

 private:
  struct Awaited {
    uint64_t since_ms = 0;  ///< mono
    uint64_t number = 0;
  };
  static constexpr size_t kOpenedOps = 4'096;  ///< In one turn.
  std::optional<std::vector<Bytes>> decrypt(const list::Node& node) const;
  bool apply_next(const list::ListId& id, ListState& state);
  bool count_node(const list::Node& node, ListState& state);
  bool seen_met(const list::Node& node);
  /// Some operations of a node: a bit for each index.
  using Indices = Bytes;
  /// Of a node that goes in parts: the first operation that still counts, and those that stay.
  struct Going {
    types::OpId next;
    Indices stay;
  };
  /// All but `stay`, the oldest first. False: that were `left` of them, and there are more.
  bool undo_ops(const list::Node& node, const std::vector<Bytes>& ops, size_t& left,
                const Indices& stay = {});
  /// `other` counts at its place from now on, if any. What both have stays as it is. False: as
  /// above, and nothing of `other` counts yet.
  bool replace(const list::Node& node, const std::vector<Bytes>& ops,
               const std::optional<list::Node>& other, size_t& left);
  void set_going(std::optional<Going> going);
  /// What went of the node that is going counts again.
  void apply_gone(const list::Node& node, std::vector<Bytes> ops);
  static bool has(const Indices& indices, size_t index);
  Result<void> apply_unread_excerpts();
  template <class Change>
  bool recount(const list::Node& node, size_t& left, Change change);
  template <class Change>
  void recount(const list::Node& node, Change change) {
    size_t all = SIZE_MAX;
    recount(node, all, change);
  }
  /// It counts already, in the sum of its compacted list.
  bool is_summed(const list::Node& node) const;
  bool count_among_others(const list::Node& node, ListState& state, const std::vector<Bytes>& ops);
  bool undo_again(const list::Node& node, const std::vector<Bytes>& ops, size_t& left,
                  bool for_good);

  Roles& roles_;
  Stamps& stamps_;
  std::unique_ptr<KeyFilter> keys_;  ///< Of the state, if it was empty when that began.
  bool fetches_ = false;             ///< By Bulk, in the last turn.
  /// Lists of which applied nodes name later positions than are held here.
  std::map<list::ListId, Awaited> awaited_;
  uint64_t traceless_ms_ = 0;
  size_t applied_bytes_ = 0, applied_ops_ = 0;  ///< In this turn.
  bool behind_ = false;
  const list::Node* undoing_ = nullptr;
  std::optional<Going> going_;
};

}  // namespace ptwop::engine
