// Tells whether a data folder is as the last run left it, comes from a backup, or is a copy.
//
// The file STAMP holds its own inode number and birth time. A copy has the same content, but the
// file system gives it new values. Each start and each stop writes a new file, so it also shows if
// older files were copied over the folder. A snapshot of the whole disk cannot be noticed.
#pragma once
#include "engine/common/origin.h"
#include "store/data_folder.h"

namespace ptwop::store {

/// A folder without a readable stamp is no copy.
engine::Origin find_origin(const DataFolder& folder);
/// Makes the origin `unchanged`. Call once the engine has durably acted on the earlier one.
Result<void> settle_origin(const DataFolder& folder);
/// Call at a stop. Keeps the origin, and outdates the copies that were taken during this run.
Result<void> renew_stamp(const DataFolder& folder);

}  // namespace ptwop::store
