// Makes standard input and pipes readable more than once.
#pragma once
#include "ctl/csv/source.h"

namespace ptwop::ctl {

/// Copies `source` to an encrypted temporary file, unless it is a regular file, and points it
/// there. With `standard_input`, copies that instead.
Result<void> spool_if_needed(CsvSource& source, bool standard_input);

}  // namespace ptwop::ctl
