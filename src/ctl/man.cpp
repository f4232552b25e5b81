#include "ctl/man.h"

#include <fmt/format.h>

#include "base/settings.h"
#include "ctl/arguments.h"
#include "ctl/help.h"
#include "ctl/schemas.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using rpc::Method;

constexpr std::string_view kCtlDescription =
    ".SH DESCRIPTION\n"
    "PtwopDB is a replicated, end\\-to\\-end encrypted database that runs beside a Kubo (IPFS) "
    "node.\n"
    "\\fBptwopd\\fP(8) stores and replicates the data.\n"
    "\\fBptwopctl\\fP sends it a request and prints the response.\n"
    "Data goes to standard output, and messages to standard error.\n";

constexpr std::string_view kCtlExamples =
    ".SH EXAMPLES\n.nf\n"
    "ptwopctl channel create notes kv\n"
    "ptwopctl kv put notes greeting hello\n"
    "ptwopctl kv put notes version \\-\\-text \\-\\- \"$version\"\n"
    "ptwopctl kv get notes greeting \\-\\-raw\n"
    "ptwopctl kv get notes color \\-\\-raw \\-\\-default blue\n"
    "ptwopctl kv put notes photo \\-\\-bytes @photo.jpg\n"
    "ptwopctl kv put notes session 'two words' ttl_ms=10m\n"
    "ptwopctl count add visits by=5\n"
    "ptwopctl log list journal \\-\\-all\n"
    "printf '%s\\en' 'kv put notes a 1' 'kv put notes b 2' | ptwopctl batch\n"
    "ptwopctl load people people.csv \\-\\-key email\n"
    "ptwopctl dump people > people.jsonl\n"
    "ptwopctl watch config \\-\\-state ~/.config.at \\-\\-exec 'systemctl reload web'\n"
    "ptwopctl keep services web @web.json \\-\\-check 'curl \\-fso /dev/null "
    "http://localhost:8080'\n"
    "ptwopctl lock seats nightly \\-\\-hold 10m \\-\\- /usr/local/bin/nightly\n"
    "ptwopctl sql shop 'select name from people' \\-\\-csv\n"
    "ptwopctl query 'select key, value from notes' \\-\\-spreadsheet > notes.csv\n"
    "ptwopctl sql shop .dump > shop.sql\n"
    "ptwopctl call kv.put '{\"channel\":\"notes\",\"key\":\"k\",\"value\":null}'\n.fi\n";

constexpr std::string_view kCtlFiles =
    ".SH ENVIRONMENT\n.TP\n.B PTWOP_SOCKET\n"
    "The daemon's socket, unless \\fB\\-\\-socket\\fP is given.\n"
    ".TP\n.B PTWOP_DATA\nThe daemon's data folder; its rpc.sock is tried last.\n"
    ".TP\n.B TMPDIR\nWhere \\fBload\\fP keeps its copy of a pipe (default /var/tmp).\n"
    ".SH FILES\n"
    "Without \\fB\\-\\-socket\\fP and \\fBPTWOP_SOCKET\\fP the first of these sockets that accepts "
    "a connection is used:\n"
    ".I $XDG_RUNTIME_DIR/ptwop/rpc.sock\n(without that variable, as under cron,\n"
    ".I /run/user/UID/ptwop/rpc.sock\\fR),\n.I /run/ptwop/rpc.sock\\fR,\n"
    ".I $XDG_STATE_HOME/ptwop/rpc.sock\n(by default\n"
    ".I ~/.local/state/ptwop/rpc.sock\\fR),\n.I /var/lib/ptwop/rpc.sock\\fR.\n"
    ".PP\n"
    "Lines typed in the \\fBptwopctl sql\\fP shell, except those that begin with a space, are "
    "saved in\n"
    ".I $XDG_STATE_HOME/ptwopctl/sql_history\n(by default\n"
    ".I ~/.local/state/ptwopctl/sql_history\\fR).\n";

constexpr std::string_view kDaemon =
    ".SH SYNOPSIS\n.B ptwopd\n"
    "[\\fIOPTION\\fP ...]\n"
    ".SH DESCRIPTION\n"
    "\\fBptwopd\\fP stores channels (logs, counters, key\\-value maps, documents and SQL "
    "databases) on this machine, replicates them through Kubo, and serves newline\\-delimited "
    "JSON\\-RPC 2.0 on a unix socket. It runs in the foreground and logs to standard error. It "
    "also runs without Kubo, and catches up when Kubo is available. While a quorum is unreachable, "
    "\\fBraft\\fP and \\fBsql\\fP channels allow only stale reads.\n"
    ".PP\n"
    "An option that is listed with a variable can also be set in the environment and, except for "
    "\\fB\\-\\-config\\fP, in the configuration file. Flags override the environment, which "
    "overrides the file.\n";

constexpr std::string_view kDaemonOperation =
    ".SH KUBO\n"
    "Replication needs Kubo's p2p streams (ipfs config \\-\\-json "
    "Experimental.Libp2pStreamMounting true) or its pubsub (ipfs config \\-\\-json Pubsub.Enabled "
    "true). Streams are faster. Restart Kubo after changing either setting. Do not expose Kubo's "
    "API to the network: it gives full control of the node.\n"
    ".SH SIGNALS\n.TP\n.B SIGTERM\\fR, \\fBSIGINT\nShut down cleanly within five seconds.\n"
    ".TP\n.B SIGHUP\n"
    "Reload the log level, the client rules and Kubo's secret, and update the socket's group "
    "access to match its folder's mode. If the configuration file is invalid, nothing changes.\n"
    ".SH EXIT STATUS\n.TP\n0\nstopped on request\n.TP\n"
    "64\nusage error\n.TP\n73\ndata folder or socket in use\n"
    ".TP\n78\ninvalid configuration\n.TP\n1\nany other error\n"
    ".SH PROTOCOL\n"
    "Parameters are passed by name or by position. Those in brackets below are optional. "
    "rpc.discover returns the full OpenRPC document.\n";

std::string header(std::string_view name, int section, std::string_view summary) {
  return fmt::format(".TH {} {} \"\" \"PtwopDB {}\" \"PtwopDB\"\n.SH NAME\n{} \\- {}\n",
                     upper(name), section, roff(PTWOP_VERSION), name, roff(summary));
}

std::string flag_items(std::span<const Flag> list) {
  std::string out;
  for (const Flag& flag : list) {
    out += fmt::format(".TP\n\\fB{}\\fP", roff(flag.name));
    if (flag.takes == Takes::optional) out += fmt::format("[=\\fI{}\\fP]", roff(flag.value));
    if (flag.takes == Takes::required) out += fmt::format(" \\fI{}\\fP", roff(flag.value));
    out += '\n' + roff(flag.summary) + ".\n";
  }
  return out;
}

std::string setting_items() {
  std::string out = ".SH OPTIONS\n";
  for (const Setting& setting : kSettings) {
    out += fmt::format(".TP\n\\fB\\-\\-{}\\fP", roff(setting.name));
    if (!setting.value.empty()) out += fmt::format(" \\fI{}\\fP", setting.value);
    if (setting.form != Setting::flag_only) out += fmt::format(" (\\fB{}\\fP)", setting.variable());
    out += '\n' + roff(setting.help) + '\n';
  }
  return out +
         ".TP\n\\fB\\-\\-version\\fP, \\fB\\-\\-help\\fP\nPrint the version, or help, and exit.\n";
}

/// "Set a key. Answers when it is durable here."
std::string about(const Method& method) {
  std::string out = std::string(method.summary) + '.';
  if (const std::string_view more = Schemas::get().description(method.name); !more.empty())
    out += ' ' + std::string(more);
  return out;
}

std::string parameter_items(const Method& method) {
  std::string out;
  for (const rpc::Param& param : method.params)
    out += fmt::format(".br\n\\fI{}\\fP ({}, {}): {}\n", roff(param.name),
                       roff(takes(method, param)), roff(presence(param)), roff(param.summary));
  return out;
}

std::string command_items() {
  std::string out;
  for (const Extra& extra : extras()) {
    out += fmt::format(".TP\n\\fBptwopctl {}\\fP\n{}.\n", roff(extra.usage), roff(extra.summary));
    if (!extra.details.empty()) out += fmt::format(".RS\n.nf\n{}\n.fi\n.RE\n", roff(extra.details));
    if (const auto own = command_flags(extra.name); !own.empty())
      out += ".RS\n" + flag_items(own) + ".RE\n";
  }
  for (const Method& method : rpc::methods()) {
    out += fmt::format(".TP\n\\fB{}\\fP\n{}\n{}", roff(usage_of(method)), roff(about(method)),
                       parameter_items(method));
    for (const Example& example : Schemas::get().examples(method.name))
      out += fmt::format(".br\nExample:\n.nf\nptwopctl {}\n.fi\n",
                         roff(command_line(method, example.params)));
  }
  return out;
}

std::string method_items() {
  std::string out;
  for (const Method& method : rpc::methods()) {
    std::string params;
    for (const rpc::Param& param : method.params)
      params += param.required ? fmt::format(" {}", param.name) : fmt::format(" [{}]", param.name);
    out += fmt::format(".TP\n\\fB{}\\fP{}\n{}\n", roff(method.name), roff(params),
                       roff(about(method)));
  }
  return out;
}

std::string error_items() {
  std::string out = ".SH ERRORS\n";
  for (const ErrorRow& row : ErrorTable())
    out += fmt::format(".TP\n{} {}\n{}\n", roff(std::to_string(static_cast<int>(row.code))),
                       roff(row.kind),
                       row.retryable ? "Retryable: the same request may succeed later."
                                     : "Not retryable: the same request will fail again.");
  return out;
}

std::string see_also(std::string_view page) {
  return fmt::format(".SH SEE ALSO\n{}\n.PP\n{}\n", page, roff(kManualLocation));
}

std::string ctl_page() {
  std::string out = header("ptwopctl", 1, "command-line client for PtwopDB");
  out +=
      ".SH SYNOPSIS\n.B ptwopctl\n\\fINOUN VERB\\fP [\\fIVALUE\\fP ... | "
      "\\fINAME\\fP=\\fIVALUE\\fP ...] [\\fIFLAG\\fP ...]\n";
  out += kCtlDescription;
  for (const std::string_view rule : argument_rules()) out += ".PP\n" + roff(rule) + '\n';
  out += ".SH FLAGS\n" + flag_items(flags()) + ".SH COMMANDS\n" + command_items() +
         ".SH EXIT STATUS\n";
  for (const std::string_view code : exit_codes())
    out += fmt::format(".TP\n{}\n{}\n", code.substr(0, code.find(' ')),
                       roff(code.substr(code.find("  ") + 2)));
  out += kCtlFiles;
  out += kCtlExamples;
  return out + see_also("\\fBptwopd\\fP(8)");
}

std::string daemon_page() {
  return header("ptwopd", 8, "the PtwopDB daemon, a replicated database on IPFS") +
         std::string(kDaemon) + setting_items() + std::string(kDaemonOperation) + ".SH METHODS\n" +
         method_items() + error_items() + see_also("\\fBptwopctl\\fP(1)");
}

}  // namespace

std::string roff(std::string_view text) {
  std::string out;
  bool line_start = true;
  for (const char c : text) {
    if (line_start && (c == '.' || c == '\'')) out += "\\&";
    line_start = c == '\n';
    if (c == '\\')
      out += "\\e";
    else if (c == '-')
      out += "\\-";
    else if (c == '\'')
      out += "\\(aq";
    else if (c == '`')
      out += "\\(ga";
    else
      out += c;
  }
  return out;
}

std::optional<std::string> man_page(std::string_view name) {
  if (name == "ptwopctl") return ctl_page();
  if (name == "ptwopd") return daemon_page();
  return std::nullopt;
}

}  // namespace ptwop::ctl
