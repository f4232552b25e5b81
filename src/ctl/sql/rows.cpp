#include "ctl/sql/rows.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "ctl/render.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using Lines = std::vector<std::vector<std::string>>;

constexpr std::array<std::pair<std::string_view, SqlMode>, 8> kModes = {
    {{"list", SqlMode::list},
     {"column", SqlMode::column},
     {"table", SqlMode::table},
     {"box", SqlMode::box},
     {"csv", SqlMode::csv},
     {"spreadsheet", SqlMode::spreadsheet},
     {"json", SqlMode::json},
     {"line", SqlMode::line}}};

/// The characters that draw a table's borders.
struct Border {
  std::string_view side, flat;
  std::array<std::string_view, 3> top, middle, bottom;  ///< Left, between, right.
};
constexpr Border kAscii = {"|", "-", {"+", "+", "+"}, {"+", "+", "+"}, {"+", "+", "+"}};
constexpr Border kDrawn = {"│", "─", {"┌", "┬", "┐"}, {"├", "┼", "┤"}, {"└", "┴", "┘"}};

std::string repeated(std::string_view what, size_t times) {
  std::string out;
  while (times-- > 0) out += what;
  return out;
}

/// Formats aligned columns. `lines[0]` holds the column names.
std::string columns_text(const Lines& lines, bool headings) {
  const std::vector<size_t> widths = column_widths(std::span(lines).subspan(headings ? 0 : 1));
  std::string out;
  const auto add = [&](const std::vector<std::string>& cells) {
    std::string line;
    for (size_t i = 0; i < cells.size(); ++i)
      line += (i > 0 ? "  " : "") + padded(cells[i], widths[i]);
    out += line.substr(0, line.find_last_not_of(' ') + 1) + '\n';
  };
  std::vector<std::string> under;
  under.reserve(widths.size());
  for (const size_t size : widths) under.emplace_back(size, '-');
  if (headings) add(lines.front()), add(under);
  for (size_t i = 1; i < lines.size(); ++i) add(lines[i]);
  return out;
}

std::string grid_text(const Lines& lines, bool headings, const Border& border) {
  const std::vector<size_t> widths = column_widths(std::span(lines).subspan(headings ? 0 : 1));
  std::string out;
  const auto rule = [&](const std::array<std::string_view, 3>& ends) {
    for (size_t i = 0; i < widths.size(); ++i) {
      out += ends[i > 0];
      out += repeated(border.flat, widths[i] + 2);
    }
    out += std::string(ends[2]) + '\n';
  };
  const auto add = [&](const std::vector<std::string>& cells) {
    for (size_t i = 0; i < cells.size(); ++i)
      out += std::string(border.side) + ' ' + padded(cells[i], widths[i]) + ' ';
    out += std::string(border.side) + '\n';
  };
  rule(border.top);
  if (headings) add(lines.front()), rule(border.middle);
  for (size_t i = 1; i < lines.size(); ++i) add(lines[i]);
  rule(border.bottom);
  return out;
}

std::string list_lines(const Lines& lines, bool headings) {
  std::string out;
  for (size_t row = headings ? 0 : 1; row < lines.size(); ++row)
    out += fmt::format("{}\n", fmt::join(lines[row], "|"));
  return out;
}

std::string line_text(const Lines& lines) {
  size_t longest = 0;
  for (const std::string& name : lines.front()) longest = std::max(longest, width(name));
  std::string out;
  for (size_t row = 1; row < lines.size(); ++row) {
    if (row > 1) out += '\n';
    for (size_t i = 0; i < lines[row].size(); ++i) {
      const std::string& name = lines.front()[i];
      out += std::string(longest - width(name), ' ') + name + " = " + lines[row][i] + '\n';
    }
  }
  return out;
}

std::string objects_text(const json::Value& answer, SqlPage page) {
  const auto& columns = member(answer, "columns").items;
  std::string out = page.first ? "[" : "";
  for (const json::Value& row : member(answer, "rows").items) {
    if (out.size() > 1 || !page.first) out += ",\n";
    json::Writer w(out);
    w.object();
    for (size_t i = 0; i < row.items.size() && i < columns.size(); ++i)
      w.key(columns[i].text).raw(to_json(row.items[i]));
    w.end_object();
  }
  return page.last ? out + "]\n" : out;
}

/// Formats one cell. NULL is empty, and a blob is a hex literal such as x'00ff'.
std::string cell_text(const json::Value& value) {
  if (value.is(json::Kind::null)) return "";
  if (value.is(json::Kind::string)) return value.text;
  if (!value.is(json::Kind::object)) return to_json(value);
  return "x'" + hex(raw_text(value)) + "'";
}

}  // namespace

std::optional<SqlMode> sql_mode(std::string_view name) {
  const auto found = std::ranges::find(kModes, name, &std::pair<std::string_view, SqlMode>::first);
  return found == kModes.end() ? std::nullopt : std::optional(found->second);
}

std::string result_json(const json::Value& answer, SqlPage page) {
  std::string out;
  if (page.first) out = R"({"columns":)" + to_json(member(answer, "columns")) + R"(,"rows":[)";
  bool comma = !page.first;
  for (const json::Value& row : member(answer, "rows").items)
    out += (std::exchange(comma, true) ? "," : "") + to_json(row);
  if (!page.last) return clean_json(out);
  out += ']';
  for (const auto& [name, value] : answer.members)
    if (name != "columns" && name != "rows" && name != "cursor")
      out += ',' + to_json(text_value(name)) + ':' + to_json(value);
  return clean_json(out + "}\n");
}

std::string sql_rows(const json::Value& answer, SqlMode mode, bool headings, bool terminal,
                     CsvWriter& csv, SqlPage page) {
  if (mode == SqlMode::answer && page.first && page.last) return clean_json(to_json(answer)) + '\n';
  if (mode == SqlMode::answer) return result_json(answer, page);
  if (mode == SqlMode::json) return clean_json(objects_text(answer, page));
  const bool names = headings && page.first;
  if (mode == SqlMode::csv) return csv.format(answer, CsvStyle::exact, names);
  if (mode == SqlMode::spreadsheet) return csv.format(answer, CsvStyle::spreadsheet, names);
  const auto& rows = member(answer, "rows").items;
  if (mode == SqlMode::raw && page.first && page.last && rows.size() == 1 &&
      rows[0].items.size() == 1 && rows[0].items[0].is(json::Kind::object)) {
    const std::string bytes = raw_text(rows[0].items[0]);
    return terminal ? clean_lines(bytes) : bytes;
  }
  // Aligned modes escape control characters even in a file, because a newline would break the
  // layout.
  const bool as_is = !terminal && (mode == SqlMode::list || mode == SqlMode::raw);
  Lines lines(1);
  const auto shown = [&](const std::string& text) { return as_is ? text : clean(text); };
  for (const json::Value& name : member(answer, "columns").items)
    lines[0].push_back(shown(name.text));
  for (const json::Value& row : rows) {
    auto& cells = lines.emplace_back();
    for (const json::Value& cell : row.items) cells.push_back(shown(cell_text(cell)));
    cells.resize(lines[0].size());
  }
  if (mode == SqlMode::list || mode == SqlMode::raw)
    return list_lines(lines, names && mode == SqlMode::list);
  if (lines.size() == 1) return "";
  if (mode == SqlMode::line) return (page.first ? "" : "\n") + line_text(lines);
  if (mode == SqlMode::column) return columns_text(lines, headings);
  return grid_text(lines, headings, mode == SqlMode::box ? kDrawn : kAscii);
}

std::string in_columns(const std::vector<std::string>& words, size_t columns) {
  size_t longest = 0;
  for (const std::string& word : words) longest = std::max(longest, width(word));
  const size_t across = std::max<size_t>(1, (columns + 2) / (longest + 2));
  const size_t down = (words.size() + across - 1) / across;
  std::string out;
  for (size_t row = 0; row < down; ++row)
    for (size_t i = row; i < words.size(); i += down)
      out += i + down < words.size() ? padded(words[i], longest + 2) : words[i] + '\n';
  return out;
}

}  // namespace ptwop::ctl
