// `ptwopctl repair` on a running daemon.
#pragma once
#include "ctl/connection.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// Checks the data folder, and repairs it if it is damaged. Returns the exit code.
int run_repair(Connection& connection, const Options& options, Output& out);

/// Shows the progress of a repair that has started, then its report and the problems that remain,
/// all on standard error. The daemon closes its connections meanwhile, so `connection` is replaced.
/// Returns the exit code.
int follow_repair(Connection& connection, const Options& options);

}  // namespace ptwop::ctl
