// What the daemon is told at its start: flag over environment over configuration file
// (manual/install.md).
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/limits.h"
#include "base/log.h"
#include "engine/common/ports.h"
#include "http/server.h"

namespace ptwop::app {

/// sysexits.h has the numbers.
enum Exit : int {
  kExitStopped = 0,
  kExitOther = 1,
  kExitUsage = 64,
  kExitInUse = 73,
  kExitConfig = 78
};
/// What a start, or a command on a data folder, that fails so ends with.
int exit_code_of(const Error& error);

struct Config {
  std::string data;    ///< Folder; absolute.
  std::string socket;  ///< Path; absolute.
  std::string kubo;    ///< "", "none", or an address as kubo/address.h reads it.
  std::string kubo_auth_file;
  bool no_connect = false;           ///< Leave Kubo's connections to the operator.
  std::vector<std::string> clients;  ///< Rules as rpc/clients.h reads them.
  http::Settings http;
  std::string file;  ///< The configuration file that was read; empty: none.
  log::Level log_level = log::Level::info;
  uint64_t trust_clock_after_ms = engine::kTrustClockAfterMsDefault;
  size_t topics = limits::kTopicsDefault;  ///< So many are listened to at a time.
  bool auto_repair = false;
  uint64_t scrub_every_ms = uint64_t{7} * 86'400'000;     ///< 0: never.
  uint64_t transaction_limit_ms = uint64_t{30} * 60'000;  ///< 0: none.
  bool repair = false;                                    ///< --repair
  bool check = false;                                     ///< --check-config
  std::string restore;                 ///< --restore: a backup's folder; absolute. Empty: serve.
  std::string access;                  ///< --access: "keep", "drop" or empty.
  int passphrase_fd = -1;              ///< --passphrase-fd; -1: not given.
  int new_passphrase_fd = -1;          ///< --new-passphrase-fd; the same.
  std::string export_identity;         ///< --export-identity: the new file; absolute.
  bool set_passphrase = false;         ///< --set-passphrase
  bool remove_passphrase = false;      ///< --remove-passphrase
  std::vector<std::string> arguments;  ///< As given, for reading again.
};

/// Reads it all. Nothing: the program is to exit with `exit_code` (help and version were asked for,
/// or something is wrong and was said on stderr).
std::optional<Config> read_config(int argc, const char* const* argv, int& exit_code);

/// The same flags and environment over the configuration file as it is now. Nothing: it is wrong,
/// and `why` says how.
std::optional<Config> reread_config(const Config& running, std::string& why);

/// What applies, as a configuration file would say it.
std::string describe(const Config& config);

}  // namespace ptwop::app
