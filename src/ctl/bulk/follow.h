// `ptwopctl load --follow`: stores the lines of standard input as they arrive.
#pragma once
#include <cstdint>
#include <string>

#include "ctl/bulk/channel_kind.h"
#include "ctl/bulk/load_options.h"

namespace ptwop::ctl {

struct FollowResult {
  int exit_code = kDone;  ///< Of the failure that ended it. A rejected line does not end it.
  uint64_t written = 0, rejected = 0, expired = 0;
  std::string position;  ///< The position token of the last batch; empty if there was none.
};

/// Runs until the input ends, a signal arrives, or a batch cannot be written. Reports bad lines and
/// failures on standard error.
FollowResult follow_input(BulkChannel& channel, const LoadOptions& options);

}  // namespace ptwop::ctl
