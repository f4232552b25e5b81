// `ptwopctl watch`: prints a channel's changes, and resumes after ptwopctl or the daemon restarts.
#pragma once
#include <string>

#include "ctl/options.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// Runs until a permanent error occurs, and returns the exit code.
int run_watch(const Options& options, Output& out);

}  // namespace ptwop::ctl
