#include "ctl/bulk/csv_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/csv/import_rows.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {

CsvTable::CsvTable(const LoadOptions& options, ImportLayout layout)
    : options_(options),
      layout_(std::move(layout)),
      style_{layout_.format.separator, options.file.decimal},
      notes_(layout_.notes) {
  for (ImportField& field : layout_.fields) {
    if (field.use != ImportField::Use::stored) continue;
    remove_apostrophe(field.column.name);
    columns_.push_back({field.column.name});
  }
}

Result<CsvTable> CsvTable::survey(const LoadOptions& options, ChannelKind kind,
                                  ImportColumns target, StatusLine& status) {
  const std::string& path = options.file.source.path;
  PTWOP_TRY(ImportLayout layout, detect_layout(options.file, target));
  CsvTable table(options, std::move(layout));
  if (const auto declared = table.declare_types(kind, !target.empty()); !declared) {
    std::string message = declared.error().message;
    if (const size_t line = table.layout_.fullest_line; line != 0)
      message += fmt::format(" If the headings are on line {0}, add --header-line {0}.", line);
    return csv_error(path, table.layout_.format.first_line, message);
  }

  const auto inspect = [&](CsvRow& row) { return table.inspect(row), Result<void>(); };
  if (kind != ChannelKind::table || !std::ranges::all_of(table.columns_, &Column::declared))
    PTWOP_CHECK(table.survey_rows(status, inspect));
  for (const Column& column : table.columns_)
    if (column.type == CellType::text && 2 * column.numbers > column.filled)
      table.notes_.push_back(
          csv_error(path, column.text_line,
                    fmt::format("because of {}, the column {} is stored as text. --type {} "
                                "converts it, and --type {} confirms it.",
                                column.text_cell, shown_cell(column.name),
                                shell_quoted(column.name + "=number"),
                                shell_quoted(column.name + "=text")))
              .message);
  if (kind == ChannelKind::table) PTWOP_CHECK(table.survey_values(target.empty(), status));
  return table;
}

Result<std::vector<std::string>> CsvTable::each_row(
    const std::function<Result<void>(CsvRow& row, uint64_t position)>& visit) const {
  PTWOP_TRY(ImportRows rows, ImportRows::open(options_.file, layout_));
  for (;;) {
    PTWOP_TRY(auto row, rows.next());
    if (!row) return rows.notes();
    for (size_t i = 0; i < columns_.size(); ++i) {
      std::string& cell = row->cells[i];
      remove_apostrophe(cell);
      if (cell == options_.missing && columns_[i].name != form_.key) cell.clear();
    }
    PTWOP_CHECK(visit(*row, rows.position()));
  }
}

Result<void> CsvTable::survey_rows(StatusLine& status,
                                   const std::function<Result<void>(CsvRow& row)>& visit) {
  const auto show_and_visit = [&](CsvRow& row, uint64_t position) {
    if (status.due()) status.show(fmt::format("reading: {} rows", position));
    return visit(row);
  };
  PTWOP_TRY(const auto notes, each_row(show_and_visit));
  for (const std::string& one : notes)
    if (std::ranges::count(notes_, one) == 0) notes_.push_back(one);
  return {};
}

Result<void> CsvTable::survey_values(bool new_table, StatusLine& status) {
  auto column = columns_.begin();
  for (auto& [use, stored] : layout_.fields) {
    if (use != ImportField::Use::stored) continue;
    const bool has_numbers = column->type == CellType::json
                                 ? column->filled > 0 && column->numbers == column->filled
                                 : column->type == CellType::number;
    if (new_table || options_.types.contains(stored.name))
      stored.type = has_numbers ? ImportColumn::Type::number : ImportColumn::Type::text;
    if (new_table && stored.name == options_.key) stored.key = 1, stored.required = true;
    ++column;
  }
  values_.emplace(options_.file, layout_, new_table);
  PTWOP_CHECK(survey_rows(status, [this](CsvRow& row) { return values_->inspect(row); }));
  PTWOP_CHECK(values_->settle());
  for (std::string& one : values_->notes()) notes_.push_back(std::move(one));
  return {};
}

std::string CsvTable::detected_flags() const {
  std::string out;
  if (layout_.header && options_.file.header_line == 0)
    out = layout_.header->line > 1 ? fmt::format(" --header-line {}", layout_.header->line)
          : options_.file.header   ? ""
                                   : " --header";
  if (values_->decimal() && !options_.file.decimal)
    out += values_->decimal() == '.' ? " --decimal point" : " --decimal comma";
  return out;
}

/// With `has_types`, the columns of a SQL table decide, and no type is detected.
Result<void> CsvTable::declare_types(ChannelKind kind, bool has_types) {
  FieldNames names;
  for (const Column& column : columns_) names.emplace_back(column.name);
  if (kind != ChannelKind::table) {
    PTWOP_TRY(form_, choose_row_form(names, options_, kind, kind != ChannelKind::doc));
  } else if (options_.key && !has_types && std::ranges::count(names, *options_.key) == 0) {
    return no_such_field(*options_.key, names);
  }
  for (const auto& [name, type] : options_.types)
    if (std::ranges::find(names, name) == names.end()) return no_such_field(name, names);
  for (Column& column : columns_) {
    const auto given = options_.types.find(column.name);
    const bool is_value = column.name == form_.value;
    const bool is_expiry = form_.dumped && column.name == "expires_ms";
    const bool unused = form_.value && !is_value && !is_expiry;
    column.declared = true;
    if (column.name == form_.key || unused)
      column.type = CellType::text;
    else if (is_expiry || (is_value && kind == ChannelKind::count))
      column.type = CellType::number;
    else if (given != options_.types.end() || options_.all_text || has_types)
      column.type = given != options_.types.end() ? given->second : CellType::text;
    else
      column.declared = false;
  }
  return {};
}

void CsvTable::inspect(const CsvRow& row) {
  for (size_t i = 0; i < columns_.size(); ++i) {
    Column& column = columns_[i];
    const std::string& cell = row.cells[i];
    if (column.declared || cell.empty()) continue;
    ++column.filled;
    column.numbers += resembles_number(cell) ? 1 : 0;
    if (column.type == CellType::text || lossless_value(cell, style_)) continue;
    column.type = CellType::text;
    column.text_line = row.line;
    column.text_cell = shown_cell(cell);
  }
}

Result<json::Value> CsvTable::convert(const Column& column, std::string cell) const {
  if (column.type == CellType::text) return text_value(std::move(cell));
  if (cell.empty()) return json::Value();
  auto value = column.type == CellType::number ? declared_number(cell, style_) : parse_cell(cell);
  if (value) return value;
  return wrong("{} in column {} {}", shown_cell(cell), shown_cell(column.name),
               value.error().message);
}

Result<void> CsvTable::read(const RowVisitor& visit, uint64_t& position) const {
  const auto as_object = [&](CsvRow& row, uint64_t after) -> Result<void> {
    json::Value object = object_value();
    object.members.reserve(columns_.size());
    for (size_t i = 0; i < columns_.size(); ++i) {
      std::string& cell = row.cells[i];
      if (cell.empty() && !values_ && columns_[i].name != form_.value) continue;
      auto value = values_ ? values_->convert(row, i) : convert(columns_[i], std::move(cell));
      if (!value) return csv_error(options_.file.source.path, row.line, value.error().message);
      object.members.push_back({columns_[i].name, std::move(*value)});
    }
    position = after;
    return visit(row.line, std::move(object));
  };
  PTWOP_CHECK(each_row(as_object));
  return {};
}

}  // namespace ptwop::ctl
