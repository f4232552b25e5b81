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
  for (ImportColumn& column : layout_.stored_columns()) {
    remove_apostrophe(column.name);
    columns_.push_back({std::move(column.name)});
  }
}

Result<CsvTable> CsvTable::survey(const LoadOptions& options, ChannelKind kind,
                                  StatusLine& status) {
  const std::string& path = options.file.source.path;
  PTWOP_TRY(ImportLayout layout, detect_layout(options.file, {}));
  CsvTable table(options, std::move(layout));
  if (const auto declared = table.declare_types(kind); !declared) {
    std::string message = declared.error().message;
    if (const size_t line = table.layout_.fullest_line; line != 0)
      message += fmt::format(" If the headings are on line {0}, add --header-line {0}.", line);
    return csv_error(path, table.layout_.format.first_line, message);
  }

  PTWOP_TRY(ImportRows rows, ImportRows::open(options.file, table.layout_));
  for (;;) {
    PTWOP_TRY(auto row, rows.next());
    if (!row) break;
    table.inspect(*row);
    if (status.due()) status.show(fmt::format("reading: {} rows", rows.position()));
  }
  for (std::string& one : rows.notes()) table.notes_.push_back(std::move(one));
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
  return table;
}

Result<void> CsvTable::declare_types(ChannelKind kind) {
  FieldNames names;
  for (const Column& column : columns_) names.emplace_back(column.name);
  PTWOP_TRY(form_, choose_row_form(names, options_, kind, kind != ChannelKind::doc));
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
    else if (given != options_.types.end() || options_.all_text)
      column.type = given != options_.types.end() ? given->second : CellType::text;
    else
      column.declared = false;
  }
  return {};
}

void CsvTable::inspect(CsvRow& row) {
  for (size_t i = 0; i < columns_.size(); ++i) {
    Column& column = columns_[i];
    std::string& cell = row.cells[i];
    normalize(column, cell);
    if (column.declared || cell.empty()) continue;
    ++column.filled;
    column.numbers += resembles_number(cell) ? 1 : 0;
    if (column.type == CellType::text || lossless_value(cell, style_)) continue;
    column.type = CellType::text;
    column.text_line = row.line;
    column.text_cell = shown_cell(cell);
  }
}

void CsvTable::remove_apostrophe(std::string& cell) const {
  if (options_.apostrophes && cell.starts_with('\'')) cell.erase(0, 1);
}

void CsvTable::normalize(const Column& column, std::string& cell) const {
  remove_apostrophe(cell);
  if (cell == options_.missing && column.name != form_.key) cell.clear();
}

Result<json::Value> CsvTable::convert(const Column& column, std::string cell) const {
  if (column.type == CellType::text) return text_value(std::move(cell));
  if (cell.empty()) return json::Value();
  auto value = column.type == CellType::number ? declared_number(cell, style_) : parse_cell(cell);
  if (value) return value;
  return wrong(fmt::format("{} in column {} {}", shown_cell(cell), shown_cell(column.name),
                           value.error().message));
}

Result<void> CsvTable::read(const RowVisitor& visit) const {
  PTWOP_TRY(ImportRows rows, ImportRows::open(options_.file, layout_));
  for (;;) {
    PTWOP_TRY(auto row, rows.next());
    if (!row) return {};
    json::Value object = object_value();
    object.members.reserve(columns_.size());
    for (size_t i = 0; i < columns_.size(); ++i) {
      std::string& cell = row->cells[i];
      normalize(columns_[i], cell);
      if (cell.empty() && columns_[i].name != form_.value) continue;
      auto value = convert(columns_[i], std::move(cell));
      if (!value) return csv_error(options_.file.source.path, row->line, value.error().message);
      object.members.push_back({columns_[i].name, std::move(*value)});
    }
    PTWOP_CHECK(visit(row->line, std::move(object)));
  }
}

}  // namespace ptwop::ctl
