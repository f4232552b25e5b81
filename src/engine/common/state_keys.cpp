#include "engine/common/state_keys.h"

#include "engine/common/records.h"

namespace ptwop::engine {

Table table_of(types::Space space) {
  return space == types::Space::state ? Table::state : Table::index;
}

Bytes state_key(uint32_t channel, BytesView key) {
  Bytes out;
  out.reserve(sizeof channel + key.size());
  append_be32(out, channel);
  return out.append(key);
}

StateBounds::StateBounds(uint32_t channel, BytesView from_key, BytesView until_key)
    : from(state_key(channel, from_key)),
      until(until_key.empty() ? after_prefix(channel_prefix(channel))
                              : state_key(channel, until_key)) {}

}  // namespace ptwop::engine
