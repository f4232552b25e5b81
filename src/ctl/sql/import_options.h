// The arguments of the SQL shell's `.import` command.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "ctl/sql/csv_file.h"

namespace ptwop::ctl {

/// Whatever is unset is detected from the file. `import_help` describes each option.
struct ImportOptions {
  CsvSource source;
  std::string table;
  std::optional<char> separator, decimal;
  std::optional<bool> header;
  size_t header_line = 0;  ///< From 1; 0 if unset.
  uint64_t skip = 0;
  bool ignore_extra = false, as_is = false;
};

Result<ImportOptions> parse_import_options(std::span<const std::string> words);
/// The `.import` command that has these options.
std::string import_command(const ImportOptions& options);
std::string_view import_help();

}  // namespace ptwop::ctl
