// The PRAGMAs that tune SQLite's storage. The daemon manages that itself and refuses them, so
// clients answer them. The suite `live dbapi` compares them with those of the Python client.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace ptwop::sql {

/// Returns a SELECT of the PRAGMA's fixed row, "" if it has no row, or nullopt for any other
/// statement.
std::optional<std::string> storage_pragma(std::string_view statement);

}  // namespace ptwop::sql
