#include "ctl/csv/detected_type.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/bytes.h"
#include "ctl/csv/file.h"

namespace ptwop::ctl {
namespace {

/// Whether people and programs write the cell for a missing number.
bool is_placeholder(std::string_view cell) {
  constexpr auto kPlaceholders = std::to_array<std::string_view>(
      {"", "-", "--", "\u2013", "\u2014", "?", ".", "na", "n/a", "nan", "none", "null", "\\n"});
  cell = trimmed_cell(cell);
  if (cell.starts_with('#')) return cell.size() <= 8;
  return cell.size() <= 4 && std::ranges::count(kPlaceholders, lower(std::string(cell))) > 0;
}

}  // namespace

void DetectedType::add(const std::string& cell, size_t line, bool marked) {
  if (cell.empty()) return;
  ++filled_;
  if (resembles_number(cell) || resembles_amount(cell)) {
    ++numbers_;
    has_more_than_codes_ = has_more_than_codes_ || !looks_like_code(cell);
  } else if (!is_placeholder(cell)) {
    ++words_;
  }
  if (first_text_) return;
  const auto value = lossless_value(cell, style_);
  if (!value || (for_table_ && !value->is(json::Kind::integer) && !value->is(json::Kind::real)))
    first_text_ = {line, cell};
  else if (marked && !first_marked_ && !value->is(json::Kind::array) &&
           !value->is(json::Kind::object))
    first_marked_ = {line, cell};
}

void DetectedType::report(const std::string& column, CellReport& report) const {
  if (first_text_ && (numbers_ > words_ || (numbers_ == words_ && has_more_than_codes_)))
    report.add(
        resembles_amount(first_text_->text) ? Doubt::amounts_to_text : Doubt::numbers_to_text,
        first_text_->line, column, first_text_->text);
  if (!first_text_ && first_marked_)
    report.add(Doubt::quoted_to_value, first_marked_->line, column, first_marked_->text);
}

}  // namespace ptwop::ctl
