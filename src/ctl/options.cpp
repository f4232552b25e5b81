#include "ctl/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "ctl/bulk/load_options.h"
#include "ctl/times.h"
#include "ctl/values.h"
#include "rpc/method.h"

namespace ptwop::ctl {
namespace {

constexpr std::array kFlags = {
    Flag{"--json", Takes::nothing, "",
         "Print the result as one line of JSON (the default in a pipe)"},
    Flag{"--raw", Takes::nothing, "", "Print only the value: strings unquoted, bytes unchanged"},
    Flag{"--all", Takes::nothing, "", "Fetch every page of a list and print one entry per line"},
    Flag{"--csv", Takes::nothing, "",
         "With query, sql and dump: all rows as exact CSV, or a non-zero exit code. Warns if a "
         "cell looks like a formula. With load: read CSV"},
    Flag{"--spreadsheet", Takes::nothing, "",
         "Like --csv, for Excel: marked as UTF-8, with an apostrophe before each cell that it "
         "would run, convert or round (=A1, 007, 1/2, integers of over 15 digits)"},
    Flag{"--bytes", Takes::nothing, "", "Send the value (argument, @file or -) as bytes"},
    Flag{"--text", Takes::nothing, "",
         "Send the value (argument, @file or -) as a string, even if it looks like JSON"},
    Flag{"--default", Takes::required, "V",
         "If the key or entry is not found, print V and exit with 0"},
    Flag{"--sync", Takes::optional, "PEER",
         "After a write, wait until PEER (a did:key), or any peer, has it"},
    Flag{"--repair", Takes::nothing, "", "With channel verify: repair the damage where possible"},
    Flag{"--keep", Takes::required, "N", "With backup: keep the newest N generations"},
    Flag{"--partition", Takes::required, "NAME",
         "With sql CHANNEL: the partition to use (default main)"},
    Flag{"--stale", Takes::nothing, "",
         "With sql CHANNEL: read without a quorum; rows may be out of date"},
    Flag{"--state", Takes::required, "FILE",
         "With watch: save the position in FILE and resume from it"},
    Flag{"--exec", Takes::required, "CMD", "With watch: run CMD after changes"},
    Flag{"--check", Takes::required, "CMD",
         "With keep: maintain the document only while CMD succeeds"},
    Flag{"--every", Takes::required, "SEC",
         "With keep: the check interval (default 10); with lock: a third of the lease (default 5)"},
    Flag{"--hold", Takes::required, "TIME",
         "With lock: hold the lock for at least TIME (10m, 2h, 1d), even after CMD exits"},
    Flag{"--role", Takes::required, "ROLE", "With token add: read, write or admin"},
    Flag{"--channel", Takes::required, "C",
         "With token add: restrict the token to this channel (repeatable)"},
    Flag{"--expires", Takes::required, "TIME",
         "With token add: the token's lifetime (30d, 12h, 45m, 90s)"},
    Flag{"--prefix", Takes::required, "P",
         "With token add and gateway open: allow only keys that start with P (repeatable)"},
    Flag{"--write", Takes::nothing, "",
         "With gateway open: also accept signed writes without a token"},
    Flag{"--to", Takes::required, "TIME",
         "With channel revert: the time to revert to (10m or 2h ago, or \"2026-12-19 14:00\")"},
    Flag{"--yes", Takes::nothing, "",
         "With channel revert and gateway open: do not ask for confirmation"},
    Flag{"--wait", Takes::optional, "SEC",
         "Wait up to SEC seconds (default 30) for the daemon to start; with lock: also for the "
         "lock"},
    Flag{"--timeout", Takes::required, "SEC", "Wait up to SEC seconds (default 30) for a response"},
    Flag{"--socket", Takes::required, "PATH", "The daemon's socket (also PTWOP_SOCKET)"},
    Flag{"--help", Takes::nothing, "", "Show help, also for a group or a command"},
    Flag{"--version", Takes::nothing, "", "Print the version"},
};

constexpr uint64_t kWaitDefaultMs = 30'000;
constexpr uint64_t kDaysMax = 7, kHoldDaysMax = 30, kExpiresDaysMax = 100'000;
constexpr double kSecondsMax = kDaysMax * 24 * 3600;

/// Seconds, or a number and its unit.
Result<uint64_t> milliseconds(std::string_view flag, std::string_view text) {
  double seconds = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), seconds, std::chars_format::fixed);
  if (error == std::errc() && end != text.data() + text.size())
    return time_span(flag, text, kDaysMax);
  if (error != std::errc() || !(seconds >= 0 && seconds <= kSecondsMax))
    return wrong(fmt::format("{} takes seconds from 0 to {}, not \"{}\".", flag,
                             static_cast<int>(kSecondsMax), text));
  return static_cast<uint64_t>(seconds * 1000);
}

Result<void> apply(Options& options, std::string_view flag,
                   const std::optional<std::string>& value) {
  if (flag == "--json") options.json = true;
  if (flag == "--raw") options.raw = true;
  if (flag == "--bytes" || flag == "--text") {
    const ValueAs as = flag == "--text" ? ValueAs::text : ValueAs::bytes;
    if (options.value_as != ValueAs::json_or_text && options.value_as != as)
      return wrong("--text and --bytes cannot be combined.");
    options.value_as = as;
  }
  if (flag == "--all") options.all = true;
  if (flag == "--csv" && !options.csv) options.csv = CsvStyle::exact;
  if (flag == "--spreadsheet") options.csv = CsvStyle::spreadsheet;
  if (flag == "--repair") options.repair = true;
  if (flag == "--partition") options.partition = *value;
  if (flag == "--stale") options.stale = true;
  if (flag == "--help") options.help = true;
  if (flag == "--version") options.version = true;
  if (flag == "--default") options.fallback = value;
  if (flag == "--state") options.state = *value;
  if (flag == "--exec") options.exec = *value;
  if (flag == "--check") options.check = *value;
  if (flag == "--every") {
    PTWOP_TRY(options.every_ms, milliseconds(flag, *value));
  }
  if ((flag == "--partition" || flag == "--state" || flag == "--exec" || flag == "--check") &&
      value->empty())
    return wrong(fmt::format("{} must not be empty.", flag));
  if (flag == "--keep") options.keep = value;
  if (flag == "--to") options.to = value;
  if (flag == "--yes") options.yes = true;
  if (flag == "--role") options.role = *value;
  if (flag == "--channel") options.channels.push_back(*value);
  if (flag == "--prefix") options.prefixes.push_back(*value);
  if (flag == "--write") options.write = true;
  if (flag == "--expires") {
    PTWOP_TRY(options.expires_ms, time_span(flag, *value, kExpiresDaysMax));
  }
  if (flag == "--hold") {
    PTWOP_TRY(options.hold_ms, time_span(flag, *value, kHoldDaysMax));
  }
  if (options.every_ms == 0U || options.expires_ms == 0U || options.hold_ms == 0U)
    return wrong(fmt::format("{} takes a value greater than 0.", flag));
  if (flag == "--sync") options.sync = value.value_or("any");
  if (flag == "--sync" && options.sync->empty())
    return wrong("--sync= takes a did:key; --sync alone means any peer.");
  if (flag == "--socket") options.socket = *value;
  if (flag == "--socket" && value->empty()) return wrong("--socket must not be empty.");
  if (flag == "--wait") {
    options.wait_ms = kWaitDefaultMs;
    if (value) {
      PTWOP_TRY(options.wait_ms, milliseconds(flag, *value));
    }
  }
  if (flag == "--timeout") {
    PTWOP_TRY(options.timeout_ms, milliseconds(flag, *value));
  }
  return {};
}

/// What to write for a flag that there is not.
std::string instead_of(std::string_view flag) {
  std::string name(flag.substr(2));
  std::ranges::replace(name, '-', '_');
  for (const rpc::Method& method : rpc::methods())
    if (std::ranges::find(method.params, name, &rpc::Param::name) != method.params.end())
      return fmt::format("A parameter is written without dashes: {}=…", name);
  return "Data that starts with dashes goes after --.";
}

}  // namespace

std::span<const Flag> flags() { return kFlags; }

std::span<const Flag> command_flags(std::string_view command) {
  return command == "load" ? load_flags() : std::span<const Flag>();
}

std::string_view csv_flag(const Options& options) {
  return options.csv == CsvStyle::spreadsheet ? "--spreadsheet" : "--csv";
}

std::string_view misplaced_flag(const Options& options, std::string_view command) {
  constexpr std::array<std::string_view, 5> kWithCsv = {"sql", "sql.query", "query.run", "load",
                                                        "dump"};
  if (options.csv && std::ranges::find(kWithCsv, command) == kWithCsv.end())
    return csv_flag(options);
  if (command != "sql" && !options.partition.empty()) return "--partition";
  if (command != "sql" && options.stale) return "--stale";
  if (command != "watch" && !options.state.empty()) return "--state";
  if (command != "watch" && !options.exec.empty()) return "--exec";
  if (command != "keep" && !options.check.empty()) return "--check";
  if (command != "keep" && command != "lock" && options.every_ms) return "--every";
  if (command != "system.backup" && options.keep) return "--keep";
  if (command != "lock" && options.hold_ms) return "--hold";
  if (command != "channel.revert" && options.to) return "--to";
  if (command != "channel.revert" && command != "gateway.open" && options.yes) return "--yes";
  if (command != "gateway.open" && options.write) return "--write";
  if (command != "gateway.open" && command != "token.add" && !options.prefixes.empty())
    return "--prefix";
  if (command != "token.add" && !options.role.empty()) return "--role";
  if (command != "token.add" && !options.channels.empty()) return "--channel";
  if (command != "token.add" && options.expires_ms) return "--expires";
  return "";
}

Result<Options> parse_options(std::span<const std::string> arguments) {
  Options options;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--") {
      for (++i; i < arguments.size(); ++i) options.words.push_back({arguments[i], true});
      break;
    }
    if (!argument.starts_with("--") && argument != "-h") {
      options.words.push_back({argument});
      continue;
    }
    const size_t equals = argument.find('=');
    const std::string name = argument == "-h" ? "--help" : argument.substr(0, equals);
    std::optional<std::string> value;
    if (equals != std::string::npos) value = argument.substr(equals + 1);
    const auto own = command_flags(options.words.empty() ? "" : options.words[0].text);
    const bool is_own = std::ranges::find(own, name, &Flag::name) != own.end();
    const auto known = is_own ? own : flags();
    const auto flag = std::ranges::find(known, name, &Flag::name);
    if (flag == known.end() && !own.empty())
      return wrong(fmt::format("Unknown flag {}. ptwopctl help {} lists the flags.", name,
                               options.words[0].text));
    if (flag == known.end())
      return wrong(fmt::format("Unknown flag {}. {}", name, instead_of(name)));
    if (flag->takes == Takes::nothing && value)
      return wrong(fmt::format("{} takes no value.", name));
    const bool to_lock = !options.words.empty() && options.words[0].text == "lock";
    if ((flag->takes == Takes::required || (name == "--wait" && to_lock)) && !value) {
      if (++i == arguments.size())
        return wrong(fmt::format("{} needs {} after it.", name, flag->value));
      value = arguments[i];
    }
    if (is_own)
      options.command_flags.emplace_back(name, value);
    else
      PTWOP_CHECK(apply(options, name, value));
  }
  if (options.json + options.raw + options.csv.has_value() > 1)
    return wrong(fmt::format("--json, --raw and {} cannot be combined.", csv_flag(options)));
  return options;
}

}  // namespace ptwop::ctl
