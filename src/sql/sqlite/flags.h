// The PRAGMAs that set a flag of a client's connection. Each is a member of its `session`.
#pragma once
#include <algorithm>
#include <array>
#include <string_view>

namespace ptwop::sql {

struct ConnectionFlag {
  std::string_view name;
  bool initially = false;
};

inline constexpr std::array<ConnectionFlag, 4> kConnectionFlags = {{
    {.name = "foreign_keys", .initially = true},
    {.name = "legacy_alter_table"},
    {.name = "recursive_triggers"},
    {.name = "case_sensitive_like"},
}};

/// Returns null unless `name`, in lower case, is a flag.
inline const ConnectionFlag* find_connection_flag(std::string_view name) {
  const auto found = std::ranges::find(kConnectionFlags, name, &ConnectionFlag::name);
  return found == kConnectionFlags.end() ? nullptr : &*found;
}

}  // namespace ptwop::sql
