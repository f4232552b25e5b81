// What one member's daemon asks of another that holds a partition (consensus/forwarder.h). To this
// room question and answer are bytes.
#pragma once
#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "engine/directory.h"
#include "list/position.h"

namespace ptwop::engine {

struct ForwardRequest {
  std::string partition;
  Bytes bytes;
  uint64_t timeout_ms = 0;
  bool writes = false;
  bool again = true;  ///< Another daemon may be asked, though one may have done it already.
  std::optional<list::PublicKey> only;  ///< Nobody else.
};

struct ForwardResponse {
  list::PublicKey from;
  Bytes bytes;
};

/// One that came from a member, who may read.
struct IncomingRequest {
  ChannelRef channel;
  list::PublicKey from;
  uint64_t number = 0;  ///< Of theirs.
  std::string partition;
  Bytes question;
  uint64_t timeout_ms = 0;
  bool may_write = false;
  std::shared_ptr<const std::atomic<bool>> left;  ///< True: nobody awaits the answer any more.
};

}  // namespace ptwop::engine
