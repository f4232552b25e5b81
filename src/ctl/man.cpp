#include "ctl/man.h"

#include <fmt/format.h>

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
    "[\\fB\\-\\-data\\fP \\fIDIR\\fP] [\\fB\\-\\-socket\\fP \\fIPATH\\fP]\n"
    "[\\fB\\-\\-kubo\\fP \\fIURL\\fP|\\fIMULTIADDR\\fP|\\fBnone\\fP] "
    "[\\fB\\-\\-kubo\\-auth\\-file\\fP \\fIFILE\\fP] [\\fB\\-\\-no\\-connect\\fP]\n"
    "[\\fB\\-\\-clients\\fP \\fIRULES\\fP] [\\fB\\-\\-http\\fP \\fIADDRESS\\fP "
    "[\\fB\\-\\-http\\-host\\fP \\fINAMES\\fP] [\\fB\\-\\-http\\-origin\\fP \\fIORIGINS\\fP] "
    "[\\fB\\-\\-http\\-behind\\-proxy\\fP]] [\\fB\\-\\-topics\\fP \\fIN\\fP] [\\fB\\-\\-config\\fP "
    "\\fIFILE\\fP] [\\fB\\-\\-log\\-level\\fP \\fIL\\fP] [\\fB\\-\\-check\\-config\\fP] "
    "[\\fB\\-\\-restore\\fP \\fIFROM\\fP]\n"
    "[\\fB\\-\\-passphrase\\-fd\\fP \\fIN\\fP] [\\fB\\-\\-set\\-passphrase\\fP "
    "[\\fB\\-\\-new\\-passphrase\\-fd\\fP "
    "\\fIN\\fP]|\\fB\\-\\-remove\\-passphrase\\fP|\\fB\\-\\-export\\-identity\\fP \\fIFILE\\fP "
    "[\\fB\\-\\-new\\-passphrase\\-fd\\fP \\fIN\\fP]]\n"
    ".SH DESCRIPTION\n"
    "\\fBptwopd\\fP stores channels (logs, counters, key\\-value maps, documents and SQL "
    "databases) on this machine, replicates them through Kubo, and serves newline\\-delimited "
    "JSON\\-RPC 2.0 on a unix socket. It runs in the foreground and logs to standard error. It "
    "also runs without Kubo, and catches up when Kubo is available. While a quorum is unreachable, "
    "\\fBraft\\fP and \\fBsql\\fP channels allow only stale reads.\n"
    ".PP\n"
    "An option that is listed with a variable can also be set in the environment and, except for "
    "\\fB\\-\\-config\\fP, in the configuration file. Flags override the environment, which "
    "overrides the file.\n"
    ".SH OPTIONS\n.TP\n\\fB\\-\\-data\\fP \\fIDIR\\fP (\\fBPTWOP_DATA\\fP)\n"
    "The data folder. It holds one identity, which is generated at the first start, and only one "
    "daemon can use it at a time. Default:\n"
    ".I $XDG_STATE_HOME/ptwop\\fR,\n.I ~/.local/state/ptwop\\fR,\n"
    "or\n.I /var/lib/ptwop\nas a system service.\n.TP\n"
    "\\fB\\-\\-socket\\fP \\fIPATH\\fP (\\fBPTWOP_SOCKET\\fP)\n"
    "The path of the unix socket, at most 107 bytes. Default:\n"
    ".I $XDG_RUNTIME_DIR/ptwop/rpc.sock\\fR,\n.I /run/ptwop/rpc.sock\n"
    "as a system service, else rpc.sock in the data folder.\n"
    ".TP\n\\fB\\-\\-kubo\\fP \\fIADDRESS\\fP (\\fBPTWOP_KUBO\\fP)\n"
    "Kubo's RPC API as a URL or a multiaddr, or \\fBnone\\fP. Default: the address in\n"
    ".I $IPFS_PATH/api\nor\n.I ~/.ipfs/api\\fR.\nThe daemon retries until Kubo responds.\n"
    ".TP\n\\fB\\-\\-kubo\\-auth\\-file\\fP \\fIFILE\\fP (\\fBPTWOP_KUBO_AUTH_FILE\\fP)\n"
    "A file with the secret for Kubo's API, in the format of API.Authorizations: bearer:TOKEN, "
    "basic:USER:PASSWORD, basic:BASE64 or a token alone. The file must not be readable by other "
    "users.\n"
    ".TP\n\\fB\\-\\-clients\\fP \\fIRULES\\fP (\\fBPTWOP_CLIENTS\\fP)\n"
    "Access rules for other local users, comma\\-separated: uid:NUMBER=ROLE or gid:NUMBER=ROLE, "
    "where ROLE is read, write or admin. The configuration file takes an array: clients = "
    "[\"uid:1001=read\", \"gid:100=write\"]. The socket's folder must belong to one of their "
    "groups and have mode 0750. Without rules, all members of that group are admins.\n"
    ".TP\n\\fB\\-\\-http\\fP \\fIADDRESS\\fP (\\fBPTWOP_HTTP\\fP)\n"
    "Also serve HTTP on 127.0.0.1:PORT, [::1]:PORT or unix:/path/to/socket. Clients need an access "
    "token (\\fBptwopctl token add\\fP).\n"
    ".TP\n\\fB\\-\\-http\\-host\\fP \\fINAMES\\fP (\\fBPTWOP_HTTP_HOST\\fP)\n"
    "Additional host names that the HTTP server accepts, comma\\-separated.\n"
    ".TP\n\\fB\\-\\-http\\-origin\\fP \\fIORIGINS\\fP (\\fBPTWOP_HTTP_ORIGIN\\fP)\n"
    "Additional allowed origins (CORS), such as https://example.org, comma\\-separated.\n"
    ".TP\n\\fB\\-\\-http\\-trusted\\-proxy\\fP \\fIADDRESSES\\fP "
    "(\\fBPTWOP_HTTP_TRUSTED_PROXY\\fP)\n"
    "Proxies whose X\\-Forwarded\\-For header names the client of an open channel, "
    "comma\\-separated: addresses, networks such as 10.0.0.0/8, or unix.\n"
    ".TP\n\\fB\\-\\-http\\-behind\\-proxy\\fP (\\fBPTWOP_HTTP_BEHIND_PROXY\\fP)\n"
    "Allow any \\fB\\-\\-http\\fP address, because a proxy provides TLS.\n"
    ".TP\n\\fB\\-\\-no\\-connect\\fP (\\fBPTWOP_NO_CONNECT\\fP)\n"
    "Do not connect Kubo to other members, exchange addresses or search the DHT.\n"
    ".TP\n\\fB\\-\\-topics\\fP \\fIN\\fP (\\fBPTWOP_TOPICS\\fP)\n"
    "The maximum number of pubsub subscriptions (default 300). With more channels, active ones "
    "take priority and the others rotate: with C channels, each is subscribed once every C/4 "
    "seconds.\n"
    ".TP\n\\fB\\-\\-trust\\-clock\\-after\\fP \\fITIME\\fP (\\fBPTWOP_TRUST_CLOCK_AFTER\\fP)\n"
    "After the clock has jumped forward by more than a day, nothing is erased by the new time "
    "until another member's clock agrees, or the daemon has run for this long in total (default "
    "1d). 0 trusts the clock at once.\n"
    ".TP\n\\fB\\-\\-auto\\-repair\\fP (\\fBPTWOP_AUTO_REPAIR\\fP)\n"
    "Repair a damaged data folder without an operator. This never forces a new Raft group.\n"
    ".TP\n\\fB\\-\\-scrub\\-every\\fP \\fITIME\\fP (\\fBPTWOP_SCRUB_EVERY\\fP)\n"
    "Verify all checksums in the background at this interval (default 7d). 0 turns that off.\n"
    ".TP\n\\fB\\-\\-log\\-level\\fP \\fIL\\fP (\\fBPTWOP_LOG_LEVEL\\fP)\n"
    "debug, info, warn or error.\n.TP\n"
    "\\fB\\-\\-config\\fP \\fIFILE\\fP (\\fBPTWOP_CONFIG\\fP)\n"
    "The configuration file (TOML). Default:\n.I $XDG_CONFIG_HOME/ptwop/ptwopd.toml\\fR,\n"
    "else\n.I /etc/ptwop/ptwopd.toml\\fR.\n.TP\n\\fB\\-\\-check\\-config\\fP\n"
    "Print the effective configuration and exit.\n.TP\n"
    "\\fB\\-\\-restore\\fP \\fIFROM\\fP\n"
    "Restore the data folder from the backup in \\fIFROM\\fP (see ptwopctl backup) and exit. The "
    "data folder must be missing, empty or without channels.\n"
    ".TP\n\\fB\\-\\-repair\\fP\n"
    "Repair the data folder if it is damaged (see ptwopctl repair) and exit.\n"
    ".TP\n\\fB\\-\\-passphrase\\-fd\\fP \\fIN\\fP\n"
    "Read the private key's passphrase from the first line of this file descriptor. By default it "
    "is read from the systemd credential ptwop\\-passphrase, or else from the terminal. If it is "
    "wrong, the daemon changes nothing and exits with 78.\n"
    ".TP\n\\fB\\-\\-set\\-passphrase\\fP, \\fB\\-\\-remove\\-passphrase\\fP\n"
    "Encrypt the private key with a new passphrase, or store it unencrypted, and exit. The new "
    "passphrase is read from the terminal or from \\fB\\-\\-new\\-passphrase\\-fd\\fP \\fIN\\fP. "
    "Stop the daemon first.\n"
    ".TP\n\\fB\\-\\-export\\-identity\\fP \\fIFILE\\fP\n"
    "Write the private key to the new file \\fIFILE\\fP, encrypted with a separate passphrase, and "
    "exit. This works while the daemon runs.\n"
    ".TP\n\\fB\\-\\-version\\fP, \\fB\\-\\-help\\fP\nPrint the version, or help, and exit.\n"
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
  std::string upper(name);
  for (char& c : upper)
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  return fmt::format(".TH {} {} \"\" \"PtwopDB {}\" \"PtwopDB\"\n.SH NAME\n{} \\- {}\n", upper,
                     section, roff(PTWOP_VERSION), name, roff(summary));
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
         std::string(kDaemon) + ".SH METHODS\n" + method_items() + error_items() +
         see_also("\\fBptwopctl\\fP(1)");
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
