// Buffers nodes that cannot be stored yet because their predecessor or their writer's grant is
// missing. The buffer is bounded, because the senders are untrusted.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "list/node.h"

namespace ptwop::engine {

/// A received node and its encoded block.
struct Arrived {
  list::Node node;
  Bytes block;
  bool verified = false;  ///< True once the node's own signature has been verified.
};

class PendingNodes {
 public:
  using Nodes = std::map<uint64_t, Arrived>;  ///< Keyed by node number.
  /// `is_held` returns whether any node of a list is already stored.
  explicit PendingNodes(std::function<bool(const list::ListId&)> is_held)
      : is_held_(std::move(is_held)) {}

  bool contains(const list::ListId& list) const { return lists_.contains(list); }
  /// Returns the list's pending nodes, or null if it has none.
  Nodes* find(const list::ListId& list) {
    const auto it = lists_.find(list);
    return it == lists_.end() ? nullptr : &it->second.nodes;
  }
  Arrived* find(const list::ListId& list, uint64_t number);
  void add(Arrived arrived, uint64_t now_ms);
  /// Returns whether `arrived` fits in the buffer. To make room it evicts nodes of the same list
  /// with higher numbers, which are needed later.
  bool room_for(const Arrived& arrived);
  /// Removes and returns the pending node at this position, if there is one.
  std::optional<Arrived> drop(const list::ListId& list, uint64_t number);
  void drop_all(const list::ListId& list);
  void drop_beyond(const list::ListId& list, uint64_t number);
  /// Drops unknown lists that have been pending for over a minute. Returns the remaining lists.
  std::vector<list::ListId> refresh(uint64_t now_ms);

  size_t nodes() const { return count_; }
  size_t lists() const { return lists_.size(); }

 private:
  struct List {
    Nodes nodes;
    size_t bytes = 0;
    uint64_t since_ms = 0;  ///< Monotonic time.
  };
  void forget_oldest_unknown();

  std::function<bool(const list::ListId&)> is_held_;
  std::map<list::ListId, List> lists_;
  size_t bytes_ = 0, count_ = 0;
};

}  // namespace ptwop::engine
