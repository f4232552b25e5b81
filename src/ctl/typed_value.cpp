#include "ctl/typed_value.h"

#include <algorithm>
#include <array>

#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

bool shown_as_typed(const json::Value& value, std::string_view text) {
  if (value.is(json::Kind::null) || value.is(json::Kind::boolean)) return to_json(value) == text;
  if (value.is(json::Kind::integer)) return std::to_string(value.integer) == text;
  if (!value.is(json::Kind::real)) return !value.is(json::Kind::out_of_range);
  std::string shown;
  json::append_real(shown, value.real);
  return shown == text;
}

std::string_view after_blanks(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
}

/// Whether `text` begins with a number or a literal such as `true`, followed by a comma.
bool begins_list(std::string_view text) {
  // Includes the literals of Python and JavaScript, which are not valid JSON.
  constexpr std::array<std::string_view, 9> kWords = {
      "null", "true", "false", "None", "True", "False", "NaN", "Infinity", "-Infinity"};
  const std::string_view item = text.substr(0, text.find_first_of(", \t\r\n]"));
  const auto number = json::parse(item);
  return (number.ok() || std::ranges::find(kWords, item) != kWords.end()) &&
         after_blanks(text.substr(item.size())).starts_with(',');
}

}  // namespace

json::Value json_or_text(std::string text) {
  auto parsed = json::parse(text, kDepthMax);
  return parsed && shown_as_typed(*parsed, text) ? std::move(*parsed) : text_value(std::move(text));
}

bool begins_like_json(std::string_view text) {
  text = after_blanks(text);
  const bool list = text.starts_with('[');
  while (text.starts_with('[')) text = after_blanks(text.substr(1));
  const bool object = text.starts_with('{');
  if (object) text = after_blanks(text.substr(1));
  if (!list && !object) return false;
  return text.starts_with('"') || text.starts_with('\'') || text.starts_with("// ") ||
         text.starts_with("/*") || (object ? list && text.starts_with('}') : begins_list(text));
}

}  // namespace ptwop::ctl
