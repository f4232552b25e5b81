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

 private:
  struct Opened {
    list::Node node;
    std::optional<std::vector<Bytes>> ops;  ///< Decrypted on first use.
  };
  /// Loads the node that contains `id`. The last node is cached, because callers usually read many
  /// of its operations in a row.
  Result<Opened*> open(const types::OpId& id) const;

  Load load_;
  Epochs epochs_;
  mutable std::optional<Opened> last_;
  /// Bounded cache of the results of `node`.
  mutable std::map<types::OpId, types::SourceNode> nodes_;
  mutable size_t seen_ = 0;  ///< Size of that cache, in positions.
};

/// Returns a loader that uses only `store`, so that it can run outside the engine thread.
DecryptingSource::Load load_from(std::shared_ptr<const StoreReader> store, uint32_t channel);

}  // namespace ptwop::engine
