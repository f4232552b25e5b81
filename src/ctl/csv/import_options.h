// The arguments of the SQL shell's `.import` command.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "ctl/csv/file.h"

namespace ptwop::ctl {

/// Whatever is unset is detected from the file. `import_help` describes each option.
struct ImportOptions {
  CsvSource source;
  std::string table;  ///< Empty if the rows are for `ptwopctl load`.
  std::optional<char> separator, decimal;
  std::optional<bool> header, quotes;
  size_t header_line = 0;  ///< From 1; 0 if unset.
  uint64_t skip = 0;
  bool ignore_extra = false, as_is = false;

  /// The start of the advice to repeat an import that misread the file.
  std::string_view redo() const {
    return table.empty() ? "remove the loaded rows and load it" : "drop the table and import it";
  }
};

Result<ImportOptions> parse_import_options(std::span<const std::string> words);
/// The `.import` command that has these options.
std::string import_command(const ImportOptions& options);
std::string_view import_help();

}  // namespace ptwop::ctl
