// Reads and decrypts a channel's accepted nodes. Not thread-safe, but usable on any thread on which
// its `load` callback may be called.
#pragma once
#include <functional>
#include <map>
#include <optional>

#include "access/membership.h"
#include "engine/lists/again.h"
#include "types/type.h"

namespace ptwop::engine {

/// True if `copy` is `node` itself, re-appended, or an excerpt of it.
inline bool is_copy_of(const list::Node& copy, const list::Node& node) {
  return copy.excerpt ? Place(copy) == Place(node) : copy.cid == node.cid;
}

class DecryptingSource : public types::NodeSource {
 public:
  using Load = std::function<Result<std::optional<list::Node>>(const Place&, const Epochs&)>;
  DecryptingSource(Load load, Epochs epochs) : load_(std::move(load)), epochs_(std::move(epochs)) {}

  Result<types::SourceNode> node(const types::OpId& id) const override;
  Result<Bytes> operation(const types::OpId& id) const override;
  void clear_cache() const override {
    opened_.clear();
    bytes_ = 0;
  }

 private:
  struct Opened {
    list::Node node;
    std::optional<std::vector<Bytes>> ops;  ///< Decrypted on first use.
    size_t bytes = 0;                       ///< About how much memory both take.
  };
  /// Loads the node that contains `id`. Nodes are cached, because the histories of many rows
  /// usually lie in the same few batches.
  Result<Opened*> open(const types::OpId& id) const;

  Load load_;
  Epochs epochs_;
  mutable std::map<types::OpId, Opened> opened_;  ///< By the ID of the first operation.
  mutable size_t bytes_ = 0;
};

/// Returns a loader that uses only `store`, so that it can run outside the engine thread.
DecryptingSource::Load load_from(std::shared_ptr<const StoreReader> store, uint32_t channel);

}  // namespace ptwop::engine
