// What ptwopctl makes of values, and out of them.
#pragma once
#include <algorithm>
#include "base/json_value.h"
#include "base/result.h"

namespace ptwop::ctl {

/// Answers and values may be nested deeper than a request.
inline constexpr size_t kDepthMax = 1000;

/// What was typed is not what the command takes.
inline Error wrong(std::string message) { return fail(Code::invalid_params, std::move(message)); }
/// The same, with a message that is formatted as by fmt::format.
template <class First, class... More>
Error wrong(fmt::format_string<First, More...> format, First&& first, More&&... more) {
  return wrong(fmt::format(format, std::forward<First>(first), std::forward<More>(more)...));
}

using json::boolean_value;
using json::integer_value;
using json::member;
using json::member_integer;
using json::member_text;
using json::member_true;
using json::object_value;
using json::set;
using json::text_value;
using json::to_json;

inline json::Value text_list(const std::vector<std::string>& texts) {
  json::Value list{.kind = json::Kind::array};
  for (const std::string& text : texts) list.items.push_back(text_value(text));
  return list;
}

/// Whether a result of channel.info lists this feature of the channel's type.
inline bool has_feature(const json::Value& info, std::string_view feature) {
  return std::ranges::count(member(info, "features").items, feature, &json::Value::text) > 0;
}

}  // namespace ptwop::ctl
