// Loads a file into a table of a `sql` or `tables` channel, for `load` and the shell's `.import`.
#pragma once
#include "ctl/bulk/load_options.h"
#include "ctl/sql/session.h"

namespace ptwop::ctl {

struct TableLoadResult {
  uint64_t written = 0;   ///< Committed rows.
  uint64_t replaced = 0;  ///< Those of them that a later row of the file replaced.
  int exit_code = kDone;
  std::string failure;  ///< What failed, what was written, and how to continue.
};

/// Checks the whole input, creates the table if it is missing, and writes the rows in several
/// transactions. Prints warnings, and leaves the report of a failure to the caller.
TableLoadResult load_table(SqlSession& session, const LoadOptions& options);

}  // namespace ptwop::ctl
