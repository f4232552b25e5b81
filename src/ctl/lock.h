// `ptwopctl lock`: runs a command while holding a distributed lock.
#pragma once
#include "ctl/options.h"

namespace ptwop::ctl {

/// Returns the command's exit code, or ptwopctl's own if the command could not be started or the
/// lock was not acquired or was lost.
int run_lock(const Options& options);

}  // namespace ptwop::ctl
