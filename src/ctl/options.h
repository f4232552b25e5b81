// The flags of ptwopctl, and what a command line is made of.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "ctl/csv/writer.h"
#include "ctl/typed_value.h"

namespace ptwop::ctl {

/// What ptwopctl exits with; for an error of the daemon see `ErrorRow::exit_code`.
enum Exit : int {
  kDone = 0,
  kFailed = 1,
  kUnreachable = 2,
  kUsage = 3,
  kLockHeld = 75,
  kLockLost = 124
};

enum class Takes : uint8_t {
  nothing,
  optional /* only as --flag=V */,
  required /* --flag V or --flag=V */
};

struct Options;
using FlagValue = std::optional<std::string>;

struct Flag {
  std::string_view name;  ///< With its dashes.
  Takes takes;
  std::string_view value;  ///< How its value is called in help; "" = none.
  std::string_view summary;
  /// Stores the flag. Null for a command's own flag, which the command reads itself.
  Result<void> (*set)(Options& options, std::string_view flag, const FlagValue& value) = nullptr;
  /// The commands and methods that take it, space-separated; `*.*` is every method. "" = all.
  std::string_view commands = {};
};

/// In the order of the help.
std::span<const Flag> flags();
/// Further flags, which are recognized only after the word `command`.
std::span<const Flag> command_flags(std::string_view command);

/// One word that is no flag. `literal`: it came after `--`, so it is neither name=value nor @file
/// nor -.
struct Word {
  std::string text;
  bool literal = false;
};

struct Options {
  std::string socket;  ///< --socket; empty = not given.
  std::optional<uint64_t> wait_ms;
  std::optional<uint64_t> timeout_ms;
  bool json = false;
  bool raw = false;
  ValueAs value_as = ValueAs::json_or_text;  ///< --text, --bytes
  bool all = false;
  std::optional<CsvStyle> csv;  ///< --csv, --spreadsheet
  bool repair = false;
  std::string partition;  ///< --partition
  bool stale = false;     ///< --stale
  bool migration = false;
  bool help = false;
  bool version = false;
  std::string state, exec, check;       ///< --state, --exec, --check
  std::optional<uint64_t> every_ms;     ///< --every
  std::optional<uint64_t> hold_ms;      ///< --hold
  std::string role;                     ///< --role
  std::vector<std::string> channels;    ///< --channel, once for each
  std::vector<std::string> prefixes;    ///< --prefix, once for each
  bool write = false;                   ///< --write
  std::optional<uint64_t> expires_ms;   ///< --expires: after so long
  std::optional<std::string> to;        ///< --to
  std::optional<std::string> keep;      ///< --keep
  std::optional<std::string> interval;  ///< --interval
  std::optional<std::string> access;    ///< --access
  bool yes = false;                     ///< --yes
  std::optional<std::string> fallback;  ///< --default
  std::optional<std::string> sync;      ///< --sync: a did:key, or "any".
  /// The command's own flags (command_flags) with their values, in the order given.
  std::vector<std::pair<std::string, std::optional<std::string>>> command_flags;
  std::vector<const Flag*> given;  ///< All flags, for misplaced_flag.
  std::vector<Word> words;
};

/// Removes the word `name=VALUE` from those after the command and its channel, and returns VALUE.
std::optional<std::string> take_named(std::vector<Word>& words, std::string_view name);

/// Like take_named, for a VALUE that must be true or false. Returns false if the word is absent.
Result<bool> take_switch(std::vector<Word>& words, std::string_view name);

/// "--csv" or "--spreadsheet", whichever set `options.csv`.
std::string_view csv_flag(const Options& options);

/// A flag that was given and goes with another command or method only; "" = none.
std::string_view misplaced_flag(const Options& options, std::string_view command);

/// Flags may stand anywhere before `--`. A lone `-` and what starts with one dash and is no flag
/// (`-5`) are words.
Result<Options> parse_options(std::span<const std::string> arguments);

}  // namespace ptwop::ctl
