#include "engine/lists/carrier_reader.h"

#include "access/again.h"

namespace ptwop::engine {

Result<std::vector<Bytes>> open_operations(const list::Node& node, const Epochs& epochs) {
  if (!node.epoch) return access::unframe_ops(node.body);
  const auto epoch = epochs.find(node.epoch);
  if (epoch == epochs.end() || epoch->second.secret.empty())
    return fail(Code::no_read_key, "this replica lacks the key of an older batch");
  PTWOP_TRY(const Bytes framed, access::open_body(node, epoch->second.key, epoch->second.secret));
  return access::unframe_ops(framed);
}

Result<list::Node> CarrierReader::read(Bytes carrier, uint32_t index, const Epochs& epochs) {
  if (carrier != carrier_) {
    PTWOP_TRY(const list::Node node, list::decode(carrier));
    PTWOP_TRY(ops_, open_operations(node, epochs));
    carrier_ = std::move(carrier);
  }
  if (index >= ops_.size())
    return fail(Code::corrupt, "a stored batch has fewer operations than expected");
  return list::decode_copy(access::block_of(ops_[index]));
}

}  // namespace ptwop::engine
