// Addresses a field of a row by its name, or a nested field by names that are joined with dots. A
// field whose own name is the whole path comes first.
#pragma once
#include <optional>
#include <string_view>

#include "base/json.h"

namespace ptwop::ctl {

/// Returns null if there is no such field.
const json::Value* find_field(const json::Value& row, std::string_view path);
/// Removes and returns the field. Also removes the enclosing fields that this leaves empty.
std::optional<json::Value> take_field(json::Value& row, std::string_view path);

}  // namespace ptwop::ctl
