// Helpers to build and inspect json::Value objects.
#pragma once
#include <string>
#include <utility>

#include "base/json.h"

namespace ptwop::json {

inline Value text_value(std::string text) {
  Value value;
  value.kind = Kind::string;
  value.text = std::move(text);
  return value;
}
inline Value integer_value(int64_t integer) {
  Value value;
  value.kind = Kind::integer;
  value.integer = integer;
  value.text = std::to_string(integer);
  return value;
}
inline Value boolean_value(bool boolean) {
  Value value;
  value.kind = Kind::boolean;
  value.boolean = boolean;
  return value;
}
inline Value object_value() {
  Value value;
  value.kind = Kind::object;
  return value;
}
/// Adds the member `name` to `object`, or replaces its value.
inline void set(Value& object, std::string_view name, Value value) {
  for (auto& [member, held] : object.members)
    if (member == name) {
      held = std::move(value);
      return;
    }
  Member& member = object.members.emplace_back();
  member.name = name;
  member.value = std::move(value);
}
inline std::string to_json(const Value& value) {
  std::string out;
  append(out, value);
  return out;
}
/// Returns the member `name`, or a JSON null if it is missing.
inline const Value& member(const Value& object, std::string_view name) {
  static const Value kNothing;
  const Value* found = object.find(name);
  return found ? *found : kNothing;
}
/// Returns the string member `name`, or "" if it is missing or not a string.
inline std::string_view member_text(const Value& object, std::string_view name) {
  const Value* member = object.find(name);
  return member && member->is(Kind::string) ? std::string_view(member->text) : std::string_view();
}
/// Returns the integer member `name`, or `fallback` if it is missing or not an integer.
inline int64_t member_integer(const Value& object, std::string_view name, int64_t fallback = 0) {
  const Value* member = object.find(name);
  return member && member->is(Kind::integer) ? member->integer : fallback;
}
inline bool member_true(const Value& object, std::string_view name) {
  const Value* member = object.find(name);
  return member && member->is(Kind::boolean) && member->boolean;
}

}  // namespace ptwop::json
