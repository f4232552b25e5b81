// ptwopctl: dispatches a command line to its command.
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <string>
#include <vector>

#include "ctl/completion.h"
#include "ctl/connection.h"
#include "ctl/entry_points.h"
#include "ctl/extras.h"
#include "ctl/values.h"
#include "rpc/method.h"

namespace ptwop::ctl {
namespace {

constexpr uint64_t kCompletionMs = 300;

/// Asks the daemon that the begun command line means, for a moment only.
std::vector<std::string> channel_names(std::span<const std::string> begun) {
  Options options;
  const std::string_view given = "--socket=";
  for (size_t i = 0; i + 1 < begun.size(); ++i) {
    if (begun[i] == "--socket") options.socket = begun[i + 1];
    if (begun[i].starts_with(given)) options.socket = begun[i].substr(given.size());
  }
  options.timeout_ms = kCompletionMs;
  std::vector<std::string> names;
  auto connection = Connection::open(options);
  if (!connection) return names;
  const auto answer = connection->call("channel.list", object_value());
  if (!answer || !answer->ok) return names;
  for (const json::Value& channel : member(answer->body, "channels").items)
    names.emplace_back(member_text(channel, "name"));
  return names;
}

int print_candidates(std::span<const Word> words, Output& out) {
  std::vector<std::string> begun;
  for (const Word& word : words) begun.push_back(word.text);
  for (const std::string& candidate : complete(begun, [&] { return channel_names(begun); }))
    out.line(candidate);
  return kDone;
}

int dispatch(const Options& options, Output& out) {
  if (options.version) {
    out.line("ptwopctl " PTWOP_VERSION);
    return kDone;
  }
  const auto& words = options.words;
  if (options.help)
    return print_help(std::span(words).first(std::min<size_t>(words.size(), 2)), out);
  if (words.empty()) return wrong_usage("No command given. ptwopctl help lists the commands.");
  const auto rest = std::span(words).subspan(1);
  if (words[0].text == "__complete") return print_candidates(rest, out);
  if (words[0].text == "query" && words.size() > 1 && !rpc::find_method("query." + words[1].text)) {
    Options same = options;  // `query SQL` is short for `query run SQL`
    same.words.insert(same.words.begin() + 1, Word{"run"});
    return run_request(same, out);
  }
  if (words[0].text == "backup") {
    Options same = options;
    same.words[0].text = "system";
    same.words.insert(same.words.begin() + 1, Word{"backup"});
    return run_request(same, out);
  }
  const Extra* extra = rest.empty() ? nullptr : find_extra(words[0].text + ' ' + rest[0].text);
  if (!extra && words[0].text.find(' ') == std::string::npos) extra = find_extra(words[0].text);
  if (!extra || !extra->run || (extra->name == "sql" && !is_sql_shell(options)))
    return run_request(options, out);
  if (const auto flag = misplaced_flag(options, extra->name); !flag.empty())
    return wrong_usage(fmt::format("{} cannot be used with {}.", flag, extra->name));
  if (extra->operands == Operands::nothing && !rest.empty())
    return wrong_usage(fmt::format("{} takes no arguments.", extra->name));
  return extra->run(options, out);
}

/// A closed standard stream must not become the socket: its number is taken by something that
/// neither reads nor writes.
void keep_standard_streams() {
  for (int fd = 0; fd <= 2; ++fd)
    if (::fcntl(fd, F_GETFD) == -1 && ::open("/dev/null", fd == 0 ? O_WRONLY : O_RDONLY) != fd)
      ::_exit(1);
}

}  // namespace
}  // namespace ptwop::ctl

int main(int argc, char** argv) {
  using namespace ptwop::ctl;
  keep_standard_streams();
  std::signal(SIGPIPE, SIG_IGN);  // A reader that went away shows as EPIPE.
  const std::vector<std::string> arguments(argv + (argc > 0 ? 1 : 0), argv + argc);
  Output out;
  const auto options = parse_options(arguments);
  if (!options) return wrong_usage(options.error().message);
  return out.finish(dispatch(*options, out));
}
