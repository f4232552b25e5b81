#include "ctl/bulk/load_options.h"

#include <fmt/format.h>

#include <array>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/parsing.h"
#include "ctl/text.h"
#include "ctl/times.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::array kLoadFlags = {
    Flag{"--key", Takes::required, "COLUMN",
         "The key's column, field or nested.field (default: key or id; none for a table)"},
    Flag{"--value", Takes::required, "COLUMN", "Store only this column or field"},
    Flag{"--whole-row", Takes::nothing, "",
         "Store each row as an object, even if it looks like a row of a dump"},
    Flag{"--last-wins", Takes::nothing, "",
         "Keep the last of the rows with the same key; in a table, implies --replace"},
    Flag{"--force", Takes::nothing, "",
         "Only warn of cells that are changed, dropped or do not fit their column"},
    Flag{"--encoding", Takes::required, "NAME",
         "Such as WINDOWS-1252 (default: that of a byte-order mark, or else UTF-8)"},
    Flag{"--jsonl", Takes::nothing, "", "Read JSON Lines, whatever the file's name"},
    Flag{"--follow", Takes::nothing, "", "Store JSON Lines from standard input as they arrive"},
    Flag{"--max-delay", Takes::required, "TIME",
         "With --follow: collect lines for at most TIME (500ms, 10s, 5m; default 1s)"},
    Flag{"--skip", Takes::required, "N",
         "Leave out N rows of data; for an existing table, headings count unless --header"},
    Flag{"--label", Takes::required, "TEXT",
         "log and count: add the rows again, unless they were loaded with this label"},
    Flag{"--type", Takes::required, "COLUMN=TYPE",
         "CSV: read the column as text or as number (repeatable)"},
    Flag{"--missing", Takes::required, "TEXT", "CSV: read this cell as empty, such as NA"},
    Flag{"--decimal", Takes::required, "MARK",
         "CSV: point or comma, the decimal mark in columns of type number"},
    Flag{"--separator", Takes::required, "S",
         "CSV: comma, semicolon, tab, pipe or one ASCII character (default: detected)"},
    Flag{"--header", Takes::nothing, "", "CSV: the first row has the headings, even if numeric"},
    Flag{"--header-line", Takes::required, "N", "CSV: the headings are on line N"},
    Flag{"--no-header", Takes::nothing, "",
         "CSV: the first row is data, and the columns are c1, c2 and so on"},
    Flag{"--no-quotes", Takes::nothing, "",
         "CSV: double quotes are ordinary text, as in many TSV files"},
    Flag{"--quotes", Takes::nothing, "",
         "CSV: double quotes enclose cells, even cells that look like rows"},
    Flag{"--ignore-extra", Takes::nothing, "",
         "Leave out cells without a heading, and fields that the table lacks"},
    Flag{"--as-is", Takes::nothing, "", "CSV: keep empty rows, repeated headings and padding"},
    Flag{"--replace", Takes::nothing, "",
         "Tables: a row updates the one with its primary key (the default of load)"},
    Flag{"--no-replace", Takes::nothing, "",
         "Tables: stop at a primary key that exists (the default of .import)"},
    Flag{"--typed", Takes::nothing, "",
         "Tables: read CSV cells as dump writes them (the default of load)"},
    Flag{"--no-typed", Takes::nothing, "",
         "Tables: cells are text, except in numeric columns (the default of .import)"},
    Flag{"--no-foreign-keys", Takes::nothing, "",
         "Tables: accept rows whose parent is missing, or comes later"},
};
constexpr auto kNotForTables = std::to_array<std::string_view>(
    {"--value", "--whole-row", "--follow", "--max-delay", "--label"});

constexpr std::string_view kImportHelp =
    R"(Usage: .import [OPTIONS] FILE TABLE

Adds the rows of a CSV file to a table. A new table gets one TEXT column per heading, and --key
names its primary key. For an existing table, headings are matched to columns by name; without
headings, cells go by position. Empty rows are left out. In a numeric column, an empty cell becomes
NULL and 1.234,5 or 1,234.5 becomes a number.

The whole file is checked before anything is written. It is refused if it is ambiguous, repeats a
key, or has a cell that would be changed or does not fit its column. Rows are then written in
several transactions. If one fails, the error shows the command that continues.

)";

bool is_for_tables(std::string_view flag) { return std::ranges::count(kNotForTables, flag) == 0; }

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

Result<void> declare_type(LoadOptions& load, const std::string& text) {
  const size_t equals = text.rfind('=');
  const std::string type = equals == std::string::npos ? "" : text.substr(equals + 1);
  if (type != "text" && type != "number")
    return wrong("--type takes COLUMN=text or COLUMN=number.");
  load.types[text.substr(0, equals)] = type == "text" ? CellType::text : CellType::number;
  return {};
}

/// Sets a flag whose summary does not begin with "CSV".
Result<void> set_general_flag(LoadOptions& load, std::string_view name, const std::string& value) {
  if (name == "--key") load.key = value;
  if (name == "--value") load.value = value;
  if (name == "--label") load.label = value;
  if (name == "--whole-row") load.whole_row = true;
  if (name == "--last-wins") load.last_wins = true;
  if (name == "--force") load.force = true;
  if (name == "--encoding") load.file.source.encoding = value;
  if (name == "--jsonl") load.jsonl = true;
  if (name == "--follow") load.follow = true;
  if (name == "--ignore-extra") load.file.ignore_extra = true;
  if (name == "--replace" || name == "--no-replace") load.replace = name == "--replace";
  if (name == "--typed" || name == "--no-typed") load.file.typed = name == "--typed";
  if (name == "--no-foreign-keys") load.foreign_keys = false;
  if (name == "--max-delay") {
    PTWOP_TRY(load.max_delay_ms, time_span(name, value, 1));
  }
  if (name != "--skip") return {};
  const auto count = parse_integer<uint64_t>(value);
  if (!count) return wrong("--skip takes a number of rows.");
  load.skip = *count;
  return {};
}

Result<void> set_csv_flag(LoadOptions& load, std::string_view name, const std::string& value) {
  ImportOptions& file = load.file;
  if (name == "--type") return declare_type(load, value);
  if (name == "--missing") load.missing = value;
  if (name == "--quotes" || name == "--no-quotes") file.quotes = name == "--quotes";
  if (name == "--as-is") file.as_is = true;
  if (name == "--header" || name == "--header-line") file.header = true;
  if (name == "--header-line") {
    file.header_line = parse_integer<uint64_t>(value).value_or(0);
    if (file.header_line == 0) return wrong("--header-line takes a line number, from 1.");
  } else if (name == "--separator") {
    file.separator = parse_separator(value);
    if (!file.separator)
      return wrong(
          "--separator takes comma, semicolon, tab, pipe or one ASCII character that is not a "
          "letter or a double quote.");
  } else if (name == "--decimal") {
    if (value != "point" && value != "comma") return wrong("--decimal takes point or comma.");
    file.decimal = value == "point" ? '.' : ',';
  }
  return {};
}

bool has_load_flag(const Options& options, std::string_view name) {
  return std::ranges::any_of(options.command_flags, [&](auto& one) { return one.first == name; });
}

/// Applies each flag. Returns the last one that only CSV can have, or "".
Result<std::string> set_flags(LoadOptions& load, const Options& options) {
  const bool to_table = !load.file.table.empty();
  const bool follows = has_load_flag(options, "--follow");
  std::string csv_only;
  if (options.value_as == ValueAs::text) csv_only = "--text";
  for (const auto& [name, value] : options.command_flags) {
    const std::string_view summary = std::ranges::find(kLoadFlags, name, &Flag::name)->summary;
    if (to_table && !is_for_tables(name)) return wrong("{} cannot be used with a table.", name);
    if (!to_table && summary.starts_with("Tables"))
      return wrong("{} applies only to a table.", name);
    const bool is_csv_flag = summary.starts_with("CSV");
    if (is_csv_flag || (name == "--ignore-extra" && !to_table)) csv_only = name;
    const auto set_flag = is_csv_flag ? set_csv_flag : set_general_flag;
    PTWOP_CHECK(set_flag(load, name, value.value_or("")));
    if (follows && (name == "--skip" || name == "--label" || name == "--encoding"))
      return wrong("--follow and {} cannot be combined.", name);
    if (!follows && name == "--max-delay") return wrong("--max-delay needs --follow.");
    if (name == "--skip") continue;
    load.given += ' ' + name;
    if (value) load.given += ' ' + shell_quoted(*value);
  }
  return csv_only;
}

Result<void> check_follow(const Options& options, bool has_csv_flag) {
  const bool reads_stdin = options.words[2].text == "-" && !options.words[2].literal;
  if (!reads_stdin)
    return wrong(
        "--follow reads only standard input. Write - for the file, and pipe the lines in.");
  if (options.csv || has_csv_flag)
    return wrong("--follow reads only JSON Lines. Convert other lines with `jq -cR --unbuffered`.");
  return {};
}

bool reads_csv(const LoadOptions& load, const Options& options) {
  if (options.csv) return true;
  if (load.jsonl) return false;
  const std::string path = lower(load.file.source.path);
  return load.in_shell || path.ends_with(".csv") || path.ends_with(".tsv");
}

/// Applies `options.command_flags`, which are among kLoadFlags, to the defaults in `load`.
Result<LoadOptions> with_flags(LoadOptions load, const Options& options) {
  ImportOptions& file = load.file;
  PTWOP_TRY(const std::string csv_only, set_flags(load, options));
  if (has_load_flag(options, "--no-header")) {
    if (file.header || file.ignore_extra)
      return wrong(
          "--no-header cannot be combined with --header, --header-line or --ignore-extra.");
    file.header = false;
  }
  if (load.last_wins && has_load_flag(options, "--no-replace"))
    return wrong("--last-wins and --no-replace cannot be combined.");
  load.replace = load.replace || load.last_wins;
  if (file.as_is && file.decimal) return wrong("--as-is cannot be combined with --decimal.");
  if (load.follow) PTWOP_CHECK(check_follow(options, !csv_only.empty()));
  if (load.jsonl && options.csv)
    return wrong("--jsonl and {} cannot be combined.", csv_flag(options));
  load.csv = reads_csv(load, options);
  if (!load.csv && !csv_only.empty())
    return wrong("{} applies only to CSV. If the input is CSV, add --csv.", csv_only);
  if (load.value && load.whole_row) return wrong("--value and --whole-row cannot be combined.");
  file.apostrophes = options.csv == CsvStyle::spreadsheet;
  if (load.csv && !file.table.empty()) file.skip = std::exchange(load.skip, 0);
  if (file.typed) file.source.row_mib = 4;  // A row of 1 MiB grows if it has blobs or escapes.
  return load;
}

}  // namespace

std::span<const Flag> load_flags() { return kLoadFlags; }

Result<LoadOptions> parse_load_options(const Options& options, const std::string& table) {
  return with_flags(
      {.file = {.source = {options.words[2].text}, .table = table, .typed = !table.empty()},
       .all_text = options.value_as == ValueAs::text},
      options);
}

Result<LoadOptions> parse_import_options(std::span<const std::string> words) {
  Options options;
  std::vector<std::string> names;
  for (size_t i = 0; i < words.size(); ++i) {
    const size_t equals = words[i].find('=');
    const std::string name = words[i].substr(0, equals);
    const auto* const flag = std::ranges::find(kLoadFlags, name, &Flag::name);
    if (!name.starts_with("--"))
      names.push_back(words[i]);
    else if (name == "--csv" || name == "--spreadsheet")
      options.csv = name == "--csv" ? options.csv.value_or(CsvStyle::exact) : CsvStyle::spreadsheet;
    else if (flag == kLoadFlags.end() || (flag->takes == Takes::nothing && equals != name.npos))
      return wrong(".import has no option {}. `.import --help` lists the options.",
                   clean(words[i]));
    else if (flag->takes == Takes::nothing)
      options.command_flags.emplace_back(name, std::nullopt);
    else
      options.command_flags.emplace_back(name, equals != name.npos  ? words[i].substr(equals + 1)
                                               : ++i < words.size() ? words[i]
                                                                    : "");
  }
  if (names.size() != 2 || names[1].empty())
    return wrong("Usage: .import [OPTIONS] FILE TABLE. `.import --help` lists the options.");
  return with_flags({.file = {.source = {names[0]}, .table = names[1]},
                     .all_text = true,
                     .replace = false,
                     .in_shell = true,
                     .given = options.csv == CsvStyle::spreadsheet ? " --spreadsheet" : ""},
                    options);
}

std::string import_help() {
  std::string out(kImportHelp);
  for (const Flag& flag : kLoadFlags)
    if (is_for_tables(flag.name))
      out += fmt::format("  {:<20}{}\n", fmt::format("{} {}", flag.name, flag.value), flag.summary);
  return out;
}

}  // namespace ptwop::ctl
