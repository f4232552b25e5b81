// The PRAGMAs that tune SQLite's storage. The daemon manages that itself and refuses them, so that
// clients answer them. `live dbapi` checks that the Python client's copy gives the same rows.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace ptwop::sql {

/// Returns a SELECT of the PRAGMA's fixed row, "" if it has no row, or nullopt for any other
/// statement.
std::optional<std::string> storage_pragma(std::string_view statement);

}  // namespace ptwop::sql
