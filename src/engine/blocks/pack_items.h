// The nodes of lists in the store, as packs and roots have them (list/pack.h). A large node stands
// there as a link of a few bytes, so a tail may stand for hundreds of MiB, and each new root walks
// it again: the links are remembered, and these nodes are read and hashed once.
#pragma once
#include <functional>
#include <map>

#include "engine/ports.h"
#include "list/node.h"

namespace ptwop::engine {

class PackItems {
 public:
  struct Item {
    uint64_t number = 0;
    ipld::Cid cid;   ///< Of an item that is a link.
    Bytes bytes;     ///< As it stands in a pack.
    BytesView node;  ///< Empty if it was not read.
    list::Position position() const { return {number, (cid ? cid : ipld::Cid::of(node)).tag()}; }
  };
  /// Which nodes of which list.
  struct Span {
    uint32_t channel = 0;
    list::ListId list;
    uint64_t first = 0, last = 0;
    uint64_t unchanged = 0;  ///< Up to here they are what they were when they were last read.
  };

  explicit PackItems(const StoreReader& store) : store_(store) {}
  /// In order, until `use` says false or a node is missing.
  Result<void> each(const Span& span, const std::function<bool(Item)>& use);
  /// All of them. Error corrupt: one is missing.
  Result<std::vector<Bytes>> all(const Span& span);
  void clear() { links_.clear(); }

 private:
  const StoreReader& store_;
  std::map<Bytes, ipld::Cid> links_;  ///< By the node's key in the store.
};

}  // namespace ptwop::engine
