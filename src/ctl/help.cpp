#include "ctl/help.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <vector>

#include "ctl/arguments.h"
#include "ctl/schemas.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using rpc::Method;
using rpc::Param;

constexpr size_t kColumns = 100;

constexpr std::array kExtras = {
    Extra{"status", "status", "One screen: identity, Kubo, channels, peers, what is pending", ""},
    Extra{"doctor", "doctor",
          "Look for what keeps replicas from syncing, with a remedy for each finding",
          "Checks the daemon and its socket, Kubo, pubsub, p2p streams, clocks, disk space, peers, "
          "and each "
          "channel.\n"
          "Exits with 0 where all is well and with 1 where something was found."},
    Extra{
        "backup", "backup TO", "Back up the daemon's whole data folder while it runs",
        "The same as system backup. TO is a new folder, or that of the last backup: then only what "
        "is new\n"
        "is copied, and until that is complete the last backup stays usable. The private key is in "
        "it,\n"
        "unless it is kept out of the data folder: keep the backup as secret as that."},
    Extra{
        "restore", "restore FROM [DIR]", "Make a data folder from a backup",
        "Runs ptwopd --restore FROM, with --data DIR if DIR is given. The data folder must be "
        "missing,\n"
        "empty or without channels (what it has is kept in before-restore/ there), and no daemon "
        "may\n"
        "use it. Every file is held against its hash: if one is wrong it "
        "is\n"
        "named, and nothing is restored. In every channel the restored daemon goes on with new "
        "lists "
        "of\n"
        "its own, so that nothing it wrote after the backup is contradicted: that comes back from "
        "the\n"
        "other replicas. Do not start the original again."},
    Extra{
        "identity passphrase", "identity passphrase set|remove|export FILE [DIR]",
        "Put the private key, or a copy in a new file, under a passphrase, or it into clear",
        "Runs ptwopd --set-passphrase or --remove-passphrase, with --data DIR if DIR is given, "
        "while no\n"
        "daemon uses the folder. It asks on the terminal; ptwopd itself also reads passphrases "
        "from file\n"
        "descriptors. From then on ptwopd asks at its start, or reads the systemd credential\n"
        "ptwop-passphrase or --passphrase-fd.\n\n"
        "export runs ptwopd --export-identity, beside a running daemon too: the new file FILE has "
        "a\n"
        "passphrase of its own, and the data folder's key stays as it is."},
    Extra{"call", "call METHOD [JSON|@file|-]",
          "Call a method with parameters as JSON (an object or a list)",
          "The result is printed as JSON, whatever standard output is."},
    Extra{"batch", "batch", "Run the requests on standard input, one a line, over one connection",
          "A line is a command without `ptwopctl` (kv put notes a 1), quoted as in a shell, or a "
          "JSON object\n"
          "{\"method\":…,\"params\":…}, with an \"id\" if you like. A quoted text may go over "
          "several lines. Empty\n"
          "lines and lines that start with # are skipped. Up to 64 requests are under way at once; "
          "each sees what the lines before it "
          "did: writes\n"
          "are pipelined with writes, reads with reads.\n"
          "Every request is answered by one line of JSON-RPC, in order, with its own \"id\" or "
          "else the\n"
          "number of its line. Exits with 1 if any of them failed."},
    Extra{
        "watch", "watch CHANNEL [prefix=P] [since=now] [--state FILE] [--exec CMD]",
        "Print each change of a channel, one a line, as it comes",
        "First all that is there, unless since=now. FILE keeps how far it came: started again, it "
        "goes\n"
        "on from there. CMD runs in a shell after changes, several together: it may run once too "
        "often,\n"
        "never too seldom, and where it fails it runs again. {\"anew\":true} says that all there "
        "is "
        "follows\n"
        "once more: forget what you had."},
    Extra{"keep", "keep CHANNEL ID @FILE [--check CMD] [--every SEC]",
          "Hold a document as long as this runs, and CMD succeeds: a registry",
          "The same as doc put with held=true, over a connection that stays open; put again when "
          "the daemon\n"
          "was away. CMD runs in a shell, at first and every SEC seconds; where it fails, or takes "
          "longer, the\n"
          "document is deleted until it succeeds."},
    Extra{
        "lock", "lock CHANNEL NAME [--hold TIME] -- CMD [ARG …]",
        "Run CMD while holding a lock: on one machine at a time",
        "The lock is of a raft channel, and is renewed while CMD runs. If it is lost all the\n"
        "same, CMD is ended: SIGTERM, and SIGKILL 5 s later. PTWOP_LOCK_TOKEN, in CMD's\n"
        "environment, rises with every holder: what CMD writes to can refuse a lower one than it\n"
        "has seen.\n\n"
        "--wait 30s waits so long for the lock; without it, not at all.\n"
        "--hold 10m (500ms, 30s, 2h, 1d) keeps the lock for so long from the start, though CMD\n"
        "ends sooner: a job that cron starts on several machines runs on one of them, also where\n"
        "their clocks differ, but by less.\n\n"
        "Exits as CMD does, or with 75 where somebody else has the lock, and with 124 where it\n"
        "was lost."},
    Extra{
        "sql", "sql CHANNEL [SQL] [--partition NAME]",
        "A shell for the databases of a channel, as sqlite3 has one",
        "With SQL, and where standard input is no terminal, it runs the statements there up to "
        "the first\n"
        "mistake, which it names with its line: ptwopctl sql shop < file.sql. What has rows prints "
        "them, by\n"
        "--csv, --spreadsheet and --raw too. A line that begins with a dot is a command: .help "
        "lists them.\n\n"
        "What stands between BEGIN and COMMIT is written at COMMIT, all of it or nothing. At the "
        "terminal\n"
        "each statement is tried before, on what is there then: nobody waits for somebody who "
        "types.\n\n"
        "A script is UTF-8 or UTF-16, with LF, CRLF or CR line ends. Bytes inside quotes are kept\n"
        "exactly. `.import FILE TABLE` loads a CSV file; `.import --help` lists its options.\n\n"
        "A channel that is called like one of the commands below: ptwopctl sql channel=exec"},
    Extra{
        "page", "page", "Open the daemon's page in a browser, signed in",
        "Prints a link that is good once, for a minute, and opens it where there is a desktop. The "
        "daemon\n"
        "needs an HTTP door: ptwopd --http 127.0.0.1:8421."},
    Extra{"help", "help [NOUN [VERB]]", "Help for all, for a noun, or for one command", ""},
    Extra{"completion", "completion bash|zsh|fish", "Print a completion script for a shell",
          "bash:  source <(ptwopctl completion bash)\n"
          "zsh:   source <(ptwopctl completion zsh)\n"
          "fish:  ptwopctl completion fish | source"},
};

constexpr std::string_view kDurationRule =
    "A DURATION (every parameter whose name ends in _ms) is milliseconds, or a whole number with a "
    "unit: 500ms, 90s, 10m, 12h, 30d. Inside JSON it is always milliseconds.";

constexpr std::array<std::string_view, 8> kArgumentRules = {
    "name=value sets that parameter; all other words fill, in order, those that were not set by "
    "name. Only the command's own parameters count as names: the key a=b is a key. What is nearly "
    "such a name is refused.",
    "Give the optional parameters of a write by name. A word without a name still fills the next "
    "one, with a warning on standard error: `kv put notes title Chapter 12` sets ttl_ms=12. The "
    "NAME "
    "in `channel join ADDRESS NAME` and `channel import FILE NAME` causes no warning.",
    kDurationRule,
    "Texts (channels, keys, ids) are taken as they are: the key 123 is the text 123. A value is "
    "JSON where it would be shown again as it was typed (42, true, {\"a\":1}), else text (1.10, "
    "007); '\"123\"' and --text 123 are the text 123. JSON with a mistake in it is refused.",
    "Where a value or JSON is asked for, @FILE stands for a file's content and - for standard "
    "input, without its last line end. It is text in UTF-8, or in UTF-16 with a byte-order mark, "
    "and its lines may end as on Windows.",
    "With --bytes the value is sent as bytes, exactly as given; get it back with --raw.",
    "After -- every word is data: no flag, no name=, no @FILE, no -. Write `kv put notes key "
    "--text -- \"$text\"` in scripts.",
    "A result is a table or fields on a terminal, and one line of JSON in a pipe or with --json.",
};

constexpr std::array<std::string_view, 8> kExitCodes = {
    "0  done",
    "1  the daemon answered with an error (doctor: found something; batch: a request failed; "
    "--csv: rows are missing)",
    "2  the daemon cannot be reached, or did not answer in time",
    "3  wrong usage: nothing was sent",
    "4  there is no such key, entry or document",
    "5  another version is there than if_version said: nothing was written",
    "75  lock: somebody else has it, nothing was run",
    "124  lock: it was lost while the command ran",
};

std::string_view noun_of(const Method& method) {
  return method.name.substr(0, method.name.find('.'));
}

/// Rows of two columns.
std::string rows_of(const std::vector<std::pair<std::string, std::string>>& rows) {
  size_t first = 0;
  for (const auto& [left, right] : rows) first = std::max(first, std::min<size_t>(width(left), 50));
  std::string out;
  for (const auto& [left, right] : rows) {
    const size_t blanks = first - std::min(first, width(left));
    out += fmt::format("  {}{}  {}\n", left, std::string(blanks, ' '),
                       wrapped(right, kColumns, first + 4));
  }
  return out;
}

std::string overview() {
  std::string out =
      "ptwopctl: talk to ptwopd, a database beside your Kubo (IPFS) node\n\n"
      "Usage: ptwopctl NOUN VERB [VALUE … | NAME=VALUE …] [FLAG …]\n";
  std::vector<std::pair<std::string, std::string>> rows;
  for (const Extra& extra : kExtras) rows.emplace_back(extra.usage, extra.summary);
  out += "\n" + rows_of(rows);
  rows.clear();
  for (const Method& method : rpc::methods()) rows.emplace_back(words_of(method), method.summary);
  out += "\n" + rows_of(rows);
  rows.clear();
  for (const Flag& flag : flags())
    rows.emplace_back(flag.takes == Takes::nothing ? std::string(flag.name)
                      : flag.takes == Takes::optional
                          ? fmt::format("{}[={}]", flag.name, flag.value)
                          : fmt::format("{} {}", flag.name, flag.value),
                      flag.summary);
  out += "\nFlags:\n" + rows_of(rows) + "\nArguments:\n";
  for (const std::string_view rule : kArgumentRules)
    out += "  " + wrapped(rule, kColumns, 2) + '\n';
  out += "\nExit codes:\n";
  for (const std::string_view code : kExitCodes) out += fmt::format("  {}\n", code);
  return out + "\nptwopctl help NOUN VERB tells parameters, defaults, errors, and an example.\n";
}

std::string extra_help(const Extra& extra) {
  return fmt::format("ptwopctl {}\n\n{}.\n{}{}{}", extra.usage, extra.summary,
                     extra.details.empty() ? "" : "\n", extra.details,
                     extra.details.empty() ? "" : "\n");
}

}  // namespace

std::span<const Extra> extras() { return kExtras; }
const Extra* find_extra(std::string_view name) {
  const auto found = std::ranges::find(kExtras, name, &Extra::name);
  return found == kExtras.end() ? nullptr : found;
}
std::span<const std::string_view> argument_rules() { return kArgumentRules; }
std::span<const std::string_view> exit_codes() { return kExitCodes; }

std::string wrapped(std::string_view text, size_t columns, size_t indent) {
  std::string out;
  size_t used = indent;
  while (!text.empty()) {
    const size_t end = std::min(text.find(' '), text.size());
    const std::string_view word = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    const size_t size = width(word);
    if (used > indent && used + 1 + size > columns) {
      out += '\n' + std::string(indent, ' ');
      used = indent;
    } else if (used > indent) {
      out += ' ';
      ++used;
    }
    out += word;
    used += size;
  }
  return out;
}

std::string presence(const Param& param) {
  if (param.required) return "required";
  return param.fallback.empty() ? "optional" : fmt::format("default {}", param.fallback);
}

std::string takes(const Method& method, const Param& param) {
  const auto choices = Schemas::get().choices(method.name, param.name);
  return choices.empty() ? std::string(type_name(argument_type(param)))
                         : fmt::format("{}", fmt::join(choices, "|"));
}

std::string channel_create_line() {
  const auto types = Schemas::get().choices("channel.create", "type");
  return fmt::format("ptwopctl channel create NAME {}", fmt::join(types, "|"));
}

std::string method_help(const Method& method) {
  const Schemas& schemas = Schemas::get();
  std::string out = fmt::format("{}\n\n{}.", usage_of(method), method.summary);
  if (const std::string_view more = schemas.description(method.name); !more.empty())
    out += ' ' + std::string(more);
  out = out.substr(0, out.find("\n\n") + 2) +
        wrapped(out.substr(out.find("\n\n") + 2), kColumns, 0) + '\n';
  std::vector<std::pair<std::string, std::string>> rows;
  for (const Param& param : method.params)
    rows.emplace_back(
        fmt::format("{:<10} {:<15} {:<17}", param.name, takes(method, param), presence(param)),
        std::string(param.summary) +
            (param.type == rpc::ParamType::moment
                 ? ": 10m, 2h or 30d ago, or at \"2026-12-19 14:00\" by the clock here"
                 : ""));
  if (!rows.empty()) out += "\nParameters:\n" + rows_of(rows);
  if (std::ranges::find(method.params, rpc::ParamType::span, argument_type) != method.params.end())
    out += '\n' + wrapped(kDurationRule, kColumns, 0) + '\n';
  const auto members = schemas.result_members(method.name);
  out += fmt::format("\nRole needed: {}\nResult: {}\n", rpc::role_name(method.role),
                     members.empty() ? "nothing" : fmt::format("{}", fmt::join(members, ", ")));
  rows.clear();
  for (const ErrorText& error : schemas.errors(method.name))
    rows.emplace_back(fmt::format("{:>6} {}", error.code, error.kind), error.message);
  if (!rows.empty()) out += "\nErrors:\n" + rows_of(rows);
  for (const Example& example : schemas.examples(method.name))
    out += fmt::format("\nExample: {}\n  $ ptwopctl {}\n  {}\n", example.name,
                       command_line(method, example.params),
                       cut(clean_json(to_json(example.result)), 400));
  return out;
}

Result<std::string> help_text(std::span<const std::string_view> words) {
  if (words.empty()) return overview();
  std::vector<std::pair<std::string, std::string>> rows;
  for (const Method& method : rpc::methods())
    if (noun_of(method) == words[0]) rows.emplace_back(usage_of(method).substr(9), method.summary);
  if (const Extra* extra = find_extra(words[0]); extra && (rows.empty() || words.size() == 1))
    return extra_help(*extra) + (rows.empty() ? "" : '\n' + rows_of(rows));
  if (words.size() > 1)
    if (const Extra* extra = find_extra(fmt::format("{} {}", words[0], words[1])))
      return extra_help(*extra);
  std::vector<Word> command;
  for (const std::string_view word : words) command.push_back({std::string(word)});
  if (command.size() == 1) {
    for (const Extra& extra : kExtras)
      if (extra.name.starts_with(fmt::format("{} ", words[0])))
        rows.emplace_back(extra.usage, extra.summary);
    if (!rows.empty()) return rows_of(rows);
  }
  PTWOP_TRY(const Method* method, find_command(command));
  return method_help(*method);
}

}  // namespace ptwop::ctl
