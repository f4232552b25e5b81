// `ptwopctl load`: checks a CSV or JSON file, then writes its rows to a channel.
#pragma once
#include "ctl/options.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// Returns the exit code.
int run_load(const Options& options, Output& out);

}  // namespace ptwop::ctl
