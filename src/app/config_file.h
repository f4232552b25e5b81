// Reads the TOML configuration file into the same string values that command-line flags produce.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"

namespace ptwop::app {

struct FileSetting {
  std::vector<std::string> values;  ///< One value, or one per element of an array setting.
  uint32_t line = 0;
};

/// Returns the file's settings by name, such as `log-level`. Fails with not_found if the file
/// cannot be read, or with invalid_params if its content is invalid.
Result<std::map<std::string, FileSetting>> read_config_file(const std::string& path);

/// Builds the invalid_params error for a bad line, naming the file, the line and the reason.
Error wrong_line(const std::string& path, uint32_t line, std::string_view why);

/// Quotes and escapes `text` as a TOML string.
std::string toml_string(std::string_view text);

}  // namespace ptwop::app
