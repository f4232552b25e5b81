#include "ctl/bulk/csv_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "ctl/csv/import_rows.h"
#include "ctl/csv/writer.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using Type = ImportColumn::Type;

/// Whether a heading has quotes that it does not need. `dump` never writes such a heading.
bool has_needless_quotes(const CsvRow& header) {
  for (size_t i = 0; i < header.cells.size(); ++i)
    if (const std::string& cell = header.cells[i]; header.in_quotes[i] && !cell.empty() &&
                                                   trimmed_cell(cell) == cell &&
                                                   cell.find_first_of(",;\t\"\r\n") == cell.npos)
      return true;
  return false;
}

bool keeps_apostrophe(std::string_view cell, const ImportOptions& options) {
  return !options.apostrophes && cell.starts_with('\'') && is_marked_as_text(cell.substr(1));
}

/// Whether the cell is a date from 1954 to 2091 as a spreadsheet stores it, under a heading for
/// dates such as "Due date" or "created_at".
bool is_day_number(std::string_view cell, const std::string& heading) {
  const std::string_view days = cell.substr(0, cell.find('.'));
  if (days.size() != 5 || days < "20000" || days >= "70000") return false;
  const std::string name = lower(heading);
  const std::string last = name.substr(name.find_last_of(" _-") + 1);
  return last == "date" || last == "day" || last == "at" || last == "birthday" ||
         name.starts_with("date") || heading.ends_with("Date");
}

/// Whether the cell looks like a number, but stays text in a column without a type. With `typed`,
/// that is one such as 19.90, 1,5 or 02134.
bool is_unconverted_number(const std::string& cell, NumberStyle style, bool typed) {
  return (resembles_number(cell) || resembles_amount(cell)) &&
         !(typed && lossless_value(cell, style));
}

}  // namespace

CsvTable::CsvTable(const LoadOptions& options, ImportLayout layout)
    : options_(options),
      layout_(std::move(layout)),
      style_{layout_.format.separator, options.file.decimal},
      quotes_headings_(!layout_.header || has_needless_quotes(*layout_.header)),
      findings_(layout_.findings) {
  for (const ImportField& field : layout_.fields) {
    if (field.use != ImportField::Use::stored) continue;
    columns_.push_back({field.column.name, DetectedType(style_, !options.file.table.empty())});
  }
}

Result<CsvTable> CsvTable::survey(const LoadOptions& options, ChannelKind kind,
                                  ImportColumns target, StatusLine& status, CellReport& report) {
  const std::string& path = options.file.source.path;
  PTWOP_TRY(ImportLayout layout, detect_layout(options.file, target));
  CsvTable table(options, std::move(layout));
  if (const auto declared = table.declare_types(kind, !target.empty()); !declared) {
    std::string message = declared.error().message;
    if (const size_t line = table.layout_.fullest_line; line != 0)
      message += fmt::format(" If the headings are on line {0}, add --header-line {0}.", line);
    return csv_error(path, table.layout_.format.first_line, message);
  }

  PTWOP_CHECK(table.find_export_columns(kind));

  const auto inspect = [&](CsvRow& row) { return table.inspect(row), Result<void>(); };
  if (kind != ChannelKind::table || !std::ranges::all_of(table.columns_, &Column::declared))
    PTWOP_CHECK(table.survey_rows(status, inspect));
  for (Column& column : table.columns_) {
    if (target.empty() && keeps_apostrophe(column.name, options.file))
      report.add(Doubt::keeps_apostrophe, table.layout_.format.first_line, column.name,
                 column.name);
    if (column.declared) continue;
    column.type = column.detected.is_text() ? CellType::text : CellType::json;
    column.detected.report(column.name, report);
  }
  if (kind == ChannelKind::table) PTWOP_CHECK(table.survey_values(target.empty(), status));
  return table;
}

Result<LoadFindings> CsvTable::each_row(
    const std::function<Result<void>(CsvRow& row, uint64_t position)>& visit) const {
  PTWOP_TRY(ImportRows rows, ImportRows::open(options_.file, layout_));
  for (;;) {
    PTWOP_TRY(auto row, rows.next());
    if (!row) return rows.findings();
    for (size_t i = 0; i < columns_.size(); ++i) {
      std::string& cell = row->cells[i];
      if (options_.file.apostrophes && cell.starts_with('\'')) {
        cell.erase(0, 1);
        // The apostrophe marks text, or a number that a spreadsheet would round.
        if (!json::valid(cell) || !resembles_number(cell)) row->in_quotes[i] = true;
      }
      if (cell != options_.missing || columns_[i].is_key) continue;
      cell.clear();
      row->in_quotes[i] = false;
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
  PTWOP_TRY(const LoadFindings found, each_row(show_and_visit));
  for (const LoadFinding& one : found)
    if (std::ranges::count(findings_, one) == 0) findings_.push_back(one);
  return {};
}

Result<void> CsvTable::survey_values(bool new_table, StatusLine& status) {
  auto column = columns_.begin();
  for (auto& [use, stored] : layout_.fields) {
    if (use != ImportField::Use::stored) continue;
    if (const auto given = options_.types.find(stored.name); given != options_.types.end()) {
      stored.asked = stored.type = given->second == CellType::number ? Type::number : Type::text;
    } else if (options_.all_text && !options_.in_shell) {
      stored.asked = Type::text;
      if (stored.affinity == ImportColumn::Affinity::none) stored.type = Type::text;
    }
    // A column without a value gets no type, so that a later load can store numbers or text in it.
    if (new_table && (column->declared || !column->detected.is_empty())) {
      const bool is_text = column->type == CellType::text;
      stored.type = is_text ? Type::text : Type::number;
      stored.affinity = is_text ? ImportColumn::Affinity::text : ImportColumn::Affinity::numeric;
    }
    if (new_table && column->is_key) stored.key = 1, stored.required = true;
    column->stored = stored;
    ++column;
  }
  is_new_table_ = new_table;
  values_.emplace(options_.file, layout_);
  PTWOP_CHECK(survey_rows(status, [this](CsvRow& row) { return values_->inspect(row); }));
  PTWOP_CHECK(values_->settle());
  if (auto finding = values_->finding()) findings_.push_back(std::move(*finding));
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
  const std::vector<ImportColumn> stored = layout_.stored_columns();
  for (size_t i = 0; i < columns_.size(); ++i) {
    Column& column = columns_[i];
    column.is_key = stored[i].key > 0 || column.name == (form_.key ? form_.key : options_.key);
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

/// A log's dump begins with `id`, `time_ms` and `writer`. The web console's export of a log or of
/// documents begins with `id`, and ends with `writer` and `time_ms`.
Result<void> CsvTable::find_export_columns(ChannelKind kind) {
  const size_t count = columns_.size();
  if ((kind != ChannelKind::log && kind != ChannelKind::doc && kind != ChannelKind::kv) ||
      options_.whole_row || options_.value || count < 4)
    return {};
  const auto is = [&](size_t index, std::string_view name) {
    return underscores_before(name, columns_[index].name).has_value();
  };
  const bool of_console = is(count - 2, "writer") && is(count - 1, "time_ms");
  const bool of_dump = kind == ChannelKind::log && is(1, "time_ms") && is(2, "writer");
  if (!(is(0, "id") || is(0, "key")) || (!of_console && !of_dump)) return {};
  const size_t writer = of_dump ? 2 : count - 2, time = of_dump ? 1 : count - 1;
  if (columns_[writer].is_key || columns_[time].is_key) return {};
  PTWOP_TRY(ImportRows rows, ImportRows::open(options_.file, layout_));
  PTWOP_TRY(const auto first, rows.next());
  if (!first || !is_dumped_writer(first->cells[writer])) return {};
  for (const size_t index : {size_t{0}, writer, time})
    if (Column& column = columns_[index]; index != 0 || kind == ChannelKind::log)
      column.left_out = column.declared = true;
  findings_.push_back(LoadFinding::warning(
      csv_error(options_.file.source.path, layout_.format.first_line,
                fmt::format("the columns {} and {} describe exported entries, so they are left "
                            "out. --whole-row keeps them. CSV has no types: only an export in JSON "
                            "Lines restores all values exactly.",
                            shown_cell(columns_[writer].name), shown_cell(columns_[time].name)))
          .message));
  return {};
}

bool CsvTable::quotes_all(const CsvRow& row) const {
  if (!quotes_headings_) return false;
  for (size_t i = 0; i < row.cells.size(); ++i)
    if (!row.in_quotes[i] && !row.cells[i].empty()) return false;
  return true;
}

void CsvTable::inspect(const CsvRow& row) {
  const bool quotes_mark_text = !quotes_all(row);
  for (size_t i = 0; i < columns_.size(); ++i) {
    const std::string& cell = row.cells[i];
    if (columns_[i].declared || (options_.file.typed && is_tagged(cell))) continue;
    columns_[i].detected.add(cell, row.line, quotes_mark_text && row.in_quotes[i]);
  }
}

std::optional<Doubt> CsvTable::doubt_about(const CsvRow& row, size_t index, bool quotes_all) const {
  const Column& column = columns_[index];
  const std::string& cell = row.cells[index];
  if (column.left_out || options_.file.as_is) return std::nullopt;
  if (keeps_apostrophe(cell, options_.file)) return Doubt::keeps_apostrophe;
  if (cell.size() > 2 && cell.starts_with("=\"") && cell.find('"', 2) == cell.size() - 1)
    return Doubt::keeps_formula;
  if (column.type == CellType::json && is_day_number(cell, column.name)) return Doubt::day_number;
  if (!values_) {
    const auto given = column.is_key ? options_.types.find(column.name) : options_.types.end();
    if (given != options_.types.end() && given->second == CellType::number)
      return Doubt::key_is_text;
    if (column.type != CellType::number) return std::nullopt;
    const auto number = declared_number(cell, style_);
    if (number && number->is(json::Kind::real) && is_rounded(cell, number->real))
      return Doubt::rounded;
  } else if (!column.stored.asked) {
    if (is_new_table_ && column.declared && cell.find(',') != cell.npos && resembles_number(cell))
      return Doubt::grouped_to_text;
    if (column.stored.affinity == ImportColumn::Affinity::none) {
      if (quotes_all && sqlite_number(cell)) return Doubt::quoted_to_text;
      if (!row.in_quotes[index] && is_unconverted_number(cell, style_, options_.file.typed))
        return Doubt::number_to_text;
    }
    if (options_.file.typed && !row.in_quotes[index] && column.stored.type == Type::other) {
      const auto value = lossless_value(cell, style_);
      if (value && value->is(json::Kind::boolean)) return Doubt::word_to_number;
    }
  }
  return std::nullopt;
}

Result<json::Value> CsvTable::convert(const Column& column, std::string& cell) const {
  if (column.type == CellType::text) return text_value(std::move(cell));
  if (cell.empty()) return json::Value();
  return column.type == CellType::number ? declared_number(cell, style_) : parse_cell(cell);
}

Result<void> CsvTable::read(const RowVisitor& visit, uint64_t& position, CellReport* report) const {
  const auto as_object = [&](CsvRow& row, uint64_t after) -> Result<void> {
    json::Value object = object_value();
    object.members.reserve(columns_.size());
    const bool all_quoted = quotes_all(row);
    for (size_t i = 0; i < columns_.size(); ++i) {
      const Column& column = columns_[i];
      std::string& cell = row.cells[i];
      if (cell.empty() && !values_ && column.name != form_.value) continue;
      if (const auto doubt = report ? doubt_about(row, i, all_quoted) : std::nullopt)
        report->add(*doubt, row.line, column.name, cell);
      if (column.left_out && !form_.value) continue;
      auto value = values_ ? values_->convert(row, i, all_quoted) : convert(column, cell);
      if (!value) {
        const std::string which = values_ ? "" : cell_in_column(cell, column.name) + ' ';
        return csv_error(options_.file.source.path, row.line, which + value.error().message);
      }
      json::Member& field = object.members.emplace_back();
      field.name = column.name;
      field.value = std::move(*value);
    }
    position = after;
    return visit(row.line, std::move(object));
  };
  PTWOP_CHECK(each_row(as_object));
  return {};
}

}  // namespace ptwop::ctl
