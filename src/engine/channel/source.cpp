#include "engine/channel/source.h"

#include "base/mutant.h"

namespace ptwop::engine {

DecryptingSource::Load load_from(std::shared_ptr<const StoreReader> store, uint32_t channel) {
  return
      [channel, store = std::move(store), carriers = CarrierReader()](
          const Place& place, const Epochs& epochs) mutable -> Result<std::optional<list::Node>> {
        PTWOP_TRY(const auto block,
                  store->get(Table::nodes, node_key(channel, place.list, place.number)));
        if (block) {
          PTWOP_TRY(const auto list, read_list_record(*store, channel, place.list));
          PTWOP_TRY(list::Node node, list::decode(*block));
          if (list && list->applied.number >= place.number && node.time == place.time)
            return std::optional(std::move(node));
        }
        if (PTWOP_MUTANT(readers_miss_again)) return std::optional<list::Node>();
        return Again::at(*store, channel, place, epochs, carriers);
      };
}

Result<DecryptingSource::Opened*> DecryptingSource::open(const types::OpId& id) const {
  constexpr size_t kOpenedBytesMax = 32 << 20;
  const types::OpId first{id.time, id.list, id.number, 0};
  if (const auto known = opened_.find(first); known != opened_.end()) return &known->second;
  PTWOP_TRY(auto found, load_(Place(id), epochs_));
  if (!found) return fail(Code::corrupt, "an expected batch is missing from the store");
  // Callers read in cycles. Dropping the oldest nodes keeps the rest of a long cycle cached.
  while (bytes_ > kOpenedBytesMax) bytes_ -= opened_.extract(opened_.begin()).mapped().bytes;
  const size_t bytes = sizeof(Opened) + list::approximate_size(*found);
  bytes_ += bytes;
  return &opened_.emplace(first, Opened{std::move(*found), {}, bytes}).first->second;
}

Result<types::SourceNode> DecryptingSource::node(const types::OpId& id) const {
  PTWOP_TRY(const Opened* opened, open(id));
  types::SourceNode out{opened->node.list.writer, {}};
  for (const list::At& at : opened->node.seen) out.seen[at.list] = at.position;
  return out;
}

Result<Bytes> DecryptingSource::operation(const types::OpId& id) const {
  PTWOP_TRY(Opened* const opened, open(id));
  if (!opened->ops) {
    PTWOP_TRY(opened->ops, open_operations(opened->node, epochs_));
    bytes_ -= opened->bytes;
    for (const Bytes& op : *opened->ops) opened->bytes += sizeof(Bytes) + op.size();
    bytes_ += opened->bytes;
  }
  if (id.index >= opened->ops->size())
    return fail(Code::corrupt, "a stored batch has fewer operations than expected");
  return (*opened->ops)[id.index];
}

}  // namespace ptwop::engine
