// Where the rows of a channel's state are in the store.
#pragma once
#include "engine/common/ports.h"
#include "types/type.h"

namespace ptwop::engine {

Table table_of(types::Space space);
Bytes state_key(uint32_t channel, BytesView key);
/// The bounds of a scan within one channel.
struct StateBounds {
  Bytes from, until;
  StateBounds(uint32_t channel, BytesView from_key, BytesView until_key);
};

}  // namespace ptwop::engine
