#include "rpc/method.h"

#include <algorithm>

namespace ptwop::rpc {

std::optional<ClientRole> role_from(std::string_view name) {
  const auto* const found = std::ranges::find(kRoleNames, name);
  if (found == kRoleNames.end()) return std::nullopt;
  return static_cast<ClientRole>(found - kRoleNames.begin());
}

const Method* find_method(std::string_view name) {
  const std::span<const Method> rows = methods();
  const auto row = std::ranges::lower_bound(rows, name, {}, &Method::name);
  return row != rows.end() && row->name == name ? &*row : nullptr;
}

}  // namespace ptwop::rpc
