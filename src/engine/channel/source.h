// A channel's accepted nodes, opened. For one thread at a time: any, where `load` may be called
// there.
#pragma once
#include <functional>
#include <map>
#include <optional>

#include "access/membership.h"
#include "engine/lists/again.h"
#include "types/type.h"

namespace ptwop::engine {

using Epochs = std::map<ipld::Cid, access::Epoch>;

class DecryptingSource : public types::NodeSource {
 public:
  using Load = std::function<Result<std::optional<list::Node>>(const Place&)>;
  DecryptingSource(Load load, Epochs epochs) : load_(std::move(load)), epochs_(std::move(epochs)) {}

  Result<types::SourceNode> node(const types::OpId& id) const override;
  Result<Bytes> operation(const types::OpId& id) const override;

 private:
  struct Opened {
    list::Node node;
    std::optional<std::vector<Bytes>> ops;  ///< Once they were asked for.
  };
  /// Many operations of one node are asked for in a row: it stays.
  Result<Opened*> open(const types::OpId& id) const;

  Load load_;
  Epochs epochs_;
  mutable std::optional<Opened> last_;
  mutable std::map<types::OpId, types::SourceNode> nodes_;  ///< Those that were asked for; bounded.
  mutable size_t seen_ = 0;                                 ///< Positions in them.
};

/// For readers, which have the store alone, and may be on another thread.
DecryptingSource::Load load_from(std::shared_ptr<const StoreReader> store, uint32_t channel);

/// Those of a node that was accepted. Error: its key is not here.
Result<std::vector<Bytes>> open_operations(const list::Node& node, const Epochs& epochs);

}  // namespace ptwop::engine
