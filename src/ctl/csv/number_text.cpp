#include "ctl/csv/number_text.h"

#include <algorithm>
#include <array>

namespace ptwop::ctl {

std::optional<std::string> plain_number(std::string_view text, char decimal) {
  std::string out;
  const auto skip = [&](std::string_view prefix) {
    const bool found = text.starts_with(prefix);
    if (found) text.remove_prefix(prefix.size());
    return found;
  };
  const auto copy_sign = [&] {
    if (skip("-") || skip("\u2212"))
      out += '-';
    else
      skip("+");
  };
  const auto copy_digits = [&] {
    const size_t count = std::min(text.find_first_not_of("0123456789"), text.size());
    out += text.substr(0, count);
    text.remove_prefix(count);
    return count;
  };

  copy_sign();
  const bool leading_zero = text.starts_with('0');
  size_t digits = copy_digits();
  if (digits >= 1 && digits <= 3 && !leading_zero) {
    const std::array<std::string_view, 6> marks = {
        decimal == '.' ? "," : ".", " ", "\u00a0", "\u202f", "'", "\u2019"};
    const auto mark =
        std::ranges::find_if(marks, [&](std::string_view one) { return text.starts_with(one); });
    while (mark != marks.end() && skip(*mark))
      if (copy_digits() != 3) return std::nullopt;
  }
  if (skip({&decimal, 1})) {
    out += '.';
    digits += copy_digits();
  }
  if (digits == 0) return std::nullopt;
  if (skip("e") || skip("E")) {
    out += 'e';
    copy_sign();
    if (copy_digits() == 0) return std::nullopt;
  }
  if (!text.empty()) return std::nullopt;
  return out;
}

}  // namespace ptwop::ctl
