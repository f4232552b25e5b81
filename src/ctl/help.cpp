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
    Extra{"status", "status", "Show the identity, Kubo connection, channels and pending work", ""},
    Extra{"doctor", "doctor", "Diagnose replication problems and suggest a remedy for each",
          "Checks the daemon and its socket, Kubo, pubsub, p2p streams, clocks, disk space, peers\n"
          "and each channel. Exits with 0 if there is no problem, and with 1 otherwise.\n\n"
          "See manual/troubleshoot.md."},
    Extra{"backup", "backup TO [--keep N]", "Back up the data folder while the daemon runs",
          "Same as `system backup`. TO is a new folder or a previous backup. A previous backup is\n"
          "updated incrementally, and stays usable until the update is complete.\n\n"
          "--keep N keeps the newest N generations, which share unchanged files. The folder\n"
          "remembers N. Each older generation is a file TO/BACKUP-TIME-NUMBER.\n\n"
          "The backup contains the private key, unless that is stored outside the data folder.\n"
          "Protect the backup as you protect the key. See manual/backup.md."},
    Extra{
        "restore", "restore FROM [DIR]", "Restore a data folder from a backup",
        "Runs ptwopd --restore FROM, with --data DIR if DIR is given. The data folder must be\n"
        "missing, empty or without channels, and no daemon may be using it. Existing files are\n"
        "moved to its subfolder before-restore/.\n\n"
        "FROM is a backup folder, or one of its BACKUP-* files for an older generation.\n\n"
        "Every file is verified against its hash. If one is corrupt, it is named and nothing is\n"
        "restored.\n\n"
        "The restored daemon starts a new log in each channel, so its writes cannot conflict with\n"
        "those it made after the backup. It fetches those from the other replicas. Do not start\n"
        "the original daemon again. See manual/recover.md."},
    Extra{"repair", "repair [DIR]", "Check the data folder, and repair it if it is damaged",
          "Verifies every file. If one is damaged, the daemon copies the readable data into a new\n"
          "database, and fetches the rest from Kubo and from the other members. It serves no\n"
          "requests meanwhile. The damaged files are kept. Exits with 1 if a problem remains.\n\n"
          "With DIR, runs ptwopd --repair --data DIR, for a daemon that is stopped.\n"
          "See manual/repair.md."},
    Extra{
        "identity passphrase", "identity passphrase set|remove|export FILE [DIR]",
        "Set or remove the private key's passphrase, or export an encrypted copy",
        "set and remove run ptwopd --set-passphrase or --remove-passphrase, with --data DIR if\n"
        "DIR is given. Stop the daemon first. The passphrase is read from the terminal; to pass\n"
        "it on a file descriptor, run ptwopd directly. Once a passphrase is set, ptwopd reads it\n"
        "at startup from --passphrase-fd, the systemd credential ptwop-passphrase or the\n"
        "terminal.\n\n"
        "export runs ptwopd --export-identity, and works while the daemon runs. It writes the key\n"
        "to the new file FILE under a separate passphrase. The key in the data folder is\n"
        "unchanged. See manual/keys.md."},
    Extra{"call", "call METHOD [JSON|@file|-]",
          "Call a method with JSON parameters (an object or an array)",
          "The result is always printed as JSON, even on a terminal."},
    Extra{
        "batch", "batch", "Run requests from standard input, one per line, over one connection",
        "Each line is a command without `ptwopctl` (kv put notes a 1), quoted as in a shell, or a\n"
        "JSON object {\"method\":…,\"params\":…} with an optional \"id\". A quoted string may\n"
        "span several lines. Empty lines and lines that start with # are skipped.\n\n"
        "Up to 64 requests are in flight at once. Each sees the effects of earlier lines, because\n"
        "writes are pipelined only with writes, and reads only with reads.\n\n"
        "Prints one JSON-RPC response per request, in order. Its \"id\" is the request's, or else\n"
        "the line number. Exits with 1 if any request failed."},
    Extra{"watch", "watch CHANNEL [prefix=P] [since=now] [--state FILE] [--exec CMD]",
          "Follow a channel and print each change on one line",
          "Prints the current contents first, unless since=now is given. The line {\"anew\":true}\n"
          "is a reset: discard your copy, because the full contents follow again.\n\n"
          "--state saves the position in FILE, so that a restarted watch resumes there.\n\n"
          "--exec runs CMD in a shell at least once after each group of changes, and retries it\n"
          "until it succeeds. Terminating watch also ends a running CMD. See manual/changes.md."},
    Extra{"keep", "keep CHANNEL ID @FILE [--check CMD] [--every SEC]",
          "Maintain an ephemeral document, such as a service registration",
          "Runs `doc put` with held=true and keeps the connection open. The document exists while\n"
          "this command runs, also across a restart of the daemon. If it is deleted, keep says so\n"
          "and writes it again. With ttl_ms, keep writes it again before it expires.\n\n"
          "--check runs CMD in a shell at startup and every SEC seconds. If CMD fails or takes\n"
          "longer than SEC, the document is deleted until CMD succeeds again. See\n"
          "manual/recipes.md."},
    Extra{
        "lock", "lock CHANNEL NAME [--hold TIME] -- CMD [ARG …]",
        "Run CMD while holding a distributed lock",
        "Acquires the lock NAME in a raft channel and renews it while CMD runs. If it cannot be\n"
        "renewed, or ptwopctl is killed, CMD and its descendants get SIGTERM, and SIGKILL up to\n"
        "5 s later, before the lock can expire.\n\n"
        "Only the fencing token in PTWOP_LOCK_TOKEN protects against a frozen CMD or machine. It\n"
        "increases with each holder, so a resource that CMD writes to can reject a token lower\n"
        "than one it has seen.\n\n"
        "--every SEC renews the lock at least that often. It expires after three times SEC.\n\n"
        "--wait 30s waits up to that long for the lock. The default is not to wait.\n\n"
        "--hold 10m (or 500ms, 30s, 2h, 1d) holds the lock for at least that long, even if CMD\n"
        "exits sooner. A cron job on several machines then runs on only one, provided that their\n"
        "clocks differ by less than that time.\n\n"
        "Exits with CMD's exit code, with 75 if another client holds the lock, or with 124 if the\n"
        "lock was lost. See manual/recipes.md."},
    Extra{
        "sql", "sql CHANNEL [SQL] [--partition NAME] [--stale]",
        "Open a SQL shell, or run a script, on a sql channel",
        "The shell is modelled on sqlite3. Lines that begin with a dot are commands: .help lists\n"
        "them, and `.import --help` explains how to load a CSV file.\n\n"
        "If SQL is given, or standard input is not a terminal, the statements run as a script:\n"
        "ptwopctl sql shop < file.sql. A script stops at the first error and reports its line.\n"
        "--csv, --spreadsheet and --raw set the format of rows. A script may be UTF-8 or UTF-16,\n"
        "with LF, CRLF or CR line ends. In a CRLF script, a line end in a string becomes LF.\n\n"
        "BEGIN, or a SAVEPOINT outside a transaction, starts a transaction. It commits atomically\n"
        "and may change up to 320 MiB. In a script, its queries print their rows, and commands\n"
        "such as .tables see its uncommitted changes. If it has to run again after rows were\n"
        "printed, it commits only if it returns the same rows. At a terminal, each statement is\n"
        "tried against the current data and COMMIT runs them all again, so no lock is held while\n"
        "you type.\n\n"
        "With --stale, or after .stale on, queries outside a transaction need no quorum. They "
        "read\n"
        "this replica's copy, which may be out of date.\n\n"
        "Foreign keys are on by default. PRAGMA foreign_keys=OFF turns them off for the\n"
        "connection, even inside a transaction. DROP TABLE never cascades.\n\n"
        "`sqlite3 x.db .dump | ptwopctl sql CHANNEL` loads a dump as one transaction. For a\n"
        "larger database, or one with a contentless FTS5 table, use `sql import`.\n\n"
        "If a channel has the same name as a command below, write: ptwopctl sql channel=exec\n\n"
        "See manual/sql-shell.md, manual/sql.md and manual/sql-import.md."},
    Extra{
        "load", "load CHANNEL FILE [--key COLUMN]",
        "Load CSV or JSON Lines into a kv, doc, log or count channel",
        "FILE may be - for standard input. It is CSV with --csv or --spreadsheet, or if its name\n"
        "ends in .csv or .tsv. Otherwise it is JSON Lines.\n\n"
        "One field of each row is the key, and the others form the value. A log stores the whole\n"
        "row, and a counter grows by the field `value`. The output of `dump` is recognized.\n\n"
        "A CSV column holds numbers, booleans or JSON if all its cells convert without loss, and\n"
        "otherwise text. --text makes all columns text. An empty cell leaves its field out.\n\n"
        "The whole file is checked first. A bad row is named by its line, nothing is written, and\n"
        "the exit code is 3. If the writing is interrupted, repeat the command. A log or count\n"
        "channel does not add the same file's rows twice within a day, unless --label differs.\n\n"
        "See manual/load.md."},
    Extra{"dump", "dump CHANNEL [--csv|--spreadsheet]",
          "Print a kv, owned, doc, log or count channel as JSON Lines or CSV",
          "JSON Lines is the default, and `load` restores it exactly, with expiry times. Log\n"
          "entries get new IDs. In CSV, each field of the values is a column.\n\n"
          "A dump is not a snapshot: it may include writes that are made while it runs. If it is\n"
          "incomplete, the exit code is not 0. See manual/load.md."},
    Extra{"page", "page", "Open the web console in a browser, signed in",
          "Prints a single-use link that is valid for one minute, and opens it if a desktop is\n"
          "available. The daemon's HTTP server must be enabled: ptwopd --http 127.0.0.1:8421. See\n"
          "manual/console.md."},
    Extra{"help", "help [NOUN [VERB]]", "Show help for all commands, a group or one command", ""},
    Extra{"completion", "completion bash|zsh|fish", "Print a completion script for a shell",
          "bash:  source <(ptwopctl completion bash)\n"
          "zsh:   source <(ptwopctl completion zsh)\n"
          "fish:  ptwopctl completion fish | source"},
};

constexpr std::string_view kDurationRule =
    "A DURATION (every parameter whose name ends in _ms) is a number of milliseconds, or a whole "
    "number with a unit: 500ms, 90s, 10m, 12h, 30d. Inside JSON it is always milliseconds.";

constexpr std::array<std::string_view, 8> kArgumentRules = {
    "name=value sets a parameter by name. Other arguments fill the remaining parameters in order. "
    "Only the command's own parameter names are recognized, so a=b can be a key. A likely "
    "misspelling of a parameter name is rejected.",
    "Give the optional parameters of a write by name. A word without a name still fills the next "
    "one, with a warning on standard error: `kv put notes title Chapter 12` sets ttl_ms=12. The "
    "NAME "
    "in `channel join ADDRESS NAME` and `channel import FILE NAME` causes no warning.",
    kDurationRule,
    "Channels, keys and ids are always strings: the key 123 is the string 123. A value is parsed "
    "as JSON if it would print exactly as typed (42, true, {\"a\":1}), and is a string otherwise "
    "(1.10, 007). To store the string 123, write '\"123\"' or --text 123. Malformed JSON is "
    "rejected.",
    "For a value or a JSON parameter, @FILE reads a file and - reads standard input, without the "
    "final newline. The input must be UTF-8, or UTF-16 with a byte-order mark. Windows line ends "
    "are accepted.",
    "With --bytes the value is sent as binary data, unchanged. Read it back with --raw.",
    "After --, every argument is literal data: flags, name=, @FILE and - are not interpreted. In "
    "scripts, write `kv put notes key --text -- \"$text\"`.",
    "Results are printed as a table or as fields on a terminal, and as one line of JSON in a pipe "
    "or with --json.",
};

constexpr std::array<std::string_view, 8> kExitCodes = {
    "0  success",
    "1  the daemon returned an error (doctor: found a problem; batch: a request failed; --csv, "
    "dump: "
    "rows are missing)",
    "2  the daemon is unreachable or did not respond in time",
    "3  usage error: nothing was sent (load: the file was refused, and nothing was written)",
    "4  the key, entry or document was not found",
    "5  the current version does not match if_version: nothing was written",
    "75  lock: another client holds the lock, so the command was not run",
    "124  lock: the lock was lost while the command ran",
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

/// The commands that a new user needs first, with summaries short enough for one line.
constexpr std::array<std::pair<std::string_view, std::string_view>, 10> kFirstCommands = {{
    {"status", "Show the state of the daemon and its channels"},
    {"channel create NAME TYPE", "Create a channel (a replicated data set)"},
    {"channel list", "List this daemon's channels"},
    {"kv put CHANNEL KEY VALUE", "Write a key"},
    {"kv get CHANNEL KEY", "Read a key"},
    {"kv list CHANNEL", "List keys and values"},
    {"sql CHANNEL", "Open a SQL shell on a sql channel"},
    {"channel invite CHANNEL ROLE", "Create a ticket that lets another machine join"},
    {"channel join TICKET NAME", "Join a channel from another machine"},
    {"doctor", "Diagnose replication problems"},
}};

/// A section of the overview. A command is listed under the task that names it in full, or else
/// under the task that names its first word, or else under the last task.
struct Task {
  std::string_view title;
  std::array<std::string_view, 12> commands;
};

constexpr std::array kTasks = {
    Task{"Manage channels", {"channel"}},
    Task{"Share channels and manage access",
         {"channel invite", "channel join", "channel grant", "channel revoke", "channel adopt",
          "channel members", "channel rekey", "member", "identity", "token", "gateway"}},
    Task{"Read and write eventually consistent data",
         {"kv", "owned", "doc", "log", "count", "keep"}},
    Task{"Read and write strongly consistent keys and locks", {"raft", "lock"}},
    Task{"Use SQL", {"sql", "query"}},
    Task{"Move data in and out", {"load", "dump"}},
    Task{"Follow changes and replication",
         {"watch", "channel changes", "channel clock", "channel wait"}},
    Task{"Manage voters", {"raft status", "raft add", "raft remove"}},
    Task{"Back up and recover",
         {"backup", "restore", "repair", "system backup", "system repair", "channel export",
          "channel import", "channel verify", "channel revert", "raft restore", "raft aside"}},
    Task{"Operate the daemon", {"status", "doctor", "page", "system"}},
    Task{"Scripting and help", {}},
};

const Task& task_of(std::string_view command) {
  for (const std::string_view name : {command, command.substr(0, command.find(' '))})
    for (const Task& task : kTasks)
      if (std::ranges::find(task.commands, name) != task.commands.end()) return task;
  return kTasks.back();
}

std::string flags_section(std::span<const Flag> list) {
  std::vector<std::pair<std::string, std::string>> rows;
  for (const Flag& flag : list)
    rows.emplace_back(flag.takes == Takes::nothing ? std::string(flag.name)
                      : flag.takes == Takes::optional
                          ? fmt::format("{}[={}]", flag.name, flag.value)
                          : fmt::format("{} {}", flag.name, flag.value),
                      flag.summary);
  return rows.empty() ? "" : "\nFlags:\n" + rows_of(rows);
}

std::string overview() {
  std::string out =
      "ptwopctl: the command-line client for PtwopDB\n\n"
      "Usage: ptwopctl NOUN VERB [VALUE … | NAME=VALUE …] [FLAG …]\n";
  std::vector<std::pair<std::string, std::string>> rows(kFirstCommands.begin(),
                                                        kFirstCommands.end());
  out += "\nGetting started:\n" + rows_of(rows);
  for (const Task& task : kTasks) {
    rows.clear();
    for (const Extra& extra : kExtras)
      if (&task_of(extra.name) == &task) rows.emplace_back(extra.name, extra.summary);
    for (const Method& method : rpc::methods())
      if (&task_of(words_of(method)) == &task) rows.emplace_back(words_of(method), method.summary);
    out += fmt::format("\n{}:\n{}", task.title, rows_of(rows));
  }
  out += flags_section(flags()) + "\nArguments:\n";
  for (const std::string_view rule : kArgumentRules)
    out += "  " + wrapped(rule, kColumns, 2) + '\n';
  out += "\nExit codes:\n";
  for (const std::string_view code : kExitCodes) out += fmt::format("  {}\n", code);
  return out +
         fmt::format(
             "\nptwopctl help COMMAND shows a command's parameters, errors and examples.\n{}\n",
             kManualLocation);
}

std::string extra_help(const Extra& extra) {
  return fmt::format("ptwopctl {}\n\n{}.\n{}{}{}{}", extra.usage, extra.summary,
                     extra.details.empty() ? "" : "\n", extra.details,
                     extra.details.empty() ? "" : "\n", flags_section(command_flags(extra.name)));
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
                 ? ": 10m, 2h or 30d ago, or at \"2026-12-19 14:00\" in local time"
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
