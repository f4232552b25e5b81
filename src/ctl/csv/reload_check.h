// Finds the values of a CSV dump that `load` would read as something else.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "ctl/csv/detected_type.h"

namespace ptwop::ctl {

/// CSV has no types, so `load` infers one for each column from all its cells (DetectedType).
class ReloadCheck {
 public:
  /// Where an empty cell ends up.
  enum class Target : uint8_t {
    fields,     ///< It leaves out a field.
    value,      ///< It is "" or null, by the type of the column.
    new_table,  ///< Its quotes tell "" from NULL. A column holds either numbers or text.
  };

  ReloadCheck(Target target, std::vector<std::string> columns);
  /// Takes the value of a cell that is written in `row`, which counts from 1.
  void add(uint64_t row, size_t column, const json::Value& value);
  /// Names the first value that would change, if there is one.
  std::optional<std::string> warning() const;

 private:
  struct Cell {
    uint64_t row = 0;
    std::string json;
  };
  struct Column {
    DetectedType type;
    /// The first cell that changes if the column is read as text, and if it is not.
    std::optional<Cell> as_text, as_values;
  };

  Target target_;
  std::vector<std::string> names_;
  std::vector<Column> columns_;
};

}  // namespace ptwop::ctl
