#include "ctl/sql/entry.h"

#include <fmt/format.h>
#include <unistd.h>

#include "ctl/sql/shell.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "rpc/method.h"

namespace ptwop::ctl {

bool is_sql_shell(const Options& options) {
  const auto& words = options.words;
  // The shell takes at most CHANNEL and SQL. More arguments suggest a misspelled subcommand, which
  // find_command() reports.
  return words.size() > 1 && words.size() <= 3 && words[0].text == "sql" &&
         !rpc::find_method("sql." + words[1].text);
}

int run_sql(const Options& options, Output& out) {
  constexpr std::string_view kName = "channel=";
  const Word& first = options.words[1];
  const std::string channel = !first.literal && first.text.starts_with(kName)
                                  ? first.text.substr(kName.size())
                                  : first.text;
  SqlShell shell(options, channel, options.partition, out);
  const auto run_input = [&] {
    if (options.words.size() > 2) return shell.run_all(options.words[2].text, "");
    if (::isatty(STDIN_FILENO) == 1) return shell.run_interactive();
    return shell.run_file(STDIN_FILENO, "standard input");
  };
  const int code = run_input();
  return code == kDone ? shell.sync() : code;
}

}  // namespace ptwop::ctl
