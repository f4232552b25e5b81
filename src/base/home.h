#pragma once
#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

namespace ptwop {

/// Expands a leading `~` or `~/` to the user's home directory, as a shell would. Returns other
/// paths unchanged, and all paths if the home directory is unknown.
inline std::string with_home(const std::string& path) {
  if (path != "~" && !path.starts_with("~/")) return path;
  const char* home = std::getenv("HOME");
  if (!home || !*home) {
    const passwd* user = ::getpwuid(::geteuid());
    home = user ? user->pw_dir : nullptr;
  }
  return home && *home ? home + path.substr(1) : path;
}

}  // namespace ptwop
