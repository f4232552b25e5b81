// `ptwopctl dump CHANNEL --sqlite FILE [--follow]`.
#pragma once
#include "ctl/options.h"

namespace ptwop::ctl {

/// Returns the exit code. With --follow, it returns only after an error that cannot pass.
int copy_to_sqlite(const Options& options);

}  // namespace ptwop::ctl
