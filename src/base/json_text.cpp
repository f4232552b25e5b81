#include "base/json_text.h"

#include <algorithm>
#include <charconv>

namespace ptwop::json {

std::string_view Scanner::value() {
  const auto divides = [](char c) { return c == ',' || c == ']' || c == '}' || c == ':'; };
  const char first = peek();
  const size_t start = at_;
  if (first == '"') {
    skip_string();
  } else if (first == '{' || first == '[') {
    skip_brackets();
  } else {
    while (at_ < text_.size() && !blank(text_[at_]) && !divides(text_[at_])) ++at_;
  }
  return text_.substr(start, at_ - start);
}

Value Scanner::scalar() {
  const char first = peek();
  const std::string_view token = value();
  Value out;
  if (first == '"') {
    out.kind = Kind::string;
    out.text = characters(token);
  } else if (first == 't' || first == 'f') {
    out.kind = Kind::boolean;
    out.boolean = first == 't';
  } else if (first != 'n') {
    const char* const end = token.data() + token.size();
    const auto integer = std::from_chars(token.data(), end, out.integer);
    if (integer.ptr == end && integer.ec == std::errc()) {
      out.kind = Kind::integer;
      out.text = token;
    } else if (auto number = parse(token)) {
      out = std::move(*number);
    }
  }
  return out;
}

std::string Scanner::name() {
  std::string decoded = characters(value());
  take(':');
  return decoded;
}

void Scanner::skip_string() {
  constexpr size_t kShortMax = 16;  // Up to here a loop is faster than calling memchr.
  const size_t short_end = std::min(at_ + kShortMax, text_.size());
  for (size_t i = at_ + 1; i < short_end && text_[i] != '\\'; ++i)
    if (text_[i] == '"') {
      at_ = i + 1;
      return;
    }
  const auto escaped = [this] {  // by an odd number of backslashes
    const size_t before = text_.find_last_not_of('\\', at_ - 1);
    return (at_ - before) % 2 == 0;
  };
  do at_ = std::min(text_.find('"', at_ + 1), text_.size());
  while (at_ < text_.size() && escaped());
  ++at_;
}

void Scanner::skip_brackets() {
  size_t depth = 0;
  do {
    const char c = text_[at_];
    if (c == '"') {
      skip_string();
      continue;
    }
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
    ++at_;
  } while (depth > 0 && at_ < text_.size());
}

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
