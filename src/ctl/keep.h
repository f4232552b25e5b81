// `ptwopctl keep`: maintains an ephemeral document while a service is healthy.
#pragma once
#include "ctl/options.h"

namespace ptwop::ctl {

/// Runs until a permanent error occurs, and returns the exit code.
int run_keep(const Options& options);

}  // namespace ptwop::ctl
