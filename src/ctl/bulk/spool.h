// Makes standard input and pipes readable more than once.
#pragma once
#include "base/files.h"
#include "ctl/csv/file.h"

namespace ptwop::ctl {

/// Copies `source` to an unnamed temporary file, unless it is a regular file, and points it there.
/// With `standard_input`, copies that instead. The copy exists until the result is closed.
Result<files::Fd> spool_if_needed(CsvSource& source, bool standard_input);

}  // namespace ptwop::ctl
