// "Did you mean" suggestions for unknown commands and parameters.
#pragma once
#include <span>
#include <string_view>

namespace ptwop::ctl {

/// Returns the candidate closest to `word` if it is at most two edits away, or "".
std::string_view nearest(std::string_view word, std::span<const std::string_view> candidates);

/// Returns the verb that `word` is a synonym of (`set` for `put`) or a misspelling of, or "".
std::string_view nearest_verb(std::string_view word, std::span<const std::string_view> verbs);

/// Returns the command for a word that is a whole command in other tools (`ping`), or "".
std::string_view command_meant(std::string_view word);

/// Whether `word` is probably meant as the parameter `name`. It may differ in case or dashes, lack
/// the `_ms` suffix, or have one typo (two in a long name).
bool may_mean(std::string_view word, std::string_view name);

}  // namespace ptwop::ctl
