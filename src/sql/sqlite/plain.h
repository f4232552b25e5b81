// Converts an ordinary SQLite file into pages for import. The file is untrusted: its triggers never
// run, and all of it is checked before any of it is stored.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "sql/sqlite/pages.h"

namespace ptwop::sql {

/// Checks the database `from` and copies it to the new file `to`, with pages of kPageBytes, no WAL
/// and incremental vacuum. On failure, a temporary file may remain next to `to`.
/// `on_progress` is called regularly with the bytes copied so far; if it returns false, the copy
/// fails with shutting_down. Other errors are invalid_params (the file is in use or not supported),
/// corrupt, disk_full and too_large.
Result<void> copy_plain(const std::string& from, const std::string& to,
                        const std::function<bool(uint64_t)>& on_progress);

/// Opens the pages of a file that copy_plain() wrote.
Result<std::shared_ptr<const Pages>> plain_pages(const std::string& path);

}  // namespace ptwop::sql
