#include "ctl/man.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/settings.h"
#include "ctl/arguments.h"
#include "ctl/help.h"
#include "ctl/schemas.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

using rpc::Method;

std::string roff_page(std::string_view name) {
  return fmt::format("{}\n", fmt::join(help_page(name), "\n"));
}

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
  out += roff_page("ptwopctl.1 description");
  for (const std::string_view rule : help_page("arguments")) out += ".PP\n" + roff(rule) + '\n';
  out += ".SH FLAGS\n" + flag_items(flags()) + ".SH COMMANDS\n" + command_items() +
         ".SH EXIT STATUS\n";
  for (const std::string_view code : help_page("exit-codes"))
    out += fmt::format(".TP\n{}\n{}\n", code.substr(0, code.find(' ')),
                       roff(code.substr(code.find("  ") + 2)));
  out += roff_page("ptwopctl.1 files");
  out += roff_page("ptwopctl.1 examples");
  return out + see_also("\\fBptwopd\\fP(8)");
}

std::string daemon_page() {
  return header("ptwopd", 8, "the PtwopDB daemon, a replicated database on IPFS") +
         roff_page("ptwopd.8 description") + setting_items() + roff_page("ptwopd.8 operation") +
         ".SH METHODS\n" + method_items() + error_items() + see_also("\\fBptwopctl\\fP(1)");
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
