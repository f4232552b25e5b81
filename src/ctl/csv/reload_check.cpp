#include "ctl/csv/reload_check.h"

#include <fmt/format.h>

#include <utility>

#include "ctl/csv/file.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {

ReloadCheck::ReloadCheck(Target target, std::vector<std::string> columns)
    : target_(target),
      names_(std::move(columns)),
      columns_(names_.size(), {DetectedType({}, target == Target::new_table)}) {}

void ReloadCheck::add(uint64_t row, size_t column, const json::Value& value) {
  const bool is_text = value.is(json::Kind::string), is_null = value.is(json::Kind::null);
  if (target_ == Target::new_table && (is_null || value.is(json::Kind::object))) return;
  Column& found = columns_[column];
  const std::string cell = is_text ? value.text : is_null ? "" : to_json(value);
  found.type.add(cell, row, false);
  const bool left_out = target_ == Target::fields && cell.empty();
  const auto remember = [&](std::optional<Cell>& first) {
    if (!first) first = {row, cut(clean(to_json(value)), 40)};
  };
  if (left_out || !is_text) remember(found.as_text);
  if (left_out || is_text) remember(found.as_values);
}

std::optional<std::string> ReloadCheck::warning() const {
  const Cell* first = nullptr;
  size_t index = 0, changed = 0;
  for (size_t i = 0; i < columns_.size(); ++i) {
    const Column& column = columns_[i];
    const std::optional<Cell>& cell = column.type.is_text() ? column.as_text : column.as_values;
    if (!cell) continue;
    ++changed;
    if (first && first->row <= cell->row) continue;
    first = &*cell;
    index = i;
  }
  if (!first) return std::nullopt;
  const bool of_table = target_ == Target::new_table;
  return fmt::format(
      "CSV has no types, so `load` would change the value {} in row {}, column {}{}{}. {}",
      first->json, first->row, shown_cell(names_[index]),
      changed > 1 ? fmt::format(", and values in {}", counted(changed - 1, "other column")) : "",
      of_table ? ", if it creates the table" : "",
      of_table ? "Create the table before you load the file." : "JSON Lines keeps all values.");
}

}  // namespace ptwop::ctl
