// Formats quantities and arguments for messages to users.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace ptwop {

/// "1 node", "2 nodes"
std::string counted(uint64_t count, std::string_view noun);
/// "a, b, c and 2 more"
std::string first_names(const std::vector<std::string>& names, size_t most = 3);
/// "40 s", "3 min", "2 h", "5 days"
std::string rough_duration(uint64_t ms);
/// "0 KiB", "900 KiB", "12 MiB"
std::string size_text(uint64_t bytes);
/// "2026-01-31 12:00:00 UTC"
std::string utc_time(uint64_t ms);
/// Quotes `text` for a POSIX shell, if that is needed.
std::string shell_quoted(std::string_view text);

}  // namespace ptwop
