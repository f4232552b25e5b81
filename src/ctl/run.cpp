#include "ctl/run.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <optional>
#include <vector>

#include "base/files.h"
#include "base/limits.h"
#include "ctl/batch.h"
#include "ctl/bulk/dump.h"
#include "ctl/bulk/load.h"
#include "ctl/completion.h"
#include "ctl/connection.h"
#include "ctl/doctor.h"
#include "ctl/help.h"
#include "ctl/keep.h"
#include "ctl/lock.h"
#include "ctl/man.h"
#include "ctl/name_book.h"
#include "ctl/output.h"
#include "ctl/render.h"
#include "ctl/repair.h"
#include "ctl/requests.h"
#include "ctl/shell.h"
#include "ctl/sql/entry.h"
#include "ctl/status.h"
#include "ctl/text.h"
#include "ctl/values.h"
#include "ctl/watch.h"

namespace ptwop::ctl {
namespace {

constexpr uint64_t kCompletionMs = 300;

int wrong_usage(std::string_view message) {
  complain(message);
  return kUsage;
}

int print_help(std::span<const Word> words, Output& out) {
  std::vector<std::string_view> names;
  for (const Word& word : words) names.push_back(word.text);
  const auto text = help_text(names);
  if (!text) return wrong_usage(text.error().message);
  out.write(*text);
  return kDone;
}

int print_completion(std::span<const Word> words, Output& out) {
  const auto script = words.size() == 1 ? completion_script(words[0].text) : std::nullopt;
  if (!script) return wrong_usage("Usage: ptwopctl completion bash|zsh|fish");
  out.write(*script);
  return kDone;
}

int print_man(std::span<const Word> words, Output& out) {
  const auto page = words.size() == 1 ? man_page(words[0].text) : std::nullopt;
  if (!page) return wrong_usage("Usage: ptwopctl man ptwopctl|ptwopd");
  out.write(*page);
  return kDone;
}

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
  const json::Value* channels = answer && answer->ok ? answer->body.find("channels") : nullptr;
  if (!channels) return names;
  for (const json::Value& channel : channels->items)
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

int connected(const Options& options, Output& out,
              int (*use)(Connection&, const Options&, Output&)) {
  auto connection = Connection::open(options);
  return connection ? use(*connection, options, out) : report_open_failure(connection.error());
}

int print_status(Connection& connection, const Options& options, Output& out) {
  auto overview = read_overview(connection);
  if (!overview) {
    complain(overview.error().message);
    if (overview.error().code != Code::not_permitted) return kUnreachable;
    note(next_step(Code::not_permitted));
    return error_row(Code::not_permitted).exit_code;
  }
  if (!options.json) {
    NameBook(connection).label_result("system.health", overview->health);
    out.write(status_text(*overview, unix_now_ms(), out.columns()));
    return kDone;
  }
  out.line(status_json(*overview));
  warn_if_channels_left(*overview);
  return kDone;
}

/// A file that leads there. All users of a machine can read what programs are called with, and this
/// link is worth a token. Nothing: there is no folder that only this user sees.
std::optional<std::string> leading_to(const std::string& url) {
  const char* const folder = std::getenv("XDG_RUNTIME_DIR");
  if (!folder || !*folder) return std::nullopt;
  const std::string path = fmt::format("{}/ptwop-page.html", folder);
  auto file = files::NewFile::make(path);
  const bool written =
      file &&
      file->write(
          fmt::format("<!doctype html><meta http-equiv=\"refresh\" content=\"0;url={}\">", url)) &&
      file->finish();
  return written ? std::optional(path) : std::nullopt;
}

int open_page(Connection& connection, const Options&, Output& out) {
  const auto answer = connection.call("token.link", object_value());
  if (!answer || !answer->ok) {
    complain(answer ? std::string(member_text(answer->body, "message")) : answer.error().message);
    return answer ? kFailed : kUnreachable;
  }
  const std::string url(member_text(answer->body, "url"));
  out.line(url);
  out.flush();
  const bool desktop = std::getenv("DISPLAY") || std::getenv("WAYLAND_DISPLAY");
  if (!desktop || !out.terminal()) return kDone;
  if (const auto page = leading_to(url)) shell_fails("xdg-open " + shell_quoted(*page));
  return kDone;
}

int batch(Connection& connection, const Options&, Output& out) {
  return run_batch(connection, STDIN_FILENO, out);
}

/// Flags that an extra command has no use for.
std::string_view unused_flag(const Options& options, bool may_json) {
  const bool shows_rows = options.words[0].text == "sql";
  const bool loads = options.words[0].text == "load";
  if (options.raw && !shows_rows) return "--raw";
  if (options.value_as == ValueAs::bytes) return "--bytes";
  if (options.value_as == ValueAs::text && !loads) return "--text";
  if (options.all) return "--all";
  if (options.fallback) return "--default";
  if (options.sync && options.words[0].text != "sql" && !loads) return "--sync";
  if (options.repair) return "--repair";
  if (options.json && !may_json) return "--json";
  return misplaced_flag(options, options.words[0].text);
}

/// ptwopd does it, on the data folder `data` or its own: the one beside this program, else the one
/// in $PATH.
int run_daemon(std::vector<std::string> arguments, const std::string& data, Output& out) {
  std::error_code error;
  const auto own = std::filesystem::read_symlink("/proc/self/exe", error);
  // Installed they are in one folder, in a build folder in two.
  std::string program = "ptwopd";
  for (const auto& path : {own.parent_path() / "ptwopd", own.parent_path() / "../app/ptwopd"})
    if (!error && ::access(path.c_str(), X_OK) == 0) {
      program = path;
      break;
    }
  arguments.insert(arguments.begin(), program);
  if (!data.empty()) arguments.insert(arguments.end(), {"--data", data});
  std::vector<char*> argv;
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);
  out.flush();
  ::execvp(argv[0], argv.data());
  complain(fmt::format("Cannot run {}: {}", program, std::strerror(errno)));
  return kFailed;
}

int run_restore(std::span<const Word> words, Output& out) {
  if (words.empty() || words.size() > 2) return wrong_usage("Usage: ptwopctl restore FROM [DIR]");
  return run_daemon({"--restore", words[0].text}, words.size() == 2 ? words[1].text : "", out);
}

int repair_folder(const Options& options, std::span<const Word> words, Output& out) {
  if (words.size() > 1) return wrong_usage("Usage: ptwopctl repair [DIR]");
  if (!words.empty()) return run_daemon({"--repair"}, words[0].text, out);
  auto connection = Connection::open(options);
  if (connection) return run_repair(*connection, options, out);
  const int code = report_open_failure(connection.error());
  note("If ptwopd cannot start, name its data folder: ptwopctl repair DIR");
  return code;
}

int run_passphrase(std::span<const Word> words, Output& out) {
  const std::string verb = words.empty() ? "" : words[0].text;
  const size_t needed = verb == "export" ? 2 : 1;
  if (words.size() < needed || words.size() > needed + 1 ||
      (verb != "set" && verb != "remove" && verb != "export"))
    return wrong_usage("Usage: ptwopctl identity passphrase set|remove|export FILE [DIR]");
  std::vector<std::string> arguments = {"--" + verb + "-passphrase"};
  if (verb == "export") arguments = {"--export-identity", words[1].text};
  return run_daemon(arguments, words.size() > needed ? words[needed].text : "", out);
}

int run_extra(const Options& options, Output& out) {
  const std::string& name = options.words[0].text;
  const auto rest = std::span(options.words).subspan(1);
  if (const auto flag = unused_flag(options, name == "status" || name == "doctor" ||
                                                 name == "batch" || name == "watch" ||
                                                 name == "sql" || name == "load" || name == "dump");
      !flag.empty())
    return wrong_usage(fmt::format("{} cannot be used with {}.", flag, name));
  if (name == "help") return print_help(rest, out);
  if (name == "completion") return print_completion(rest, out);
  if (name == "restore") return run_restore(rest, out);
  if (name == "repair") return repair_folder(options, rest, out);
  if (name == "watch") return run_watch(options, out);
  if (name == "keep") return run_keep(options);
  if (name == "lock") return run_lock(options);
  if (name == "load") return run_load(options, out);
  if (name == "dump") return run_dump(options, out);
  if (name == "sql") return run_sql(options, out);
  if (!rest.empty()) return wrong_usage(fmt::format("{} takes no arguments.", name));
  if (name == "doctor") return run_doctor(options, out);
  if (name == "page") return connected(options, out, open_page);
  return connected(options, out, name == "batch" ? batch : print_status);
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
  const bool passphrase =
      words[0].text == "identity" && words.size() > 1 && words[1].text == "passphrase";
  if (passphrase || words[0].text == "man") {
    if (const auto flag = unused_flag(options, false); !flag.empty())
      return wrong_usage(fmt::format("{} cannot be used with {}.", flag,
                                     passphrase ? "identity passphrase" : "man"));
    return passphrase ? run_passphrase(rest.subspan(1), out) : print_man(rest, out);
  }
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
  const bool method = words[0].text == "call" || (words[0].text == "sql" && !is_sql_shell(options));
  if (!method && find_extra(words[0].text)) return run_extra(options, out);
  return run_request(options, out);
}

}  // namespace

int run(std::span<const std::string> arguments) {
  Output out;
  const auto options = parse_options(arguments);
  if (!options) return wrong_usage(options.error().message);
  return out.finish(dispatch(*options, out));
}

}  // namespace ptwop::ctl
