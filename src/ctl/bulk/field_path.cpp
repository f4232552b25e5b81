#include "ctl/bulk/field_path.h"

#include <algorithm>

namespace ptwop::ctl {
namespace {

/// Follows `path` through `parent`, whose name must be its beginning.
const json::Value* find_through(const json::Member& parent, std::string_view path) {
  if (!path.starts_with(parent.name + '.')) return nullptr;
  return find_field(parent.value, path.substr(parent.name.size() + 1));
}

}  // namespace

const json::Value* find_field(const json::Value& row, std::string_view path) {
  if (const json::Value* own = row.find(path)) return own;
  for (const json::Member& parent : row.members)
    if (const json::Value* nested = find_through(parent, path)) return nested;
  return nullptr;
}

std::optional<json::Value> take_field(json::Value& row, std::string_view path) {
  if (const auto own = std::ranges::find(row.members, path, &json::Member::name);
      own != row.members.end()) {
    json::Value value = std::move(own->value);
    row.members.erase(own);
    return value;
  }
  const auto parent = std::ranges::find_if(
      row.members, [&](const json::Member& one) { return find_through(one, path) != nullptr; });
  if (parent == row.members.end()) return std::nullopt;
  auto value = take_field(parent->value, path.substr(parent->name.size() + 1));
  if (parent->value.members.empty()) row.members.erase(parent);
  return value;
}

}  // namespace ptwop::ctl
