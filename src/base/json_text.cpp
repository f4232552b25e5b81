#include "base/json_text.h"

#include "base/json_scanner.h"

namespace ptwop::json {

std::vector<std::string_view> element_texts(std::string_view array) {
  std::vector<std::string_view> out;
  Scanner walk(array);
  walk.take('[');
  while (walk.more()) out.push_back(walk.value());
  return out;
}

std::string_view member_text(std::string_view object, std::string_view name) {
  Scanner walk(object);
  walk.take('{');
  while (walk.peek() == '"') {
    const std::string_view its = walk.value();
    walk.take(':');
    const std::string_view value = walk.value();
    if (its.substr(1, its.size() - 2) == name) return value;
    if (its.find('\\') != std::string_view::npos)
      if (const auto parsed = parse(its); parsed.ok() && parsed->text == name) return value;
    walk.take(',');
  }
  return {};
}

std::string characters(std::string_view string) {
  if (string.find('\\') == std::string_view::npos)
    return std::string(string.substr(1, string.size() - 2));
  auto parsed = parse(string);
  return parsed ? std::move(parsed->text) : std::string();
}

void append_compact(std::string& out, std::string_view text) {
  Scanner in(text);
  while (const char next = in.peek()) {
    if (next != '"') {
      out += next;
      in.take(next);
    } else if (const std::string_view string = in.value(); string.find('\\') == string.npos) {
      out += string;
    } else {
      append_string(out, characters(string));
    }
  }
}

}  // namespace ptwop::json
