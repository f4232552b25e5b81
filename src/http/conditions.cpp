#include "http/conditions.h"

#include <fmt/compile.h>
#include <fmt/format.h>

#include <charconv>

#include "http/fields.h"

namespace ptwop::http {
namespace {

constexpr std::string_view kChannelMark = "-ch";

/// Returns the versions in the tags that belong to this channel or name no channel.
std::vector<int64_t> versions_in(const TagList& list, const ipld::Cid& channel, bool weak_too) {
  const std::string suffix = channel_suffix(channel);
  std::vector<int64_t> versions;
  for (const auto& [text, weak] : list.tags) {
    int64_t version = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), version);
    const std::string_view rest(read.ptr, text.data() + text.size());
    if (read.ec != std::errc() || version < 0 || (weak && !weak_too)) continue;
    if (!rest.empty() && !rest.starts_with('-')) continue;
    if (!rest.starts_with(kChannelMark) || rest.starts_with(suffix)) versions.push_back(version);
  }
  return versions;
}

}  // namespace

std::string channel_suffix(const ipld::Cid& channel) {
  return fmt::format(FMT_COMPILE("{}{:016x}"), kChannelMark, channel.tag());
}

Result<std::optional<TagList>> tag_list(const Message& message, Field field) {
  if (message.count(field) == 0) return std::optional<TagList>();
  const std::string value = message.list(field);
  if (value == "*") return std::optional(TagList{.any = true});
  const auto malformed = [field] {
    return fail(Code::invalid_params,
                "{} must be * or a list of ETags with their double quotes. The request was not "
                "carried out.",
                name_of(field));
  };
  TagList list;
  for (std::string_view tag : split(value, ',')) {
    const bool weak = tag.starts_with("W/");
    if (weak) tag.remove_prefix(2);
    if (!tag.starts_with('"') || tag.find('"', 1) != tag.size() - 1) return malformed();
    list.tags.push_back({std::string(tag.substr(1, tag.size() - 2)), weak});
  }
  if (list.tags.empty()) return malformed();
  return std::optional(std::move(list));
}

Result<WriteConditions> WriteConditions::of(const Message& message, const ipld::Cid& channel,
                                            std::optional<int64_t> if_version) {
  PTWOP_TRY(const auto match, tag_list(message, Field::if_match));
  PTWOP_TRY(const auto none_match, tag_list(message, Field::if_none_match));
  WriteConditions out;
  const auto allow_only = [&out](std::vector<int64_t> versions) {
    std::erase_if(versions, [&out](int64_t version) { return !out.hold_for(version); });
    out.allowed_ = std::move(versions);
  };
  if (none_match) out.forbidden_ = versions_in(*none_match, channel, true);
  if (match && match->any) out.forbidden_.push_back(0);
  if (match && !match->any) allow_only(versions_in(*match, channel, false));
  if (none_match && none_match->any) allow_only({0});
  if (if_version) allow_only({*if_version});
  return out;
}

}  // namespace ptwop::http
