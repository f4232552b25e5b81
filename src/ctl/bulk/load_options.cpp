#include "ctl/bulk/load_options.h"

#include <fmt/format.h>

#include <array>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "ctl/times.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr std::array kLoadFlags = {
    Flag{"--key", Takes::required, "COLUMN",
         "The column, field or nested.field with the key (default: key or id)"},
    Flag{"--value", Takes::required, "COLUMN", "Store only this column or field"},
    Flag{"--whole-row", Takes::nothing, "",
         "Store each row as an object, even if it looks like a row of a dump"},
    Flag{"--jsonl", Takes::nothing, "", "Read JSON Lines, whatever the file's name"},
    Flag{"--follow", Takes::nothing, "", "Store JSON Lines from standard input as they arrive"},
    Flag{"--max-delay", Takes::required, "TIME",
         "With --follow: collect lines for at most TIME (500ms, 10s, 5m; default 1s)"},
    Flag{"--skip", Takes::required, "N", "Leave out the first N rows of data"},
    Flag{"--label", Takes::required, "TEXT",
         "log and count: add the rows again, unless they were loaded with this label"},
    Flag{"--type", Takes::required, "COLUMN=TYPE",
         "CSV: read the column as text or as number (repeatable)"},
    Flag{"--missing", Takes::required, "TEXT", "CSV: read this cell as empty, such as NA"},
    Flag{"--decimal", Takes::required, "MARK",
         "CSV: point or comma, the decimal mark in columns of type number"},
    Flag{"--separator", Takes::required, "S",
         "CSV: comma, semicolon, tab, pipe or one ASCII character (default: detected)"},
    Flag{"--encoding", Takes::required, "NAME",
         "CSV: an encoding such as WINDOWS-1252 (default: UTF-8 or UTF-16)"},
    Flag{"--header", Takes::nothing, "", "CSV: the first row has the headings, even if numeric"},
    Flag{"--header-line", Takes::required, "N", "CSV: the headings are on line N"},
    Flag{"--no-header", Takes::nothing, "",
         "CSV: the first row is data, and the columns are c1, c2 and so on"},
    Flag{"--no-quotes", Takes::nothing, "",
         "CSV: double quotes are ordinary text, as in many TSV files"},
    Flag{"--quotes", Takes::nothing, "",
         "CSV: double quotes enclose cells, even cells that look like rows"},
    Flag{"--ignore-extra", Takes::nothing, "", "CSV: leave out cells under an empty heading"},
    Flag{"--as-is", Takes::nothing, "", "CSV: keep empty rows, repeated headings and padding"},
};

Result<void> declare_type(LoadOptions& load, const std::string& text) {
  const size_t equals = text.rfind('=');
  const std::string type = equals == std::string::npos ? "" : text.substr(equals + 1);
  if (type != "text" && type != "number")
    return wrong("--type takes COLUMN=text or COLUMN=number.");
  load.types[text.substr(0, equals)] = type == "text" ? CellType::text : CellType::number;
  return {};
}

Result<void> check_follow_flags(const Options& options, const LoadOptions& load) {
  for (const Flag* flag : options.given) {
    if (!load.follow && flag->name == "--max-delay") return wrong("--max-delay needs --follow.");
    if (load.follow && (flag->name == "--skip" || flag->name == "--label"))
      return wrong(fmt::format("--follow and {} cannot be combined.", flag->name));
  }
  if (load.follow && (options.words[2].text != "-" || options.words[2].literal))
    return wrong(
        "--follow reads only standard input. Write - for the file, and pipe the lines in.");
  return {};
}

}  // namespace

std::span<const Flag> load_flags() { return kLoadFlags; }

Result<LoadOptions> parse_load_options(const Options& options) {
  LoadOptions load;
  load.apostrophes = options.csv == CsvStyle::spreadsheet;
  load.all_text = options.value_as == ValueAs::text;
  std::string csv_only = load.all_text ? "--text" : "";
  std::vector<std::string> shared = {"FILE", ""};  // for the parser of `.import`'s options
  for (const auto& [name, value] : options.command_flags) {
    if (name == "--key") {
      load.key = value;
    } else if (name == "--value") {
      load.value = value;
    } else if (name == "--label") {
      load.label = value;
    } else if (name == "--whole-row") {
      load.whole_row = true;
    } else if (name == "--jsonl") {
      load.jsonl = true;
    } else if (name == "--follow") {
      load.follow = true;
    } else if (name == "--max-delay") {
      PTWOP_TRY(load.max_delay_ms, time_span(name, value.value_or(""), 1));
    } else if (name == "--missing") {
      load.missing = value;
      csv_only = name;
    } else if (name == "--type") {
      PTWOP_CHECK(declare_type(load, value.value_or("")));
      csv_only = name;
    } else {
      shared.push_back(value ? name + '=' + *value : name);
      if (name != "--skip") csv_only = name;
    }
  }
  PTWOP_TRY(load.file, parse_import_options(shared));
  load.skip = std::exchange(load.file.skip, 0);
  load.file.source.path = options.words[2].text;

  PTWOP_CHECK(check_follow_flags(options, load));
  if (load.follow && (options.csv || !csv_only.empty()))
    return wrong("--follow reads only JSON Lines. Convert other lines with `jq -cR --unbuffered`.");
  const std::string path = lower(load.file.source.path);
  if (load.jsonl && options.csv)
    return wrong(fmt::format("--jsonl and {} cannot be combined.", csv_flag(options)));
  load.csv = options.csv || (!load.jsonl && (path.ends_with(".csv") || path.ends_with(".tsv")));
  if (!load.csv && !csv_only.empty())
    return wrong(fmt::format("{} applies only to CSV. If the input is CSV, add --csv.", csv_only));
  if (load.value && load.whole_row) return wrong("--value and --whole-row cannot be combined.");
  return load;
}

}  // namespace ptwop::ctl
