// A local write, as passed to Channel::submit.
#pragma once
#include "engine/common/channel_results.h"
#include "engine/common/done.h"

namespace ptwop::engine {

struct Write {
  const types::CrdtType& type;
  std::vector<Bytes> ops;  ///< Written atomically, in one node.
  std::string request;     ///< Idempotency key, or empty.
  Done<Written> done;
  Admit admit;
  ClosedFlag owner;              ///< The connection that owns the ephemeral document, or null.
  std::optional<int64_t> value;  ///< See Engine::write.
  uint64_t fingerprint = 0;      ///< See RequestRecord.
};

}  // namespace ptwop::engine
