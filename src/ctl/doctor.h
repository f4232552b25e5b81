// `ptwopctl doctor`: checks the socket and the daemon's version (checks.h), and shows the
// daemon's own findings. A new check usually belongs in rpc/health/.
#pragma once
#include "ctl/options.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// Returns the exit code: 0 where all is well, 1 where something was found.
int run_doctor(const Options& options, Output& out);

}  // namespace ptwop::ctl
