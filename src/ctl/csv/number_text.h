// Numbers as spreadsheets write them: 1,234.5 or 1.234,5 or 1 234,5.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace ptwop::ctl {

/// Rewrites a number whose decimal mark is `decimal` ('.' or ',') in the form that SQLite reads.
/// Groups of three digits may be separated by the other mark, a space or an apostrophe. Returns
/// nothing if the text is not such a number. No digit is changed.
std::optional<std::string> plain_number(std::string_view text, char decimal);

}  // namespace ptwop::ctl
