// JSON merge patch (RFC 7396) on text, with the same output as SQLite's json_patch(). SQLite
// compares every key of the patch with every key of the target; this looks keys up.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace ptwop::sql {

/// Both arguments must be results of SQLite's json(): valid, and without white space. Returns
/// nullopt if the calling thread's Watch is interrupted, or if an object to be merged repeats a
/// key, for which versions of SQLite give different results.
std::optional<std::string> patch_json(std::string_view target, std::string_view patch);

}  // namespace ptwop::sql
