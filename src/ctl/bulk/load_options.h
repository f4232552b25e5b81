// The arguments of `ptwopctl load` and of the SQL shell's `.import`, which differ in their
// defaults.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "ctl/csv/import_options.h"
#include "ctl/options.h"

namespace ptwop::ctl {

/// Flags that are recognized only after the word `load`.
std::span<const Flag> load_flags();

enum class CellType : uint8_t {
  text,
  number,  ///< Also as spreadsheets write numbers, such as 1,234.50.
  json,    ///< Detected, never declared: every cell is JSON that reads back unchanged.
};

struct LoadOptions {
  ImportOptions file;               ///< The source, and for CSV how to read it.
  bool csv = false, jsonl = false;  ///< With neither, the input is JSON Lines or a JSON array.
  bool all_text = false;
  std::map<std::string, CellType> types;  ///< By column name.
  std::optional<std::string> missing;     ///< A cell that stands for an empty one.
  std::optional<std::string> key, value;
  bool whole_row = false;
  bool last_wins = false;  ///< A row may replace an earlier row of the input.
  bool force = false;      ///< LoadFindings that would refuse the input only warn.
  uint64_t skip = 0;       ///< For CSV into a table, `file.skip` counts instead.
  std::optional<std::string> label;
  bool follow = false;
  uint64_t max_delay_ms = 1000;
  // For a table:
  bool replace = true, foreign_keys = true;
  bool in_shell = false;  ///< The command is `.import`.
  std::string given;      ///< The flags that a resumed load repeats, each after a space.
};

/// `options.words` must be `load CHANNEL FILE`, and `table` is empty for a channel without tables.
/// An error is a usage error.
Result<LoadOptions> parse_load_options(const Options& options, const std::string& table);
/// Reads the words after `.import`. An error is a usage error.
Result<LoadOptions> parse_import_options(std::span<const std::string> words);
std::string import_help();

}  // namespace ptwop::ctl
