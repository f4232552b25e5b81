#include "app/config.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "app/config_file.h"
#include "base/duration.h"
#include "base/home.h"
#include "base/settings.h"
#include "kubo/address.h"
#include "net/unix_server.h"
#include "rpc/clients.h"

namespace ptwop::app {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kSettingDaysMax = 36'500;

std::string env(const char* name) {
  const char* value = std::getenv(name);
  return value ? value : "";
}

bool system_service() {
  return ::geteuid() == 0 && env("XDG_RUNTIME_DIR").empty() && !env("STATE_DIRECTORY").empty();
}

std::string default_data() {
  if (const std::string dir = env("STATE_DIRECTORY"); !dir.empty())
    return dir.substr(0, dir.find(':'));
  if (const std::string dir = env("XDG_STATE_HOME"); !dir.empty()) return dir + "/ptwop";
  if (const std::string home = env("HOME"); !home.empty() && !system_service())
    return home + "/.local/state/ptwop";
  return "/var/lib/ptwop";
}

std::string default_socket(const std::string& data) {
  if (const std::string dir = env("RUNTIME_DIRECTORY"); !dir.empty())
    return dir.substr(0, dir.find(':')) + "/rpc.sock";
  if (const std::string dir = env("XDG_RUNTIME_DIR"); !dir.empty()) return dir + "/ptwop/rpc.sock";
  return data + "/rpc.sock";
}

std::string default_file() {
  std::string home = env("XDG_CONFIG_HOME");
  if (home.empty() && !env("HOME").empty()) home = env("HOME") + "/.config";
  std::error_code ignored;
  for (const std::string& path :
       {home.empty() ? "" : home + "/ptwop/ptwopd.toml", std::string("/etc/ptwop/ptwopd.toml")})
    if (!path.empty() && fs::is_regular_file(path, ignored)) return path;
  return "";
}

std::string absolute(const std::string& path) {
  std::error_code ignored;
  const auto result = fs::absolute(path, ignored).lexically_normal();
  return path.empty() || ignored ? path : result.string();
}

struct Failure {
  int exit_code;
  std::string why;  ///< Empty: nothing is wrong.
};

struct Wrong {
  std::string_view setting;
  std::string why;
};

// What the types of the flags cannot say.
std::optional<Wrong> wrong_with(const Config& config) {
  const std::pair<std::string_view, const std::string&> paths[] = {
      {"data", config.data},
      {"socket", config.socket},
      {"kubo-auth-file", config.kubo_auth_file},
      {"restore", config.restore},
      {"export-identity", config.export_identity}};
  for (const auto& [name, path] : paths) {
    if (std::any_of(path.begin(), path.end(), [](unsigned char c) { return c < 0x20; }))
      return Wrong{name, "a path must not contain control characters"};
    if (path.starts_with('~'))
      return Wrong{name, fmt::format("{}: only ~/ is expanded; use the full path for another "
                                     "user's home folder, or ./~ for a name that starts with ~",
                                     path)};
  }
  if (config.data.empty())
    return Wrong{"data", "the data folder is an empty path: give --data DIR"};
  if (config.socket.size() > net::kSocketPathBytesMax)
    return Wrong{"socket",
                 fmt::format("the socket's path is longer than {} bytes: give a shorter --socket",
                             net::kSocketPathBytesMax)};
  if (!config.kubo.empty() && config.kubo != "none")
    if (const auto address = kubo::parse_api_address(config.kubo); !address)
      return Wrong{"kubo", "--kubo: " + address.error().message};
  if (const auto clients = rpc::Clients::parse(config.clients); !clients)
    return Wrong{"clients", clients.error().message};
  if (const auto http = http::check(config.http); !http) {
    const std::string& why = http.error().message;
    for (const std::string_view setting : {"http-origin", "http-trusted-proxy"})
      if (why.starts_with(fmt::format("--{}:", setting))) return Wrong{setting, why};
    return Wrong{"http", why};
  }
  if (config.topics < limits::kTopicsMin || config.topics > limits::kTopicsMax)
    return Wrong{"topics", fmt::format("--topics: must be a number from {} to {}",
                                       limits::kTopicsMin, limits::kTopicsMax)};
  return std::nullopt;
}

// `~` is the home folder wherever a path is given: after `--data=` and in the environment no shell
// has seen to it.
std::string path_from(const std::string& text) {
  const std::string path = with_home(text);
  return path.starts_with('~') ? path : absolute(path);
}

/// What neither flags nor the environment say. Gives the lines of what it took.
std::map<std::string, uint32_t> apply_file(const std::string& file, CLI::App& app) {
  const auto settings = read_config_file(file);
  if (!settings) throw Failure{kExitConfig, settings.error().message};
  std::map<std::string, uint32_t> lines;
  for (const auto& [name, setting] : *settings) {
    CLI::Option* const option = app.get_option("--" + name);
    if (option->count() > 0 || setting.values.empty()) continue;
    try {
      option->add_result(setting.values);
      option->run_callback();
    } catch (const CLI::ParseError& error) {
      throw Failure{kExitConfig, wrong_line(file, setting.line, error.what()).message};
    }
    lines[name] = setting.line;
  }
  return lines;
}

/// Makes the setting `name` of kSettings write to `target`.
template <class T>
CLI::Option* add_setting(CLI::App& app, std::string_view name, T& target) {
  constexpr size_t kHelpColumns = 70;
  const Setting& setting =
      kSettings.at(std::ranges::find(kSettings, name, &Setting::name) - kSettings.begin());
  const std::string flag = fmt::format("--{}", name);
  std::string help(setting.help);
  for (size_t at = 0; at + kHelpColumns < help.size(); help[at] = '\n')
    at = help.rfind(' ', at + kHelpColumns);
  CLI::Option* option = nullptr;
  if constexpr (std::is_same_v<T, bool>)
    option = app.add_flag(flag, target, help);
  else
    option = app.add_option(flag, target, help)->type_name(std::string(setting.value));
  if (setting.form == Setting::texts) option->delimiter(',');
  return option->envname(setting.variable());
}

// Throws Failure; CLI11's own errors are turned into it here.
Config parse(const std::vector<std::string>& arguments) {
  Config config;
  config.arguments = arguments;
  std::string level = "info", trust_after = format_duration(config.trust_clock_after_ms);
  std::string scrub_every = format_duration(config.scrub_every_ms);
  std::string transaction_limit = format_duration(config.transaction_limit_ms);
  CLI::App app("The PtwopDB daemon: a replicated database that syncs through a Kubo (IPFS) node.",
               "ptwopd");
  app.set_version_flag("--version", std::string("ptwopd ") + PTWOP_VERSION);
  add_setting(app, "data", config.data);
  add_setting(app, "socket", config.socket);
  add_setting(app, "kubo", config.kubo);
  add_setting(app, "kubo-auth-file", config.kubo_auth_file);
  add_setting(app, "clients", config.clients);
  add_setting(app, "http", config.http.address);
  add_setting(app, "http-host", config.http.hosts);
  add_setting(app, "http-origin", config.http.origins);
  add_setting(app, "http-trusted-proxy", config.http.trusted_proxies);
  add_setting(app, "http-behind-proxy", config.http.behind_proxy);
  add_setting(app, "no-connect", config.no_connect);
  add_setting(app, "topics", config.topics);
  add_setting(app, "trust-clock-after", trust_after);
  add_setting(app, "auto-repair", config.auto_repair);
  add_setting(app, "scrub-every", scrub_every);
  add_setting(app, "transaction-limit", transaction_limit);
  add_setting(app, "log-level", level);
  add_setting(app, "config", config.file);
  add_setting(app, "restore", config.restore);
  add_setting(app, "access", config.access)
      ->check(CLI::IsMember({"keep", "drop"}).description(""))
      ->needs("--restore");
  add_setting(app, "repair", config.repair)->excludes("--restore");
  add_setting(app, "passphrase-fd", config.passphrase_fd)->check(CLI::NonNegativeNumber);
  add_setting(app, "set-passphrase", config.set_passphrase);
  add_setting(app, "remove-passphrase", config.remove_passphrase)->excludes("--set-passphrase");
  add_setting(app, "export-identity", config.export_identity)
      ->excludes("--set-passphrase", "--remove-passphrase");
  add_setting(app, "new-passphrase-fd", config.new_passphrase_fd)->check(CLI::NonNegativeNumber);
  add_setting(app, "check-config", config.check);
  std::map<std::string, uint32_t> lines;
  try {
    app.parse(std::vector<std::string>(arguments.rbegin(), arguments.rend()));
    if (config.file.empty()) config.file = default_file();
    if (!config.file.empty()) {
      config.file = path_from(config.file);
      lines = apply_file(config.file, app);
    }
  } catch (const CLI::Success& e) {
    app.exit(e);
    throw Failure{kExitStopped, ""};
  } catch (const CLI::ParseError& e) {
    throw Failure{kExitUsage, fmt::format("{}\nRun with --help for more information.", e.what())};
  }
  if (config.new_passphrase_fd >= 0 && !config.set_passphrase && config.export_identity.empty())
    throw Failure{kExitUsage, "--new-passphrase-fd requires --set-passphrase or --export-identity"};
  if (config.new_passphrase_fd >= 0 && config.new_passphrase_fd == config.passphrase_fd)
    throw Failure{kExitUsage, "--passphrase-fd and --new-passphrase-fd must differ"};
  if (config.data.empty()) config.data = default_data();
  if (config.socket.empty()) config.socket = default_socket(config.data);
  for (std::string* path : {&config.data, &config.socket, &config.kubo_auth_file, &config.restore,
                            &config.export_identity})
    *path = path_from(*path);
  auto wrong = wrong_with(config);
  if (const auto parsed = log::level_from(level))
    config.log_level = *parsed;
  else
    wrong = Wrong{"log-level", "the log level is one of debug, info, warn, error"};
  const auto read_time = [&wrong](const char* name, const std::string& text, uint64_t& to) {
    if (const auto ms = text == "0" ? 0 : parse_duration(text, kSettingDaysMax))
      to = *ms;
    else
      wrong = Wrong{name, fmt::format("--{}: must be 0, or a whole number with a unit "
                                      "(500ms, 90s, 10m, 12h, 1d) up to {}d",
                                      name, kSettingDaysMax)};
  };
  read_time("trust-clock-after", trust_after, config.trust_clock_after_ms);
  read_time("scrub-every", scrub_every, config.scrub_every_ms);
  read_time("transaction-limit", transaction_limit, config.transaction_limit_ms);
  if (!wrong) return config;
  const auto line = lines.find(std::string(wrong->setting));
  throw Failure{kExitConfig, line == lines.end()
                                 ? wrong->why
                                 : wrong_line(config.file, line->second, wrong->why).message};
}

/// Nothing for none.
std::string list_line(std::string_view name, const std::vector<std::string>& values) {
  std::string all;
  for (const std::string& value : values) all += (all.empty() ? "" : ", ") + toml_string(value);
  return all.empty() ? "" : fmt::format("{} = [{}]\n", name, all);
}

}  // namespace

int exit_code_of(const Error& error) {
  if (error.code == Code::not_permitted || error.code == Code::invalid_params) return kExitConfig;
  return error.code == Code::exists ? kExitInUse : kExitOther;
}

std::optional<Config> read_config(int argc, const char* const* argv, int& exit_code) {
  try {
    return parse({argv + 1, argv + argc});
  } catch (const Failure& failure) {
    if (!failure.why.empty()) fmt::print(stderr, "ptwopd: {}\n", failure.why);
    exit_code = failure.exit_code;
    return std::nullopt;
  }
}

std::optional<Config> reread_config(const Config& running, std::string& why) {
  try {
    return parse(running.arguments);
  } catch (const Failure& failure) {
    why = failure.why;
    return std::nullopt;
  }
}

std::string describe(const Config& config) {
  constexpr std::string_view kLevels[] = {"debug", "info", "warn", "error"};
  std::string out = fmt::format(
      "# from {}\n", config.file.empty() ? "flags, environment and defaults" : config.file);
  out +=
      fmt::format("data = {}\nsocket = {}\n", toml_string(config.data), toml_string(config.socket));
  out += config.kubo.empty() ? "# kubo: auto-detected ($IPFS_PATH/api, ~/.ipfs/api)\n"
                             : fmt::format("kubo = {}\n", toml_string(config.kubo));
  if (!config.kubo_auth_file.empty())
    out += fmt::format("kubo-auth-file = {}\n", toml_string(config.kubo_auth_file));
  out += list_line("clients", config.clients);
  if (!config.http.address.empty()) {
    out += fmt::format("http = {}\n", toml_string(config.http.address));
    out +=
        list_line("http-host", config.http.hosts) + list_line("http-origin", config.http.origins);
    out += list_line("http-trusted-proxy", config.http.trusted_proxies);
    if (config.http.behind_proxy) out += "http-behind-proxy = true\n";
  }
  if (config.no_connect) out += "no-connect = true\n";
  out += fmt::format("topics = {}\n", config.topics);
  if (config.auto_repair) out += "auto-repair = true\n";
  out += fmt::format("scrub-every = \"{}\"\n", format_duration(config.scrub_every_ms));
  out += fmt::format("transaction-limit = \"{}\"\n", format_duration(config.transaction_limit_ms));
  out += fmt::format("trust-clock-after = \"{}\"\n", format_duration(config.trust_clock_after_ms));
  return out + fmt::format("log-level = \"{}\"\n", kLevels[static_cast<size_t>(config.log_level)]);
}

}  // namespace ptwop::app
