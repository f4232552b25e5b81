// The names of members: shown next to identities, and accepted in their place.
#pragma once
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "ctl/command.h"
#include "ctl/connection.h"
#include "ctl/schemas.h"
#include "ctl/values.h"

namespace ptwop::ctl {

/// Requests the names when they are first needed. There are none if that request fails.
class NameBook {
 public:
  explicit NameBook(Connection& connection) : connection_(connection) {}

  /// Returns `text` with each identity that has a name written as `name (did:key:…)`.
  std::string label(std::string text) {
    for (size_t at = 0; (at = text.find(kDidStart, at)) != std::string::npos;) {
      const std::string_view rest = std::string_view(text).substr(at);
      const auto after = names().upper_bound(rest);
      if (after == names().begin() || !rest.starts_with(std::prev(after)->first)) {
        at += kDidStart.size();
        continue;
      }
      const auto& [did, name] = *std::prev(after);
      const std::string labelled = fmt::format("{} ({})", name, did);
      text.replace(at, did.size(), labelled);
      at += labelled.size();
    }
    return text;
  }

  /// Labels the identities in a result of `method`. Stored keys and values stay as they are.
  void label_result(std::string_view method, json::Value& result) {
    if (result.is(json::Kind::string)) result.text = label(std::move(result.text));
    for (json::Value& item : result.items) label_result(method, item);
    for (auto& [name, value] : result.members)
      if (!is_verbatim(method, name)) label_result(method, value);
  }

  /// Replaces a name with its identity in each parameter that takes one. An unknown name is left
  /// for the daemon to refuse. Returns the daemon's refusal of a name that machines share.
  std::optional<Answer> resolve(Call& call) {
    for (json::Member& param : call.params.members) {
      std::string& text = param.value.text;
      if (text.starts_with(kDidStart) || !Schemas::get().is_identity(call.method, param.name))
        continue;
      auto answer = connection_.call("member.names", object_value({{"name", text_value(text)}}));
      if (says(answer, Code::invalid_params)) return std::move(*answer);
      if (answer && answer->ok)
        for (const json::Value& entry : member(answer->body, "names").items)
          text = member_text(entry, "did");
    }
    return std::nullopt;
  }

 private:
  static constexpr std::string_view kDidStart = "did:";

  /// Whether a member of a result of `method` holds what a user stored, or a command to copy.
  static bool is_verbatim(std::string_view method, std::string_view name) {
    constexpr std::array<std::string_view, 13> kNames = {
        "value", "put",      "patch",  "key",  "keys",         "rows",      "name",
        "did",   "prefixes", "advice", "path", "reachable_at", "invitation"};
    return std::ranges::find(kNames, name) != kNames.end() ||
           (name == "id" && (method.starts_with("doc.") || method == "member.list"));
  }

  using Names = std::map<std::string, std::string, std::less<>>;  ///< By identity.
  const Names& names() {
    if (names_) return *names_;
    names_.emplace();
    if (const auto answer = connection_.call("member.names", object_value()); answer && answer->ok)
      for (const json::Value& entry : member(answer->body, "names").items)
        names_->emplace(member_text(entry, "did"), member_text(entry, "name"));
    return *names_;
  }

  Connection& connection_;
  std::optional<Names> names_;
};

}  // namespace ptwop::ctl
