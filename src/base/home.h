#pragma once
#include <string>

namespace ptwop {

/// Expands a leading `~` or `~/` to the user's home directory, as a shell would. Returns other
/// paths unchanged, and all paths if the home directory is unknown.
std::string with_home(const std::string& path);

}  // namespace ptwop
