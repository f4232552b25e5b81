// The entry point of the SQL shell, `ptwopctl sql CHANNEL`.
#pragma once
#include "ctl/options.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// Whether the command line starts the shell rather than a method such as `sql exec`. The methods
/// of 0.2.0 take precedence, so a channel named exec is written `sql channel=exec`. A newer method
/// needs two arguments, or `channel=NAME` as its only one.
bool is_sql_shell(const Options& options);
/// Runs the SQL argument, a script on standard input or an interactive session. Returns the exit
/// code.
int run_sql(const Options& options, Output& out);

}  // namespace ptwop::ctl
