// Helpers to build and inspect json::Value objects.
#pragma once
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/json.h"

namespace ptwop::json {

inline Value text_value(std::string text) {
  return {.kind = Kind::string, .text = std::move(text)};
}

inline Value integer_value(int64_t integer) {
  return {.kind = Kind::integer, .integer = integer, .text = std::to_string(integer)};
}

inline Value boolean_value(bool boolean) { return {.kind = Kind::boolean, .boolean = boolean}; }

inline Value object_value(std::vector<Member> members = {}) {
  return {.kind = Kind::object, .members = std::move(members)};
}

/// Returns the DAG-JSON form of `bytes`.
inline Value bytes_value(BytesView bytes) {
  return object_value({{"/", object_value({{"bytes", text_value(base64(bytes))}})}});
}
/// Adds the member `name` to `object`, or replaces its value.
inline void set(Value& object, std::string_view name, Value value) {
  for (auto& [member, held] : object.members)
    if (member == name) {
      held = std::move(value);
      return;
    }
  object.members.push_back({std::string(name), std::move(value)});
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
