// Infers the type of a CSV column from its cells.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "ctl/csv/cell_rule.h"
#include "ctl/csv/cells.h"

namespace ptwop::ctl {

/// A column holds values if all its cells convert without loss, and otherwise text.
class DetectedType {
 public:
  /// With `for_table`, the only values are numbers, and an empty column counts as text.
  DetectedType(NumberStyle style, bool for_table) : style_(style), for_table_(for_table) {}

  /// `marked` means that the file marks the cell as text, which does not decide the type.
  void add(const std::string& cell, size_t line, bool marked);
  bool is_text() const { return first_text_ || (for_table_ && filled_ == 0); }
  bool is_empty() const { return filled_ == 0; }
  /// Reports the cell that makes the type doubtful, if there is one.
  void report(const std::string& column, CellReport& report) const;

 private:
  struct Cell {
    size_t line;
    std::string text;
  };

  NumberStyle style_;
  bool for_table_;
  uint64_t filled_ = 0;
  uint64_t numbers_ = 0, words_ = 0;  ///< A cell such as n/a is neither.
  bool has_more_than_codes_ = false;  ///< One of the numbers is not like 007.
  std::optional<Cell> first_text_, first_marked_;
};

}  // namespace ptwop::ctl
