// Nodes that came before they can be held: one that goes before them is missing, or a grant. What
// waits is bounded, since anybody may have sent it.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "list/node.h"

namespace ptwop::engine {

/// A node as it came in, with its block.
struct Arrived {
  list::Node node;
  Bytes block;
  bool verified = false;  ///< Its own signature was checked.
};

class PendingNodes {
 public:
  using Nodes = std::map<uint64_t, Arrived>;  ///< By number.
  /// `is_held`: whether anything is held of a list.
  explicit PendingNodes(std::function<bool(const list::ListId&)> is_held)
      : is_held_(std::move(is_held)) {}

  bool contains(const list::ListId& list) const { return lists_.contains(list); }
  /// What waits of a list; null: nothing.
  Nodes* find(const list::ListId& list);
  Arrived* find(const list::ListId& list, uint64_t number);
  void add(Arrived arrived, uint64_t now_ms);
  /// Whether this one may wait. The lower a number, the sooner it is needed: what waits with higher
  /// ones makes room.
  bool room_for(const Arrived& arrived);
  /// What waited there, if anything did.
  std::optional<Arrived> drop(const list::ListId& list, uint64_t number);
  void drop_all(const list::ListId& list);
  void drop_beyond(const list::ListId& list, uint64_t number);
  /// Forgets lists of which nothing was held for a minute; gives the others.
  std::vector<list::ListId> refresh(uint64_t now_ms);

  size_t nodes() const { return count_; }
  size_t lists() const { return lists_.size(); }

 private:
  struct List {
    Nodes nodes;
    size_t bytes = 0;
    uint64_t since_ms = 0;  ///< mono
  };
  void forget_oldest_unknown();

  std::function<bool(const list::ListId&)> is_held_;
  std::map<list::ListId, List> lists_;
  size_t bytes_ = 0, count_ = 0;
};

}  // namespace ptwop::engine
