// The entry point of the SQL shell, `ptwopctl sql CHANNEL`.
#include <unistd.h>

#include "ctl/entry_points.h"
#include "ctl/sql/shell.h"
#include "rpc/method.h"

namespace ptwop::ctl {
namespace {

constexpr std::string_view kName = "channel=";

}  // namespace

bool is_sql_shell(const Options& options) {
  auto words = options.words;
  take_named(words, "split");
  take_named(words, "omit_hidden");
  // The shell takes at most CHANNEL and SQL. More arguments suggest a misspelled subcommand, which
  // find_command() reports.
  if (words.size() < 2 || words.size() > 3 || words[0].text != "sql") return false;
  return !rpc::find_method("sql." + words[1].text);
}

int run_sql(const Options& given, Output& out) {
  Options options = given;
  const auto split = take_switch(options.words, "split");
  if (!split) return wrong_usage(split.error().message);
  const auto omit_hidden = take_switch(options.words, "omit_hidden");
  if (!omit_hidden) return wrong_usage(omit_hidden.error().message);
  const Word& first = options.words[1];
  const std::string channel = !first.literal && first.text.starts_with(kName)
                                  ? first.text.substr(kName.size())
                                  : first.text;
  SqlShell shell(options, channel, options.partition, out);
  shell.set_split(*split);
  shell.set_omit_hidden(*omit_hidden);
  if (options.migration) shell.begin_migration();
  const auto run_input = [&] {
    if (options.words.size() > 2) return shell.run_all(options.words[2].text);
    if (::isatty(STDIN_FILENO) == 1 && !options.migration) return shell.run_interactive();
    return shell.run_file(STDIN_FILENO, "standard input");
  };
  const int code = run_input();
  return code == kDone ? shell.sync() : code;
}

}  // namespace ptwop::ctl
