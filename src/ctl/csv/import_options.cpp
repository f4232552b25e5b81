#include "ctl/csv/import_options.h"

#include <fmt/format.h>

#include <vector>

#include "base/bytes.h"
#include "base/parsing.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::string_view kImportHelp =
    R"(Usage: .import [OPTIONS] FILE TABLE

Adds the rows of a CSV file to a table. A new table gets one TEXT column per heading. For an
existing table, headings are matched to columns by name; without headings, cells go by position.
Empty rows are left out. In a numeric column, an empty cell becomes NULL and 1.234,5 or 1,234.5
becomes a number; other text stays text, with a warning. All other cells stay unchanged.

The whole file is checked before anything is written, and an ambiguous file is refused. Rows are
then written in several transactions. If one fails, the error shows the command that continues.

  --separator S     comma, semicolon, tab, pipe or one ASCII character (default: detected)
  --encoding NAME   such as WINDOWS-1252; `iconv -l` lists all (default: UTF-8 or UTF-16)
  --header          the file has headings, even if they differ from the column names
  --header-line N   the headings are on line N; the lines above are skipped
  --no-header       the first row is data; a new table gets the columns c1, c2, ...
  --no-quotes       double quotes are ordinary text, as in many TSV files
  --quotes          double quotes enclose cells (default), even cells that look like rows
  --ignore-extra    leave out cells whose heading is not a column of the table
  --decimal MARK    point or comma: the decimal mark in numeric columns (default: detected)
  --skip N          leave out the first N rows; with --header, N rows below the headings
  --as-is           pass every row and cell to SQLite unchanged
)";

std::optional<char> parse_separator(std::string_view text) {
  for (const char known : {',', ';', '\t', '|'})
    if (text == separator_name(known)) return known;
  if (text == "\\t") return '\t';
  if (text.size() != 1) return std::nullopt;
  // An unquoted \t arrives as the letter t, so letters are refused rather than used.
  const char c = text[0];
  const bool letter = lower(c) >= 'a' && lower(c) <= 'z';
  if (letter || c == '"' || (c & 0x80) != 0) return std::nullopt;
  return c;
}

Result<void> set_import_option(ImportOptions& options, std::string_view name,
                               const std::string& value) {
  if (name == "--skip") {
    const auto count = parse_integer<uint64_t>(value);
    if (!count) return wrong("--skip takes a number of rows.");
    options.skip = *count;
  } else if (name == "--header-line") {
    options.header_line = parse_integer<uint64_t>(value).value_or(0);
    if (options.header_line == 0) return wrong("--header-line takes a line number, from 1.");
  } else if (name == "--separator") {
    options.separator = parse_separator(value);
    if (!options.separator)
      return wrong(
          "--separator takes comma, semicolon, tab, pipe or one ASCII character that is not a "
          "letter or a double quote.");
  } else if (name == "--decimal") {
    if (value != "point" && value != "comma") return wrong("--decimal takes point or comma.");
    options.decimal = value == "point" ? '.' : ',';
  } else if (name == "--encoding") {
    options.source.encoding = value;
  } else {
    return wrong(
        fmt::format(".import has no option {}. `.import --help` lists the options.", clean(name)));
  }
  return {};
}

}  // namespace

std::string_view import_help() { return kImportHelp; }

Result<ImportOptions> parse_import_options(std::span<const std::string> words) {
  ImportOptions options;
  std::vector<std::string> names;
  bool header = false, no_header = false;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--csv") continue;  // accepted because sqlite3 needs it
    if (word == "--header")
      header = true;
    else if (word == "--no-header")
      no_header = true;
    else if (word == "--quotes" || word == "--no-quotes")
      options.quotes = word == "--quotes";
    else if (word == "--ignore-extra")
      options.ignore_extra = true;
    else if (word == "--as-is")
      options.as_is = true;
    else if (!word.starts_with("--"))
      names.push_back(word);
    else if (const size_t equals = word.find('='); equals != word.npos)
      PTWOP_CHECK(set_import_option(options, word.substr(0, equals), word.substr(equals + 1)));
    else
      PTWOP_CHECK(set_import_option(options, word, ++i < words.size() ? words[i] : ""));
  }
  if (names.size() != 2)
    return wrong("Usage: .import [OPTIONS] FILE TABLE. `.import --help` lists the options.");
  header = header || options.header_line != 0;
  if (no_header && (header || options.ignore_extra))
    return wrong("--no-header cannot be combined with --header, --header-line or --ignore-extra.");
  if (options.as_is && options.decimal) return wrong("--as-is cannot be combined with --decimal.");
  if (header || no_header) options.header = header;
  options.source.path = names[0];
  options.table = names[1];
  return options;
}

std::string import_command(const ImportOptions& options) {
  std::string out = ".import";
  if (options.separator)
    out += " --separator " +
           (*options.separator == '\t' ? "tab" : shell_quoted({&*options.separator, 1}));
  if (options.source.encoding) out += " --encoding " + shell_quoted(*options.source.encoding);
  if (options.header_line > 1)
    out += fmt::format(" --header-line {}", options.header_line);
  else if (options.header)
    out += *options.header ? " --header" : " --no-header";
  if (options.quotes) out += *options.quotes ? " --quotes" : " --no-quotes";
  if (options.ignore_extra) out += " --ignore-extra";
  if (options.decimal) out += *options.decimal == '.' ? " --decimal point" : " --decimal comma";
  if (options.as_is) out += " --as-is";
  return fmt::format("{} --skip {} {} {}", out, options.skip, shell_quoted(options.source.path),
                     shell_quoted(options.table));
}

}  // namespace ptwop::ctl
