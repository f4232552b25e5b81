// Extracts substrings from JSON text without building a tree. The input must be valid JSON.
#pragma once
#include <string>
#include <string_view>
#include <vector>

namespace ptwop::json {

/// Returns the JSON text of each element of `array`.
std::vector<std::string_view> element_texts(std::string_view array);
/// Returns the JSON text of the member `name`, or an empty view if there is none. The name may be
/// escaped in `object`.
std::string_view member_text(std::string_view object, std::string_view name);

/// Decodes a JSON string literal.
std::string characters(std::string_view string);

}  // namespace ptwop::json
