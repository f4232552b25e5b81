// The table of the commands that are not methods. Dispatch, help, completion and the man page read
// it.
#pragma once
#include "ctl/options.h"
#include "ctl/output.h"

namespace ptwop::ctl {

/// What follows a command's name.
enum class Operands : uint8_t { nothing, paths, channel, channel_and_file, other };

/// A command that is no method.
struct Extra {
  std::string_view name;
  /// Returns the exit code. Null if the command is another spelling of a request.
  int (*run)(const Options& options, Output& out);
  Operands operands;
  std::string_view usage;  ///< After "ptwopctl ".
  std::string_view summary;
  std::string_view details;  ///< Lines of at most 100 columns.
};
std::span<const Extra> extras();
const Extra* find_extra(std::string_view name);

int print_help(std::span<const Word> words, Output& out);

}  // namespace ptwop::ctl
