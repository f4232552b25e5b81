// `ptwopctl sql CHANNEL`: a shell for the databases of a channel.
#pragma once
#include "ctl/options.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// `sql VERB …` is a method's command, whatever channels there are: `sql channel=exec` means one of
/// that name.
bool is_sql_shell(const Options& options);
/// Returns the exit code.
int run_sql(const Options& options, Output& out);

}  // namespace ptwop::ctl
