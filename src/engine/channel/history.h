// Reads a channel's writes node by node, for the change feed. The lists themselves serve as the
// change log; there is no separate one. Can be used on any thread.
#pragma once
#include <functional>

#include "engine/channel/source.h"
#include "engine/common/channel_results.h"

namespace ptwop::engine {

class History {
 public:
  virtual ~History() = default;
  History(const History&) = delete;
  History& operator=(const History&) = delete;
  /// `me` is this daemon's identity. `first` is the first visible row of Space::state.
  History(std::shared_ptr<const StoreReader> store, const ChannelView& channel, Epochs epochs,
          const list::PublicKey& me, Bytes first = {})
      : store_(std::move(store)),
        first_(std::move(first)),
        channel_(channel.number),
        type_(*channel.type.load()),
        epochs_(std::move(epochs)),
        traceless_ms_(channel.traceless_ms),
        replica_(read_be64(me.view())) {}

  /// A summary of the writes in one node.
  struct Written {
    list::PublicKey writer;
    uint64_t time_ms = 0;
    std::vector<types::Touched> touched;  ///< The rows that the node may have changed.
    size_t bytes = 0;                     ///< Encoded size of the node.
    /// Marks the rows of `touched` that only repeat an earlier node. May be shorter than `touched`.
    std::vector<bool> redundant;
  };
  /// Returns a reader of the channel's state in this snapshot. Its scans may omit the rows that are
  /// deleted or expired at `now_ms`.
  virtual std::unique_ptr<types::StateReader> state(uint64_t now_ms) const {
    auto view = std::make_unique<StateView>(*store_, channel_, ReadMode::any, first_);
    view->omit_gone(type_, now_ms);
    return view;
  }
  /// The store snapshot that this object reads.
  const std::shared_ptr<const StoreReader>& store() const { return store_; }
  /// Summarizes one node. Returns nullopt if the node is not available on this replica.
  virtual Result<std::optional<Written>> node(const list::ListId& list, uint64_t number) const;
  /// Returns the hash tag of a node, or nullopt if this replica does not know it.
  virtual Result<std::optional<uint64_t>> tag(const list::ListId& list, uint64_t number) const;
  /// True if a fork or a revocation ends the list before this node.
  Result<bool> is_cut_off(const list::ListId& list, uint64_t number) const;
  /// Returns the number up to which retention has removed the list's nodes. A client whose cursor
  /// is below it must reload everything.
  virtual Result<uint64_t> forgotten(const list::ListId& list) const;
  /// Returns the highest stored node number in `list` that is at most `number`, or 0 if there is
  /// none.
  Result<uint64_t> last(const list::ListId& list, uint64_t number) const;
  /// Returns the wall-clock time of this daemon's last restore from a backup, or 0.
  Result<uint64_t> restored_ms() const;
  /// Applier::traceless_ms in this snapshot.
  uint64_t traceless_ms() const { return traceless_ms_; }
  /// Returns the value that `traceless_ms` took when followers were last reset, or 0.
  Result<uint64_t> reset_ms() const;
  /// Identifies this daemon among the channel's replicas.
  uint64_t replica() const { return replica_; }

 protected:
  Result<void> add_touched(const list::Node& node, Written& out) const;

  const std::shared_ptr<const StoreReader> store_;
  const Bytes first_;
  const uint32_t channel_;
  const types::Type& type_;
  const Epochs epochs_;

 private:
  /// Adds the rows of a plain node with the operations `ops`.
  void add_rows(const list::Node& node, const std::vector<Bytes>& ops, Written& out) const;
  /// Adds the rows of a plain node, or of the nodes that a carrier re-appends.
  void add_parts(const list::Node& node, Written& out) const;
  /// Replaces each prefix in `out.touched` with the rows that begin with it.
  Result<void> expand_prefixes(Written& out) const;
  Result<bool> is_redundant(const list::Node& copy, const std::optional<list::Node>& held) const;

  const uint64_t traceless_ms_, replica_;
};

}  // namespace ptwop::engine
