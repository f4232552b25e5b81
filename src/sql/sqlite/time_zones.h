// Finds time zones by untrusted names in the system's time zone database.
#pragma once
#include <cctz/time_zone.h>

#include <string_view>

#include "base/result.h"

namespace ptwop::sql {

/// Returns the zone with an IANA name such as "Europe/Paris", or fails with invalid_params. No name
/// leads to a file outside the database. A zone is read once per process. Thread-safe.
Result<cctz::time_zone> find_time_zone(std::string_view name);

}  // namespace ptwop::sql
