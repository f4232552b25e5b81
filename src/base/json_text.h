// Extracts substrings from JSON text without building a tree. The input must be valid JSON.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "base/result.h"

namespace ptwop::json {

/// Returns the error that parse() would return for any `text`, without building a tree. It is
/// defined beside parse().
Result<void> validate(std::string_view text, size_t depth_max = limits::kRequestDepthMax,
                      size_t first_line = 1);

/// Returns the JSON text of each element of `array`.
std::vector<std::string_view> element_texts(std::string_view array);
/// Returns the JSON text of the member `name`, or an empty view if there is none. The name may be
/// escaped in `object`.
std::string_view member_text(std::string_view object, std::string_view name);

/// Decodes a JSON string literal.
std::string characters(std::string_view string);

/// Appends what json::append would write for the parsed `text`.
void append_compact(std::string& out, std::string_view text);

}  // namespace ptwop::json
