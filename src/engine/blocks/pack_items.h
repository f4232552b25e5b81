// Reads a list's nodes from the store in the form used in packs and roots (list/pack.h). There a
// large node is replaced by a short link, so a root's tail can represent hundreds of MiB, and each
// new root iterates over that tail again. Links are cached so that a large node is read and hashed
// only once.
#pragma once
#include <functional>
#include <map>

#include "engine/common/ports.h"
#include "list/node.h"

namespace ptwop::engine {

class PackItems {
 public:
  struct Item {
    uint64_t number = 0;
    ipld::Cid cid;   ///< Set only if the item is a link to a large node.
    Bytes bytes;     ///< The item as encoded in a pack.
    BytesView node;  ///< The node's block. Empty if the link came from the cache.
    list::Position position() const { return {number, (cid ? cid : ipld::Cid::of(node)).tag()}; }
  };
  /// An inclusive range of nodes in one list.
  struct Span {
    uint32_t channel = 0;
    list::ListId list;
    uint64_t first = 0, last = 0;
    uint64_t unchanged = 0;  ///< Cached links up to this node number are still valid.
  };

  explicit PackItems(const StoreReader& store) : store_(store) {}
  /// Calls `use` for each item in order. Stops when `use` returns false or a node is missing.
  Result<void> each(const Span& span, const std::function<bool(Item)>& use);
  /// Returns all encoded items of `span`. Fails with `corrupt` if a node is missing.
  Result<std::vector<Bytes>> all(const Span& span);
  void clear() { links_.clear(); }

 private:
  const StoreReader& store_;
  std::map<Bytes, ipld::Cid> links_;  ///< Cached CIDs of large nodes, by store key.
};

}  // namespace ptwop::engine
