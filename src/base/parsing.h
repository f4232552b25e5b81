// Reads numbers and delimited parts from text.
#pragma once
#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>

namespace ptwop {

/// Returns nothing unless all of `text` is a decimal integer that fits `Integer`.
template <class Integer>
std::optional<Integer> parse_integer(std::string_view text) {
  Integer value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// Removes the text up to and including the next `end`, and returns it without `end`.
inline std::string_view take_until(std::string_view& text, char end) {
  const std::string_view part = text.substr(0, text.find(end));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

}  // namespace ptwop
