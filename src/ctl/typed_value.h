// Decides whether a value from the command line or a file is JSON or a plain string.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "base/json.h"
#include "base/result.h"

namespace ptwop::ctl {

/// How the value's argument is sent.
enum class ValueAs : uint8_t {
  json_or_text,  ///< Decided by json_or_text().
  text,          ///< --text: always a string.
  bytes          ///< --bytes: binary data, unchanged.
};

/// Parses `text` as JSON if it is a JSON string, array or object, or a number, boolean or null that
/// would print exactly as typed. Anything else becomes a string, such as `1.10`, `007` or a
/// 20-digit number.
json::Value json_or_text(std::string text);

/// Whether `text` is clearly meant as JSON, even if it is malformed. That is an opening bracket
/// followed by a quote, a comment or an empty object in an array, or an array whose first item is a
/// number or literal followed by a comma. `[x] done`, `{name}` and `[12:30] rain` are plain text.
bool begins_like_json(std::string_view text);

}  // namespace ptwop::ctl
